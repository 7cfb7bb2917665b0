/* Never loses the metadata log of a voter, and never puts an older one back: a configured voter could then
 * vote twice. */
#include "sim/loss.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/fs/file.h"
#include "base/io/sim/sim_disk.h"
#include "base/random.h"
#include "sim/cluster.h"
#include "sim/settings.h"

enum { PATH = 700, GAP_TRIES = 40 };

static uint64_t below(struct random *random, uint64_t n) { return random_below(random, n); }

static void go_back(struct member *m, const char *path, bool mounted_again) {
    sim_disk_go_back(m->disk, path, mounted_again);
    damage_note_going_back(m);
}

/* ---- a directory ---- */

static bool lose_directory(struct member *m, struct random *random) {
    const struct cluster *c = m->cluster;
    int first = member_is_controller(m), dirs = c->dirs_n - first;
    if (dirs < 1) return false;
    int dir = first + (int)below(random, (uint64_t)dirs);
    if (!dir) m->cluster->watch.epoch_of[m->id - 1] = 0;
    if (below(random, 2))
        sim_disk_remove(m->disk, member_dir(dir));
    else
        go_back(m, member_dir(dir), true);
    return true;
}

/* ---- a partition, or some of it ---- */

struct choice {
    struct random *random;
    const char *end; /* only names that end with this count */
    int seen;
    char name[320];
};

/* Chooses one name at random. Internal topics are chosen less often, because not all of their records are
 * checked. */
static void see_name(void *to, const char *name, bool is_dir) {
    struct choice *c = to;
    size_t n = strlen(name), k = strlen(c->end);
    if (!strncmp(name, "__cluster_metadata", 18) || n < k || strcmp(name + n - k, c->end) != 0) return;
    if (is_dir && !strncmp(name, "__", 2) && below(c->random, 3)) return;
    if (is_dir != !k || strstr(name, "-delete") || strstr(name, "-stray")) return;
    if (!below(c->random, (uint64_t)++c->seen)) snprintf(c->name, sizeof c->name, "%s", name);
}

/* Appends a random name from the directory to the path. */
static bool choose(struct member *m, struct random *random, const char *end, char path[PATH]) {
    struct choice c = {.random = random, .end = end};
    if (fs_list(sim_disk_fs(m->disk), path, see_name, &c) || !c.seen) return false;
    size_t n = strlen(path);
    snprintf(path + n, PATH - n, "/%s", c.name);
    return true;
}

static bool choose_partition(struct member *m, struct random *random, char path[PATH]) {
    snprintf(path, PATH, "%s", member_dir((int)below(random, (uint64_t)m->cluster->dirs_n)));
    return choose(m, random, "", path);
}

/* Usually not the last segment, because losing that one only makes the log shorter. */
static bool choose_segment(struct member *m, struct random *random, char path[PATH]) {
    char other[PATH];
    memcpy(other, path, PATH);
    if (!choose(m, random, ".log", path) || !choose(m, random, ".log", other)) return false;
    if (strcmp(other, path) < 0) memcpy(path, other, PATH);
    return true;
}

/* Removes only whole partitions after a power cut, because then a node cannot know how many segments there
 * were. */
static bool lose_partition(struct member *m, struct random *random) {
    char path[PATH];
    if (!choose_partition(m, random, path)) return false;

    uint64_t what = m->killed ? below(random, 4) : 0;
    if (what == 1) {
        go_back(m, path, false);
        return true;
    }
    if (what > 1 && !choose_segment(m, random, path)) return false;
    sim_disk_remove(m->disk, path);
    return true;
}

static int by_path(const void *a, const void *b) { return strcmp(a, b); }

/* Removes segments between two others, in several partitions. Such a log keeps its start and its end, so its
 * leader sees nothing wrong. Few logs have three segments, hence the many tries. */
static bool make_gaps(struct member *m, struct random *random) {
    bool made = false;

    for (int i = 0; i < GAP_TRIES; i++) {
        char partition[PATH], segments[3][PATH];
        bool chosen = choose_partition(m, random, partition);
        for (int k = 0; chosen && k < 3; k++)
            chosen = choose(m, random, ".log", memcpy(segments[k], partition, PATH));
        if (!chosen) continue;

        qsort(segments, 3, PATH, by_path);
        if (!strcmp(segments[0], segments[1]) || !strcmp(segments[1], segments[2])) continue;
        sim_disk_remove(m->disk, segments[1]);
        made = true;
    }
    return made;
}

bool loss_do(struct member *m, struct random *random) {
    if (m->fault) return false;
    if (m->killed && below(random, 2) && make_gaps(m, random)) return true;
    return (below(random, 3) == 0 && lose_directory(m, random)) || lose_partition(m, random);
}
