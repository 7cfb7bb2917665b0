#include "sim/harm.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/random.h"
#include "base/vec.h"
#include "node/cluster/log/directories.h"
#include "node/cluster/log/promises.h"
#include "node/storage/checksums/checksums.h"
#include "node/storage/directory/manifest.h"
#include "sim/cluster.h"
#include "sim/settings.h"

enum { KIND = 64, BLOCK = 4096 };
#define DIGITS "0123456789"
#define BOOTSTRAP_FILE MEMBER_DATA "/bootstrap.checkpoint"
#define FIRST_SNAPSHOT "00000000000000000000-0000000000.checkpoint"

/* ---- choosing ---- */

struct entry {
    char path[HARM_PATH], kind[KIND];
    bool is_dir;
};

struct entries {
    VEC_OF(struct entry);
};

struct walk {
    struct fs *fs;
    const char *dir;
    struct entries *found;
};

/* Names that differ only from their first digit to their extension are of one kind. The metadata log's files
 * are kinds of their own. */
static void name_kind(struct entry *e, const char *name) {
    const char *place = strstr(e->path, "/__cluster_metadata-") ? "metadata " : "";
    int before = (int)strcspn(name, DIGITS);
    const char *extension = strrchr(name + before, '.');
    if (e->is_dir)
        snprintf(e->kind, sizeof e->kind, "%sfolder", place);
    else
        snprintf(e->kind, sizeof e->kind, "%s%.*s%s", place, before, name, extension ? extension : "");
}

static void add_entry(void *walk, const char *name, bool is_dir) {
    const struct walk *w = walk;
    struct entry e = {.is_dir = is_dir};
    snprintf(e.path, sizeof e.path, "%s/%s", w->dir, name);
    name_kind(&e, name);

    /* Nothing reads these again. */
    if (is_dir && (strstr(name, "-delete") || strstr(name, "-stray"))) return;
    vec_push(w->found, e);
    if (is_dir) fs_list(w->fs, e.path, add_entry, &(struct walk){w->fs, e.path, w->found});
}

static void list_entries(struct member *m, bool whole, struct entries *found) {
    for (int i = 0; i < m->cluster->dirs_n; i++) {
        struct entry root = {.kind = "log directory", .is_dir = true};
        snprintf(root.path, sizeof root.path, "%s", member_dir(i));
        int err = fs_list(sim_disk_fs(m->disk), root.path, add_entry,
                          &(struct walk){sim_disk_fs(m->disk), root.path, found});
        if (!err && whole) vec_push(found, root);
    }
}

static bool is_first_of_kind(const struct entries *all, const struct entry *e) {
    const struct entry *first = all->at;
    while (strcmp(first->kind, e->kind) != 0) first++;
    return first == e;
}

/* Sometimes each file has the same chance instead of each kind, because most bytes are in segments. */
static const struct entry *choose_entry(const struct entries *all, struct random *random) {
    if (!random_below(random, 4)) return &all->at[random_below(random, (uint64_t)all->n)];

    const struct entry *kind = NULL, *chosen = NULL;
    uint64_t kinds = 0, seen = 0;
    for (const struct entry *e = all->at; e < all->at + all->n; e++)
        if (is_first_of_kind(all, e) && !random_below(random, ++kinds)) kind = e;
    for (const struct entry *e = kind; e < all->at + all->n; e++)
        if (!strcmp(e->kind, kind->kind) && !random_below(random, ++seen)) chosen = e;
    return chosen;
}

static const struct entry *find_entry(const struct entries *all, const char *name) {
    for (const struct entry *e = all->at; e < all->at + all->n; e++)
        if (!strcmp(strrchr(e->path, '/') + 1, name)) return e;
    return NULL;
}

static int64_t count_segments_below(const struct entries *all, const struct entry *folder) {
    size_t len = strlen(folder->path);
    int64_t n = 0;
    for (const struct entry *e = all->at; e < all->at + all->n; e++)
        n += !strncmp(e->path, folder->path, len) && e->path[len] == '/' && str_ends_with(e->path, ".log");
    return n;
}

/* ---- harming ---- */

struct target {
    struct member *m;
    struct random *random;
    const char *path;
    const uint8_t *bytes; /* the content, if it is a file */
    size_t size;
    size_t used;      /* bytes before the zeros that end a preallocated file */
    bool under_cache; /* only the disk changes */
    size_t at;        /* out: where the harm begins */
};

static size_t some_byte(const struct target *t) { return random_below(t->random, t->used); }

static bool flip_bit(struct target *t) {
    if (!t->used) return false;

    /* Headers are small, and decide most. */
    t->at = random_below(t->random, 4) ? some_byte(t) : some_byte(t) % 32;
    uint8_t byte = t->bytes[t->at] ^ (uint8_t)(1 << random_below(t->random, 8));
    sim_disk_overwrite(t->m->disk, t->path, t->at, &byte, 1, t->under_cache);
    return true;
}

static bool zero_block(struct target *t) {
    static const uint8_t zeros[BLOCK];
    if (!t->used) return false;

    t->at = some_byte(t) / BLOCK * BLOCK;
    size_t n = t->size - t->at < BLOCK ? t->size - t->at : BLOCK;
    sim_disk_overwrite(t->m->disk, t->path, t->at, zeros, n, t->under_cache);
    return true;
}

static bool shorten(struct target *t) {
    if (!t->used) return false;
    t->at = some_byte(t);
    sim_disk_set_content(t->m->disk, t->path, t->bytes, t->at);
    return true;
}

static void remove_entry(void *walk, const char *name, bool is_dir) {
    const struct target *t = walk;
    char path[HARM_PATH];
    snprintf(path, sizeof path, "%s/%s", t->path, name);
    sim_disk_remove(t->m->disk, path);
}

static bool empty_folder(struct target *t) {
    return !fs_list(sim_disk_fs(t->m->disk), t->path, remove_entry, t);
}

static bool empty_file(struct target *t) {
    if (t->size) sim_disk_set_content(t->m->disk, t->path, NULL, 0);
    return t->size > 0;
}

static bool remove_it(struct target *t) {
    sim_disk_remove(t->m->disk, t->path);
    return true;
}

static bool put_older_file_back(struct target *t) {
    size_t size;
    const uint8_t *old = sim_disk_remembered(t->m->disk, t->path, &size);
    if (!old || t->under_cache || (size == t->size && (!size || !memcmp(old, t->bytes, size)))) return false;
    sim_disk_set_content(t->m->disk, t->path, old, size);
    return true;
}

static bool put_older_folder_back(struct target *t) {
    if (sim_host_runs(t->m->host)) return false;
    sim_disk_go_back(t->m->disk, t->path, false);
    return true;
}

static const struct {
    const char *what;
    bool (*to_file)(struct target *t), (*to_folder)(struct target *t); /* false: it does not apply */
    enum harm_effect effect;
} harms[] = {{"a bit is flipped", flip_bit, NULL, HARM_MAY_MISLEAD},
             {"a block is zeroed", zero_block, NULL, HARM_MAY_MISLEAD},
             {"it is shortened", shorten, NULL, HARM_MAY_MISLEAD},
             {"it is emptied", empty_file, empty_folder, HARM_ERASES},
             {"it is removed", remove_it, remove_it, HARM_ERASES},
             {"an older version is put back", put_older_file_back, put_older_folder_back, HARM_MAY_MISLEAD}};

static struct vote_harms with_harm(struct vote_harms votes, const char *path, enum harm_effect effect) {
    bool is_state = str_ends_with(path, "/quorum-state") || str_ends_with(path, "/__cluster_metadata-0");
    if (is_state && effect > votes.state) votes.state = effect;
    if (str_ends_with(path, "/" PROMISES_FILE) && effect > votes.promises) votes.promises = effect;
    return votes;
}

static bool can_be_noticed(struct vote_harms votes) {
    return !votes.state || !votes.promises || (votes.state == HARM_ERASES && votes.promises == HARM_ERASES);
}

static bool harm_entry(struct member *m, struct random *random, const struct entry *e,
                       struct vote_harms *votes, struct harm *harm) {
    if (!can_be_noticed(with_harm(*votes, e->path, HARM_ERASES))) return false;

    struct target t = {.m = m, .random = random, .path = e->path};
    t.under_cache = sim_host_runs(m->host) && str_ends_with(e->path, ".log");
    t.bytes = sim_disk_bytes(m->disk, e->path, &t.size);
    for (t.used = t.size; t.used > BLOCK && !t.bytes[t.used - 1];) t.used--;

    *harm = (struct harm){.identity_size = t.size};
    memcpy(harm->path, e->path, sizeof harm->path);
    if (str_ends_with(e->path, "/meta.properties") && t.size)
        harm->identity = memcpy(xmalloc(t.size), t.bytes, t.size);

    /* Anything can be removed, so this ends. */
    for (;;) {
        size_t k = random_below(random, sizeof harms / sizeof *harms);
        bool (*apply)(struct target *) = e->is_dir ? harms[k].to_folder : harms[k].to_file;
        struct vote_harms after = with_harm(*votes, e->path, harms[k].effect);
        if (!apply || !can_be_noticed(after) || !apply(&t)) continue;

        *votes = after;
        if (!strcmp(e->path, BOOTSTRAP_FILE)) m->has_harmed_bootstrap = apply != remove_it;
        m->has_harmed_promises |= str_ends_with(e->path, "/" PROMISES_FILE);
        LOG_INFO("sim", "%s: harm to %s: %s, at byte %zu of %zu", m->name, e->path, harms[k].what, t.at,
                 t.size);
        return true;
    }
}

/* A new disk with the directory's manifest in its root. Only the node may open files on its own disk. */
static struct sim_disk *copy_manifest(struct member *m, const char *dir) {
    struct sim_disk *copy = sim_disk_create(1);
    for (int i = 0; i < 2; i++) {
        char path[HARM_PATH];
        size_t size;
        snprintf(path, sizeof path, "%s/.ottla-manifest-%d", dir, i);
        const uint8_t *bytes = sim_disk_bytes(m->disk, path, &size);
        if (bytes) sim_disk_set_content(copy, strrchr(path, '/'), bytes, size);
    }
    return copy;
}

/* The log start that the manifest in this directory has for the log; 0: none. */
static int64_t read_listed_start(struct member *m, const char *dir, const char *log) {
    struct sim_disk *copy = copy_manifest(m, dir);
    struct manifest manifest;
    struct manifest_entry entry;
    int64_t start = 0;
    if (!manifest_read(sim_disk_fs(copy), "", &manifest))
        while (manifest_next(&manifest, &entry))
            if (!strcmp(entry.name, log)) start = entry.start;

    manifest_free(&manifest);
    sim_disk_destroy(copy);
    return start;
}

/* Until the manifest has a deletion, only the log's checksums do (src/node/storage/README.md, "What the files
 * cannot prove"). So F2 no longer counts on a later one. */
static void forgive_latest_deletions(struct member *m, const char *harmed) {
    for (int i = 0; i < m->cluster->dirs_n; i++)
        for (int32_t index = 0; index < TRANSACTIONS_PARTITIONS; index++) {
            char log[KIND], folder[HARM_PATH];
            snprintf(log, sizeof log, CLUSTER_TRANSACTIONS "-%d", index);
            snprintf(folder, sizeof folder, "%s/%s", member_dir(i), log);
            struct kstr rest = kstr_after(kstr_of(harmed), folder);
            if (rest.len && !kstr_begins_with(rest, "/" CHECKSUMS_FILE)) continue;

            int64_t listed = read_listed_start(m, member_dir(i), log);
            struct watch_partition *known = &m->cluster->watch.partitions[WATCH_TRANSACTIONS][index];
            if (known->deleted <= listed) continue;
            LOG_INFO("sim", "%s: the manifest has %s from offset %lld on", m->name, log, (long long)listed);
            known->deleted = listed;
        }
}

bool harm_do(struct member *m, struct random *random, bool whole, const char *name, struct vote_harms *votes,
             struct harm *harm) {
    struct entries all = {0};
    list_entries(m, whole, &all);
    const struct entry *chosen = NULL;
    if (all.n) chosen = name ? find_entry(&all, name) : choose_entry(&all, random);

    bool done = chosen && harm_entry(m, random, chosen, votes, harm);
    if (done) m->harmed_segments += count_segments_below(&all, chosen);
    if (done) forgive_latest_deletions(m, chosen->path);
    vec_free(&all);
    return done;
}

/* ---- what needs an operator ---- */

struct metadata_folder {
    struct member *m;
    bool has_first_snapshot, has_records;
};

static void metadata_path(const char *name, char path[HARM_PATH]) {
    snprintf(path, HARM_PATH, "%s/" METADATA_LOG "/%s", member_dir(0), name);
}

static void see_metadata_file(void *to, const char *name, bool is_dir) {
    struct metadata_folder *folder = to;
    char path[HARM_PATH];
    size_t size = 0;
    metadata_path(name, path);
    if (str_ends_with(name, ".log")) sim_disk_bytes(folder->m->disk, path, &size);

    if (!strcmp(name, FIRST_SNAPSHOT))
        folder->has_first_snapshot = true;
    else if (size || str_ends_with(name, ".checkpoint"))
        folder->has_records = true;
}

bool harm_looks_like_new_cluster(struct member *m) {
    struct fs *fs = sim_disk_fs(m->disk);
    struct metadata_folder folder = {m};
    char path[HARM_PATH];
    snprintf(path, sizeof path, "%s/" METADATA_LOG, member_dir(0));
    fs_list(fs, path, see_metadata_file, &folder);

    struct meta_properties identity;
    bool has_promises = !promises_read_identity(fs, member_dir(0), &identity);

    /* A start that fails has written new promises, which know nothing. */
    if (m->has_harmed_bootstrap && m->has_harmed_promises) has_promises = false;
    return (folder.has_first_snapshot || m->has_harmed_bootstrap) && !folder.has_records && !has_promises;
}

bool harm_looks_like_new_disk(struct member *m) {
    char state[HARM_PATH];
    struct fs_stat st;
    struct fs *fs = sim_disk_fs(m->disk);
    metadata_path("quorum-state", state);
    return fs_stat(fs, MEMBER_DATA "/meta.properties", &st) == OE_NOTFOUND &&
           fs_stat(fs, state, &st) == OE_NOTFOUND;
}

void harm_format_to_join(struct member *m) {
    char path[HARM_PATH];
    metadata_path(FIRST_SNAPSHOT, path);
    LOG_INFO("sim", "%s is formatted again, without initial controllers", m->name);
    sim_disk_remove(m->disk, path);
    if (m->has_harmed_bootstrap) sim_disk_remove(m->disk, BOOTSTRAP_FILE);
    m->has_harmed_bootstrap = m->has_harmed_promises = false;
}

void harm_restore_identity(struct member *m, struct harm *harm) {
    if (harm->identity) sim_disk_set_content(m->disk, harm->path, harm->identity, harm->identity_size);
    harm_forget(harm);
}

void harm_forget(struct harm *harm) {
    free(harm->identity);
    harm->identity = NULL;
}

void harm_remember(struct member *m) {
    for (int i = 0; i < m->cluster->dirs_n; i++) sim_disk_remember(m->disk, member_dir(i));
}
