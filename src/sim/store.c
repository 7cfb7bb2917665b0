/* A fault strikes where a call names a path. The folder store opens a file again for each read or write, so
 * that covers all of its calls; only the errors of writes come from the disk itself. */
#include "sim/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "kafka/record/batch.h"
#include "kafka/remote/manifest.h"
#include "sim/cluster.h"

enum { POLL_MS = 50, SLOW_MOST_MS = 200, FAULT_MOST_MS = 6000, LONG_FAULT_MOST_MS = 30000 };

enum store_fault {
    STORE_WORKS,
    /* faults on the way from one node to the store */
    STORE_SLOW,
    STORE_HANGS,
    STORE_UNMOUNTED, /* no path exists, and none can be made */
    STORE_REFUSES,
    STORE_FLAKY, /* some calls fail, before or after they have had their effect */
    /* faults of the store itself */
    STORE_FULL,
    STORE_WRITE_FAILS,
    STORE_FLIPS, /* until it is healed, a .log has a flipped bit */
    STORE_FAULTS
};

static const char *const fault_names[STORE_FAULTS] = {"works",          "is slow",       "hangs",
                                                      "is not mounted", "refuses",       "is flaky",
                                                      "is full",        "fails a write", "flips a bit"};

struct outage {
    enum store_fault fault;
    int64_t until_ns; /* sim_now_ns */
};

struct sim_store {
    struct fs fs;     /* what the nodes use */
    struct fs *inner; /* the disk's */
    struct sim_disk *disk;
    struct cluster *cluster;
    struct random random;
    struct stored_segments segments;
    struct outage ways[CLUSTER_MEMBERS], own;
    char flipped[REMOTE_NAME_MAX]; /* the path, with STORE_FLIPS */
    size_t flipped_at;
};

/* ---- what it has ---- */

/* The segment whose object has this path; NULL: it is no such path. */
static struct stored_segment *segment_of(struct sim_store *s, const char *path, enum remote_object *object) {
    struct uuid id;
    int64_t start;
    for (*object = 0; !remote_name_parse(path, *object, &start, &id);)
        if (++*object == REMOTE_OBJECTS) return NULL;

    char *key = xstrndup(path, (size_t)(strrchr(path, '.') - path));
    vec_each (known, &s->segments) {
        if (strcmp(known->key, key) != 0) continue;
        free(key);
        return known;
    }

    const char *folder = key + strlen(STORE_FOLDER "/");
    int partition = (int)strtol(strchr(folder, '/') + 1, NULL, 10);
    struct stored_segment segment = {.key = key, .topic = -1, .partition = partition};
    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        if (!strncmp(folder, watch_topics[t], strlen(watch_topics[t]))) segment.topic = t;
    vec_push(&s->segments, segment);
    return &s->segments.at[s->segments.n - 1];
}

static const uint8_t *bytes_of(struct sim_store *s, const struct stored_segment *segment,
                               enum remote_object object, size_t *len) {
    char path[REMOTE_NAME_MAX];
    return sim_disk_bytes(s->disk, remote_name(segment->key, object, path), len);
}

/* A repair leaves a gap where the damaged records have been deleted already. */
static bool may_follow(const struct sim_store *s, const struct stored_segment *segment, int64_t offset) {
    if (offset <= segment->to || segment->topic < 0) return offset == segment->to;
    return offset <= s->cluster->watch.partitions[segment->topic][segment->partition].deletable;
}

/* Notes their offsets. */
static bool has_committed_batches(struct sim_store *s, struct stored_segment *segment, const uint8_t *p,
                                  size_t len) {
    if (len < BATCH_HEADER) return false;
    segment->from = segment->to = batch_base_offset(p);

    for (int64_t size; len; p += size, len -= (size_t)size) {
        size = len >= BATCH_HEADER ? batch_peek(p, len) : 0;
        if (size <= 0 || (size_t)size > len || batch_check(p, (size_t)size)) return false;
        if (!may_follow(s, segment, batch_base_offset(p))) return false;
        if (segment->topic >= 0 &&
            watch_contradicts(&s->cluster->watch, segment->topic, segment->partition, p, (size_t)size))
            return false;
        segment->to = batch_last_offset(p) + 1;
    }
    return true;
}

static bool is_intact(struct sim_store *s, struct stored_segment *segment) {
    size_t log_len, indexes_len, text_len;
    const uint8_t *log = bytes_of(s, segment, REMOTE_LOG, &log_len);
    const char *text = (const char *)bytes_of(s, segment, REMOTE_MANIFEST, &text_len);
    if (!log || !text || !bytes_of(s, segment, REMOTE_INDEXES, &indexes_len)) return false;
    if (!has_committed_batches(s, segment, log, log_len)) return false;

    struct remote_segment described = {.start_offset = strtoll(strrchr(segment->key, '/') + 1, NULL, 10)};
    struct remote_manifest manifest;
    struct arena arena;
    struct strbuf error;
    strbuf_init(&error, REMOTE_NAME_MAX);
    arena_init(&arena, SIZE_MAX);
    int err = remote_manifest_parse(text, text_len, &manifest, &error);
    if (!err) err = remote_manifest_read_segment(text, text_len, &arena, &described);
    arena_free(&arena);
    strbuf_free(&error);

    return !err && (size_t)manifest.log_size == log_len &&
           (size_t)remote_indexes_size(&manifest) == indexes_len && described.end_offset == segment->to - 1;
}

static void note_put(struct sim_store *s, const char *path) {
    enum remote_object object;
    struct stored_segment *segment = segment_of(s, path, &object);
    if (!segment) return;

    segment->objects |= 1u << object;
    segment->late |= segment->deleted;
    segment->whole = is_intact(s, segment);
    if (object == REMOTE_MANIFEST)
        LOG_INFO("sim", "the store has %s, up to %lld%s", path, (long long)segment->to,
                 segment->whole ? "" : ", but not intact");
}

static void note_deletion(struct sim_store *s, const char *path) {
    enum remote_object object;
    struct stored_segment *segment = segment_of(s, path, &object);
    if (!segment) return;

    if (segment->objects == 1u << object) LOG_INFO("sim", "the store no longer has %s", segment->key);
    segment->objects &= ~(1u << object);
    segment->deleted = true;
    segment->whole = false;
}

const struct stored_segments *sim_store_segments(const struct sim_store *s) { return &s->segments; }

int64_t sim_store_reach(const struct sim_store *s, int topic, int32_t partition, int64_t from) {
    for (int64_t before = -1; before != from;) {
        before = from;
        for (int i = 0; i < s->segments.n; i++) {
            const struct stored_segment *segment = &s->segments.at[i];
            if (!segment->whole || segment->topic != topic || segment->partition != partition) continue;
            if (segment->from <= from && from < segment->to) from = segment->to;
        }
    }
    return from;
}

/* ---- the way to it ---- */

static struct sim_store *store_of(struct fs *fs) { return container_of(fs, struct sim_store, fs); }

/* The running task's node is the one that has its disk. */
static enum store_fault fault_of_caller(const struct sim_store *s) {
    for (int i = 0; i < s->cluster->members_n; i++) {
        bool lasts = sim_now_ns(s->cluster->sim) < s->ways[i].until_ns; /* the trouble task may be waiting */
        if (lasts && sim_disk_fs(s->cluster->members[i].disk) == sim_fs()) return s->ways[i].fault;
    }
    return STORE_WORKS;
}

static bool is_lost(struct sim_store *s) {
    return fault_of_caller(s) == STORE_FLAKY && !random_below(&s->random, 20);
}

/* 0: the call arrives, perhaps late. */
static int arrive(struct sim_store *s) {
    if (fault_of_caller(s) == STORE_SLOW) clock_sleep_ms(1 + (int)random_below(&s->random, SLOW_MOST_MS));
    while (fault_of_caller(s) == STORE_HANGS) clock_sleep_ms(POLL_MS);

    if (fault_of_caller(s) == STORE_UNMOUNTED) return OE_NOTFOUND;
    return fault_of_caller(s) == STORE_REFUSES || is_lost(s) ? OE_IO : 0;
}

static int store_open(struct fs *fs, const char *path, unsigned flags, struct file **f) {
    struct sim_store *s = store_of(fs);
    return arrive(s) ?: s->inner->ops->open(s->inner, path, flags, f);
}

static int store_rename(struct fs *fs, const char *from, const char *to) {
    struct sim_store *s = store_of(fs);
    int err = arrive(s) ?: s->inner->ops->rename(s->inner, from, to);
    if (!err) note_put(s, to);
    return is_lost(s) ? OE_IO : err;
}

static int store_unlink(struct fs *fs, const char *path) {
    struct sim_store *s = store_of(fs);
    int err = arrive(s);
    if (err) return err;

    err = s->inner->ops->unlink(s->inner, path);
    if (!err || err == OE_NOTFOUND) note_deletion(s, path);
    return is_lost(s) ? OE_IO : err;
}

static int store_mkdir(struct fs *fs, const char *path) {
    struct sim_store *s = store_of(fs);
    return arrive(s) ? OE_IO : s->inner->ops->mkdir(s->inner, path);
}

static int store_rmdir(struct fs *fs, const char *path) {
    struct sim_store *s = store_of(fs);
    return arrive(s) ?: s->inner->ops->rmdir(s->inner, path);
}

static int store_sync_dir(struct fs *fs, const char *path) {
    struct sim_store *s = store_of(fs);
    return arrive(s) ?: s->inner->ops->sync_dir(s->inner, path);
}

static int store_list(struct fs *fs, const char *path, void (*each)(void *to, const struct fs_entry *e),
                      void *to) {
    struct sim_store *s = store_of(fs);
    return arrive(s) ?: s->inner->ops->list(s->inner, path, each, to);
}

static int store_stat(struct fs *fs, const char *path, struct fs_stat *st) {
    struct sim_store *s = store_of(fs);
    return arrive(s) ?: s->inner->ops->stat(s->inner, path, st);
}

static const struct fs_ops store_ops = {.open = store_open,
                                        .rename = store_rename,
                                        .unlink = store_unlink,
                                        .mkdir = store_mkdir,
                                        .rmdir = store_rmdir,
                                        .sync_dir = store_sync_dir,
                                        .list = store_list,
                                        .stat = store_stat};

struct sim_store *sim_store_create(struct cluster *c) {
    struct sim_store *s = xcalloc(1, sizeof *s);
    s->fs.ops = &store_ops;
    s->cluster = c;
    s->disk = sim_disk_create(sim_draw(c->sim));
    s->inner = sim_disk_fs(s->disk);
    random_seed(&s->random, sim_draw(c->sim));
    for (int i = 0; i < c->members_n; i++) sim_share_disk(c->members[i].host, s->disk, &s->fs);
    return s;
}

void sim_store_destroy(struct sim_store *s) {
    if (!s) return;
    vec_each (segment, &s->segments) free(segment->key);
    vec_free(&s->segments);
    sim_disk_destroy(s->disk);
    free(s);
}

/* ---- faults ---- */

/* The second call undoes the first. */
static void flip(struct sim_store *s) {
    size_t len;
    if (sim_disk_bytes(s->disk, s->flipped, &len)) sim_disk_flip(s->disk, s->flipped, s->flipped_at, 0);
}

/* Chooses any byte of a whole segment's .log, in half of the cases one of the first batch's header. */
static bool choose_flip(struct sim_store *s, struct random *r) {
    if (!s->segments.n) return false;
    const struct stored_segment *segment = &s->segments.at[random_below(r, (uint64_t)s->segments.n)];
    size_t len;
    if (!segment->whole || !bytes_of(s, segment, REMOTE_LOG, &len)) return false;

    remote_name(segment->key, REMOTE_LOG, s->flipped);
    s->flipped_at = random_below(r, random_below(r, 2) ? len : BATCH_HEADER);
    LOG_INFO("sim", "byte %zu of %s is damaged", s->flipped_at, s->flipped);
    return true;
}

static void break_store(struct sim_store *s, struct outage outage, struct random *r) {
    if (s->own.fault || (outage.fault == STORE_FLIPS && !choose_flip(s, r))) return;
    s->own = outage;
    LOG_INFO("sim", "the store %s", fault_names[outage.fault]);

    if (outage.fault == STORE_FLIPS) flip(s);
    if (outage.fault == STORE_FULL) sim_disk_fill(s->disk, true);
    if (outage.fault == STORE_WRITE_FAILS)
        sim_disk_fault_at(s->disk, 1 + (int64_t)random_below(r, 30),
                          random_below(r, 2) ? SIM_EIO : SIM_SHORT_WRITE);
}

void sim_store_cause_fault(struct sim_store *s, struct random *r) {
    uint64_t ms = 1 + random_below(r, random_below(r, 8) ? FAULT_MOST_MS : LONG_FAULT_MOST_MS);
    struct outage outage = {.fault = (enum store_fault)(1 + random_below(r, STORE_FAULTS - 1)),
                            .until_ns = sim_now_ns(s->cluster->sim) + (int64_t)ms * 1000000};
    if (outage.fault >= STORE_FULL) {
        break_store(s, outage, r);
        return;
    }

    int only = random_below(r, 2) ? (int)random_below(r, (uint64_t)s->cluster->brokers_n) : -1;
    for (int i = 0; i < s->cluster->brokers_n; i++) {
        if (s->ways[i].fault || (only >= 0 && i != only)) continue;
        s->ways[i] = outage;
        LOG_INFO("sim", "for %s the store %s, for %d ms", s->cluster->members[i].name,
                 fault_names[outage.fault], (int)ms);
    }
}

void sim_store_hang(struct sim_store *s) {
    for (int i = 0; i < s->cluster->brokers_n; i++) s->ways[i] = (struct outage){STORE_HANGS, INT64_MAX};
}

void sim_store_fail(struct sim_store *s) {
    enum store_fault fault = random_below(&s->random, 2) ? STORE_UNMOUNTED : STORE_REFUSES;
    for (int i = 0; i < s->cluster->brokers_n; i++) s->ways[i] = (struct outage){fault, INT64_MAX};
}

void sim_store_heal(struct sim_store *s, bool all) {
    int64_t now = all ? INT64_MAX : sim_now_ns(s->cluster->sim);
    for (int i = 0; i < s->cluster->brokers_n; i++)
        if (s->ways[i].until_ns <= now) s->ways[i].fault = STORE_WORKS;
    if (!s->own.fault || s->own.until_ns > now) return;

    if (s->own.fault == STORE_FLIPS) flip(s);
    sim_disk_fill(s->disk, false);
    sim_disk_fault_at(s->disk, 0, SIM_NONE);
    s->own.fault = STORE_WORKS;
}
