/* A cluster that is started from a copy of another's disks has the same ids and metadata, and would delete
 * the other's objects. Nothing on its disks distinguishes it from one that was restored, but the original is
 * still alive, or ran elsewhere. So each broker keeps renaming a small object, which says where it runs:
 *
 *     tiering/CLUSTERID/brokers/ID/COUNT-RUN      RUN is random for each process
 *
 * A process that finds one of another run watches it:
 *
 *   the object                          this process                and leaves the store alone
 *   keeps changing                      is a clone, or has one      until it is restarted
 *   stays, and names another place      is a clone, or has moved    until the operator removes the object
 *   stays, and names this one or none   is the successor            no longer
 *
 * A store that locks its objects keeps the old ones for a while. So only the highest count says where a
 * broker runs, and most beats list only the latest counts. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/objects/store.h"
#include "base/io/process/machine.h"
#include "base/log.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"
#include "node/storage/directory/logdir.h"

#define CLONED                                                                                               \
    "another process uses this store as the same broker of the same cluster, so this one copies and "        \
    "deletes nothing. Stop the cluster that was started from a copy of the disks, or give it a copy of "     \
    "the store; then restart this broker"
#define OTHER_OWNER                                                                                          \
    "the last process that used this store as this broker ran elsewhere, so this one copies and deletes "    \
    "nothing. If the broker has moved, remove the objects in %s from the store. If this cluster is a "       \
    "clone, give it a copy of the store, and remove them there. If they are locked, add an empty object "    \
    "named like the last one, with the next number"

enum {
    BEAT_LEAST_MS = 1000,
    BEAT_MOST_MS = 30000,
    SILENT_BEATS = 3, /* after so many, the other process counts as gone */
    LIVE_BEATS = 2,   /* one may have been on its way when the predecessor was killed */
    COUNT_DIGITS = 20,
    BLOCK_DIGITS = 2, /* counts that differ only in their last digits are listed together */
    BLOCK_BEATS = 100,
    STORE_CHECK_MS = 24 * 3600 * 1000,
    PLACE_MAX = 16 << 10, /* bytes */
};

int64_t tiering_beat_ms(const struct tiering *t) {
    if (t->interval_ms < BEAT_LEAST_MS) return BEAT_LEAST_MS;
    return t->interval_ms < BEAT_MOST_MS ? t->interval_ms : BEAT_MOST_MS;
}

char *tiering_beat_folder(const struct tiering *t, char folder[OWN_NAME_MAX]) {
    return tiering_own_name(t, folder, "brokers/%d/", t->node->id);
}

bool tiering_may_be_clone(const struct tiering *t) {
    enum standing standing = t->standing;
    return standing == STANDING_CLONED || standing == STANDING_OTHER_OWNER;
}

int tiering_check_alone(const struct tiering *t, struct strbuf *problem) {
    char folder[OWN_NAME_MAX];
    enum standing standing = t->standing;
    if (standing == STANDING_CLONED) strbuf_adds(problem, CLONED);
    if (standing == STANDING_OTHER_OWNER) strbuf_addf(problem, OTHER_OWNER, tiering_beat_folder(t, folder));
    return standing == STANDING_ALONE ? 0 : OE_AGAIN;
}

/* ---- where a broker runs ---- */

/* Initializes *place. Two places are the same if they share a line, so a broker may get another port, another
 * disk or, like a pod, another IP address. Each line has a newline on both sides. */
static void describe_place(const struct node *node, struct strbuf *place) {
    const struct node_endpoint *endpoint = node->endpoints;
    while (endpoint->controller && endpoint + 1 < node->endpoints + node->endpoints_n) endpoint++;
    const char *dir = logdir_path(node->dirs->logdirs[0]);
    char machine[MACHINE_NAME];
    machine_name(machine);

    strbuf_init(place, PLACE_MAX);
    strbuf_addf(place, "\n%s:%d\n%s:%s\n", endpoint->host, endpoint->port, endpoint->host, dir);
    if (connect_is_numeric(endpoint->host)) strbuf_addf(place, "%s:%s\n", machine, dir);
}

static bool is_elsewhere(const struct node *node, const struct strbuf *place) {
    struct strbuf own;
    bool differs = place->len > 1; /* an older ottla writes only a newline */
    describe_place(node, &own);

    for (const char *line = own.s, *end; differs && (end = strchr(line + 1, '\n')); line = end)
        differs = !memmem(place->s, place->len, line, (size_t)(end + 1 - line));
    strbuf_free(&own);
    return differs;
}

/* ---- heartbeats ---- */

struct beat {
    int64_t count;
    struct uuid run;
};
struct beats {
    VEC_OF(struct beat);
};

static char *name_beat(const struct tiering *t, const struct beat *beat, char name[OWN_NAME_MAX]) {
    char run[UUID_TEXT];
    return tiering_own_name(t, name, "brokers/%d/%020" PRId64 "-%s", t->node->id, beat->count,
                            uuid_format(&beat->run, run));
}

static int note_beat(void *arg, const struct object_entry *entry) {
    const char *file = strrchr(entry->name, '/') + 1;
    struct beat beat = {.count = strtoll(file, NULL, 10)};
    bool is_beat = strspn(file, "0123456789") == COUNT_DIGITS && file[COUNT_DIGITS] == '-' &&
                   !uuid_parse(file + COUNT_DIGITS + 1, &beat.run);
    if (is_beat && beat.count > 0 && beat.count < INT64_MAX / 2) vec_push((struct beats *)arg, beat);
    return 0;
}

/* Is it another run's, and not one that this process would have deleted but for a lock? */
static bool is_rival(const struct heartbeat *h, const struct beat *beat) {
    return !uuid_equal(&beat->run, &h->run) && beat->count > h->replaced;
}

/* Returns what the objects of other runs show. */
static enum standing watch_others(struct tiering *t, struct beats *beats) {
    struct heartbeat *h = &t->heartbeat;
    int64_t highest = 0, now_ms = clock_mono_ms();
    vec_each (beat, beats)
        if (is_rival(h, beat) && beat->count > highest) highest = beat->count;

    if (!highest || !h->first_seen) h->first_seen = highest;
    if (highest != h->last_seen) h->seen_ms = now_ms;
    h->last_seen = highest;
    if (highest > h->count) h->count = highest;

    if (highest - h->first_seen >= LIVE_BEATS) return STANDING_CLONED;
    bool is_silent = !highest || now_ms - h->seen_ms >= SILENT_BEATS * tiering_beat_ms(t);
    return is_silent ? STANDING_ALONE : STANDING_UNKNOWN;
}

/* The other runs are silent. *standing: STANDING_OTHER_OWNER, unless they were this broker's predecessors. */
static int check_places(struct tiering *t, struct beats *beats, enum standing *standing,
                        struct strbuf *problem) {
    char name[OWN_NAME_MAX];
    struct strbuf place;
    int err = 0;
    strbuf_init(&place, PLACE_MAX);

    vec_each (beat, beats) {
        if (err || !is_rival(&t->heartbeat, beat) || beat->count < t->heartbeat.last_seen) continue;
        err = object_store_get_all(t->store, name_beat(t, beat, name), &place, problem);
        if (!err && is_elsewhere(t->node, &place)) *standing = STANDING_OTHER_OWNER;
    }
    strbuf_free(&place);
    return err;
}

/* Oldest first, so that the first lock ends it. */
static int delete_beats(struct tiering *t, struct beats *old, bool others_are_gone, struct strbuf *problem) {
    struct heartbeat *h = &t->heartbeat;
    char name[OWN_NAME_MAX];
    int err = 0;
    vec_each (beat, old)
        if (!err && (others_are_gone || !is_rival(h, beat)))
            err = object_store_delete_unless_locked(t->store, name_beat(t, beat, name), problem);

    h->is_locked = err == OE_EXISTS;
    if (!h->is_locked) return err;

    if (others_are_gone && h->last_seen > h->replaced) h->replaced = h->last_seen;
    strbuf_reset(problem);
    return 0;
}

/* The new object comes first, so that there always is one. */
static int write_beat(struct tiering *t, struct beats *old, bool others_are_gone, struct strbuf *problem) {
    struct heartbeat *h = &t->heartbeat;
    char name[OWN_NAME_MAX];
    struct strbuf place;
    describe_place(t->node, &place);
    struct object object = {
        .name = name_beat(t, &(struct beat){++h->count, h->run}, name), .bytes = place.s, .len = place.len};

    int err = object_store_put(t->store, &object, problem);
    strbuf_free(&place);
    return err ?: delete_beats(t, old, others_are_gone, problem);
}

/* A lock of a month keeps 86,400 objects. A rival counts on from this process's last count, so it shows in
 * the block of that count, or else in the full list that ends each block. */
static void narrow_to_block(const struct tiering *t, char prefix[OWN_NAME_MAX]) {
    const struct heartbeat *h = &t->heartbeat;
    bool ends_block = (h->count + 1) % BLOCK_BEATS == 0;
    if (h->is_locked && t->standing == STANDING_ALONE && !h->last_seen && !ends_block)
        tiering_own_name(t, prefix, "brokers/%d/%0*" PRId64, t->node->id, COUNT_DIGITS - BLOCK_DIGITS,
                         h->count / BLOCK_BEATS);
}

static int list_beats(struct tiering *t, struct beats *beats, struct strbuf *problem) {
    char folder[OWN_NAME_MAX];
    tiering_beat_folder(t, folder);
    narrow_to_block(t, folder);
    int err = object_store_list(t->store, folder, OBJECT_LIST_ALL, note_beat, beats, problem);

    /* A store with this broker's heartbeat is the right one. Nothing is written to one that may not be. */
    if (t->store_answered || (!err && beats->n)) return err;
    strbuf_reset(problem);
    int wrong = tiering_check_store(t, problem);
    if (wrong || !err) return wrong;
    return object_store_list(t->store, folder, OBJECT_LIST_ALL, note_beat, beats, problem);
}

static void set_standing(struct tiering *t, enum standing standing) {
    char folder[OWN_NAME_MAX];
    if (atomic_exchange(&t->standing, standing) == standing) return;

    t->rounds_are_due = true;
    if (standing == STANDING_CLONED) LOG_ERROR("tiering", CLONED);
    if (standing == STANDING_OTHER_OWNER) LOG_ERROR("tiering", OTHER_OWNER, tiering_beat_folder(t, folder));
}

/* After a put, which has tested the server. Somebody may add a lifecycle rule at any time. */
static void warn_of_store(struct tiering *t) {
    if (clock_mono_ms() < t->heartbeat.store_check_ms) return;
    t->heartbeat.store_check_ms = clock_mono_ms() + STORE_CHECK_MS;

    const char *warning = object_store_put_warning(t->store);
    if (warning) LOG_WARN("tiering", "%s", warning);
    warning = object_store_lifecycle_warning(t->store);
    if (warning) LOG_WARN("tiering", "%s", warning);
}

enum outcome tiering_beat(struct tier_job *job) {
    struct tiering *t = job->tiering;
    struct beats beats = {0};
    if (t->standing == STANDING_CLONED || !tiering_is_in_use(t)) return JOB_DONE;

    int err = list_beats(t, &beats, &job->problem);
    if (!err && !atomic_exchange(&t->store_answered, true)) t->rounds_are_due = true;
    if (!err) first_use_end(t);

    enum standing seen = err ? STANDING_UNKNOWN : watch_others(t, &beats);
    if (seen == STANDING_ALONE) err = check_places(t, &beats, &seen, &job->problem);
    if (!err && seen != STANDING_UNKNOWN) set_standing(t, seen);
    if (!err && t->standing == STANDING_ALONE) {
        err = write_beat(t, &beats, seen == STANDING_ALONE, &job->problem);
        if (!err) warn_of_store(t);
    }

    vec_free(&beats);
    return err ? JOB_FAILED : JOB_DONE;
}
