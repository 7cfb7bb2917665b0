/* The newest snapshot and the log after it are searched for the last state of the migration from ZooKeeper,
 * and for the last metadata.version. The first row that applies decides:
 *
 *   the metadata log has            | and                              | verdict
 *   --------------------------------+----------------------------------+----------------------------
 *   an unfinished migration         |                                  | refused
 *   a metadata.version              | ottla knows it                   | accepted
 *   a metadata.version              | otherwise                        | refused
 *   none, but is damaged            |                                  | left to load.c
 *   none, but registers brokers     |                                  | refused: from before 3.3
 *   none                            | a meta.properties has version 0  | refused: ZooKeeper mode
 *   none                            | the settings ask for a migration | refused
 *
 * The last two signs mean nothing by themselves, because both can outlive a finished migration. A node that
 * joins with an empty log learns of a migration from the quorum (node/server/control/control.c). */
#include "node/cluster/log/takeover.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/config/config.h"
#include "kafka/config/remote.h"
#include "kafka/features/version.h"
#include "kafka/features/zookeeper.h"
#include "kafka/record/compress.h"
#include "kafka/wire/reader.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/log/batches.h"
#include "node/cluster/log/directories.h"
#include "node/cluster/log/promises.h"

enum { RECORD_MEMORY = 64 << 10 };

struct scan {
    struct fs *fs;
    char *dir;
    char *snapshot;        /* the name of the newest; NULL: there is none */
    VEC(int64_t) segments; /* base offsets, ascending */
    int64_t from;          /* records below this offset are skipped */

    int16_t level; /* the level of metadata.version; 0: none was found */
    int8_t zk_migration;
    bool has_brokers, is_damaged;

    struct image_delta *delta; /* gets the records too; NULL: there is none, or it could not take one */
};

static void note_file(void *ctx, const char *name, bool is_dir) {
    struct scan *s = ctx;
    const char *suffix = name + strspn(name, "0123456789-");
    if (is_dir || suffix == name) return;

    if (!strcmp(suffix, ".log")) {
        int64_t base = strtoll(name, NULL, 10);
        int32_t at = s->segments.n;
        while (at > 0 && s->segments.at[at - 1] > base) at--;
        vec_insert(&s->segments, at, base);
    } else if (!strcmp(suffix, ".checkpoint") && (!s->snapshot || strcmp(name, s->snapshot) > 0)) {
        free(s->snapshot);
        s->snapshot = xstrdup(name);
    }
}

static int note_record(void *ctx, int64_t offset, int32_t epoch, int64_t timestamp, const uint8_t *value,
                       size_t len) {
    struct scan *s = ctx;
    if (offset < s->from) return 0;

    if (s->delta && delta_replay(s->delta, value, len, offset, epoch)) {
        delta_free(s->delta);
        s->delta = NULL;
    }

    int32_t type, version;
    int head = meta_record_head(value, len, &type, &version);
    if (head < 0) return head;

    struct reader in = reader_of(value + head, len - (size_t)head);
    struct arena arena;
    int err = 0;
    arena_init(&arena, RECORD_MEMORY);
    if (type == METADATA_ZK_MIGRATION_STATE) {
        struct zk_migration_state_record record;
        err = zk_migration_state_record_decode(&record, &in, (int16_t)version, &arena);
        if (!err) s->zk_migration = record.zk_migration_state;
    } else if (type == METADATA_FEATURE_LEVEL) {
        struct feature_level_record record;
        err = feature_level_record_decode(&record, &in, (int16_t)version, &arena);
        if (!err && kstr_is(record.name, METADATA_VERSION)) s->level = record.feature_level;
    } else if (type == METADATA_REGISTER_BROKER) {
        s->has_brokers = true;
    }
    arena_free(&arena);
    return err;
}

/* Frees the path. */
static void scan_file(struct scan *s, struct codec *codec, char *path) {
    struct file *file = NULL;
    struct batch_visitor visitor = {.ctx = s, .record = note_record};
    int64_t size = fs_open(s->fs, path, FS_READ, &file) ? -1 : file_size(file);
    if (size < 0 || batches_walk_file(file, size, codec, &visitor)) s->is_damaged = true;
    file_unref(file);
    free(path);
}

static void scan_log(struct scan *s) {
    struct codec *codec = codec_create();
    fs_list(s->fs, s->dir, note_file, s);
    if (s->snapshot) {
        scan_file(s, codec, xasprintf("%s/%s", s->dir, s->snapshot));
        s->from = strtoll(s->snapshot, NULL, 10);
    }

    if (s->segments.n && s->segments.at[0] > s->from) s->is_damaged = true;
    for (int32_t i = 0; i < s->segments.n; i++) {
        bool is_in_snapshot = i + 1 < s->segments.n && s->segments.at[i + 1] <= s->from;
        if (!is_in_snapshot)
            scan_file(s, codec, xasprintf("%s/%020lld.log", s->dir, (long long)s->segments.at[i]));
    }
    codec_destroy(codec);
}

static char *judge_scan(const struct scan *s, const struct directories *d, const struct config *settings) {
    const char *path = d->all[d->metadata].path;
    if (zk_migration_is_unfinished(s->zk_migration))
        return xasprintf(
            "%s belongs to a cluster that is migrating from ZooKeeper: " ADVICE_FINISH_MIGRATION
            ". If the migration was finished while this node was down, let Apache Kafka catch up "
            "on it once",
            path);

    if (metadata_version_name(s->level) || (!s->level && s->is_damaged)) return NULL;
    if (s->level > MV_LATEST)
        return xasprintf("%s has metadata.version %d, and this ottla supports up to %d (%s): use a newer "
                         "ottla, or " ADVICE_USE_LINK,
                         path, s->level, MV_LATEST, metadata_version_name(MV_LATEST));
    if (s->level || s->has_brokers)
        return xasprintf(
            "%s has a metadata.version below %s: raise it with Apache Kafka first, or " ADVICE_USE_LINK, path,
            metadata_version_name(MV_FIRST));

    for (const struct directory *x = d->all; x < d->all + d->n; x++)
        if (!x->err && x->identity.version == 0)
            return xasprintf("%s belongs to a broker in ZooKeeper mode: " ADVICE_LEAVE_ZOOKEEPER, x->path);

    if (settings && config_is_true(config_raw(settings, ZK_MIGRATION_KEY)))
        return xstrdup(
            ZK_MIGRATION_KEY
            "=true, but ottla cannot take part in a migration from ZooKeeper: " ADVICE_FINISH_MIGRATION
            ". If the migration is finished, remove the setting");
    return NULL;
}

static void scan_free(struct scan *s) {
    vec_free(&s->segments);
    free(s->snapshot);
    free(s->dir);
}

static bool has_run_in(struct fs *fs, const char *path) {
    struct fs_stat stat;
    char *promises = xasprintf("%s/" PROMISES_FILE, path);
    bool exists = !fs_stat(fs, promises, &stat);
    free(promises);
    return exists;
}

bool takeover_is_done(struct fs *fs, const struct config_node *node) {
    bool has_run = node->metadata_log_dir && has_run_in(fs, node->metadata_log_dir);
    for (int32_t i = 0; i < node->log_dirs.n; i++) has_run |= has_run_in(fs, node->log_dirs.items[i]);
    return has_run;
}

char *takeover_find_obstacle(const struct directories *d, const struct config *settings) {
    const char *path = d->all[d->metadata].path;
    if (has_run_in(d->fs, path)) return NULL;

    struct scan s = {.fs = d->fs, .dir = xasprintf("%s/" METADATA_LOG, path)};
    scan_log(&s);
    char *obstacle = judge_scan(&s, d, settings);
    scan_free(&s);
    return obstacle;
}

struct image *takeover_read_image(const struct directories *d) {
    struct image *empty = image_empty(), *image = NULL;
    struct scan s = {.fs = d->fs,
                     .dir = xasprintf("%s/" METADATA_LOG, d->all[d->metadata].path),
                     .delta = delta_begin(empty)};
    scan_log(&s);

    if (s.delta) {
        delta_finish(s.delta, 0);
        image = image_ref(s.delta->after);
        delta_free(s.delta);
    }
    scan_free(&s);
    image_unref(empty);
    return image;
}
