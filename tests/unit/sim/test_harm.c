/* The simulator does no harm that a node cannot notice. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/io/fs/file.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/random.h"
#include "sim/cluster.h"
#include "sim/harm.h"

#define FOLDER "/data/__cluster_metadata-0"
#define STATE FOLDER "/quorum-state"
#define PROMISES "/data/.ottla-quorum"

enum content { WHOLE, GONE, WRONG, CONTENTS };

static void write_vote(struct sim_disk *disk, const char *vote) {
    sim_disk_set_content(disk, STATE, vote, strlen(vote));
    sim_disk_set_content(disk, PROMISES, vote, strlen(vote));
}

static enum content judge(struct sim_disk *disk, const char *path, const char *vote) {
    size_t size = 0;
    const uint8_t *bytes = sim_disk_bytes(disk, path, &size);
    if (!size) return GONE;
    return size == strlen(vote) && !memcmp(bytes, vote, size) ? WHOLE : WRONG;
}

static void a_wrong_vote_has_a_whole_copy_beside_it(void **state) {
    static struct cluster cluster = {.dirs_n = 1};
    struct sim *sim = sim_create(&(struct sim_settings){.seed = 1});
    struct member m = {.cluster = &cluster, .name = "victim", .host = sim_host_add(sim, "victim", NULL)};
    struct random random;
    bool seen[CONTENTS][CONTENTS] = {0};
    random_seed(&random, 1);

    for (int episode = 0; episode < 500; episode++) {
        m.disk = sim_disk_create(1);
        struct fs *fs = sim_disk_fs(m.disk);
        assert_false(fs_mkdir(fs, "/data") || fs_mkdir(fs, FOLDER) || fs_sync_dir(fs, "/data"));
        write_vote(m.disk, "for 1");
        harm_remember(&m);
        write_vote(m.disk, "for 2");

        struct vote_harms votes = {0};
        for (int i = 0; i < 3; i++) harm_do(&m, &random, false, NULL, &votes, &(struct harm){0});
        seen[judge(m.disk, STATE, "for 2")][judge(m.disk, PROMISES, "for 2")] = true;
        sim_disk_destroy(m.disk);
    }
    sim_destroy(sim);

    assert_true(seen[WRONG][WHOLE] && seen[WHOLE][WRONG] && seen[GONE][GONE]);
    assert_false(seen[WRONG][GONE] || seen[GONE][WRONG] || seen[WRONG][WRONG]);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_wrong_vote_has_a_whole_copy_beside_it)};
    log_set_level(LOG_FATAL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
