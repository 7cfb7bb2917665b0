/* See flush_notes.h. The notes are one file beside the metadata log. They are not in the logs' folders,
 * because an empty log has no folder, and a new one's is only in the journal.
 *
 *   for each replica: topic id 16 | partition 4 | directory id 16 | offset 8      then: CRC-32C of it all 4
 *
 * Invariants:
 *   1. A replica gets its note only while it is in the ISR. One that has lost unflushed records has fetched
 *      them again by then.
 *   2. The file is durably gone before a log that it names stops flushing.
 *
 * A missing note only makes an election wait for more replicas, so nothing waits for the file's write. */
#include "node/server/partitions/flush_notes.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/container_of.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/local.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/loss.h"

#define NOTES_FILE ".ottla-flushed"

enum { AT_PARTITION = 16, AT_DIRECTORY = 20, AT_OFFSET = 36, NOTE_BYTES = 44, CRC_BYTES = 4 };
enum { FILE_LIMIT = 1 << 30, RETRY_MS = 100, RETRY_MAX_MS = 60000 };
enum { PAUSE_FACTOR = 20 }; /* the pause after a round, in multiples of its own time */

struct flush_notes {
    struct node *node;
    const char *dir;
    char *path;
    struct hashmap topics; /* struct uuid: all that flush, or that the file may name */

    uint8_t *old_file;        /* until the first round */
    struct hashmap old_notes; /* into old_file, by the bytes before the offset */

    struct timer timer;
    int64_t rests_until_ms; /* monotonic */
    int64_t retry_ms;
    bool wants_round; /* when the job has ended */

    struct job job;
    bool is_writing;
    struct strbuf bytes; /* what the file has, or the job writes; empty: nothing */
    int error;           /* the job's result */

    struct mutex file_lock; /* for the file, and for these two */
    bool may_exist;
    bool is_withdrawn; /* `bytes` must not be written */
};

static void run_round_within(struct flush_notes *notes, int64_t ms) {
    int64_t at = clock_mono_ms() + ms;
    if (at < notes->rests_until_ms) at = notes->rests_until_ms;
    if (!heap_has(&notes->timer.node) || at < notes->timer.node.key)
        loop_timer_set(notes->node->control->loop, &notes->timer, at);
}

static void track_topic(struct flush_notes *notes, const void *id) {
    if (hashmap_get(&notes->topics, id, sizeof(struct uuid))) return;

    struct uuid *copy = memcpy(xmalloc(sizeof *copy), id, sizeof *copy);
    hashmap_put(&notes->topics, copy, sizeof *copy, copy);
}

/* A log that nobody opens stays without a note, so the pauses grow. */
static void retry_later(struct flush_notes *notes) {
    run_round_within(notes, notes->retry_ms);
    if (notes->retry_ms < RETRY_MAX_MS) notes->retry_ms *= 2;
}

static void run_round_soon(struct flush_notes *notes) {
    notes->retry_ms = RETRY_MS;
    run_round_within(notes, 0);
}

/* A note holds only for the disk that had the log. */
static void put_key(uint8_t *key, const struct node *n, const struct uuid *topic, const struct log *log) {
    memset(key, 0, AT_OFFSET);
    memcpy(key, topic, sizeof *topic);
    put_i32(key + AT_PARTITION, log_partition(log));
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (n->dirs->logdirs[i] == log_dir(log))
            memcpy(key + AT_DIRECTORY, &n->dirs->directory_ids[i], sizeof(struct uuid));
}

/* ---- the file ---- */

static void read_file(struct flush_notes *notes) {
    size_t size = 0;
    int err = fs_read_all(fs_real(), notes->path, FILE_LIMIT, &notes->old_file, &size);
    if (err == OE_NOTFOUND) return;

    size_t end = size - CRC_BYTES;
    if (err || size % NOTE_BYTES != CRC_BYTES ||
        get_u32(notes->old_file + end) != crc32c(0, notes->old_file, end)) {
        LOG_WARN("storage", "%s is damaged, and is written again", notes->path);
        fs_unlink(fs_real(), notes->path);
        return;
    }

    notes->may_exist = true;
    for (uint8_t *note = notes->old_file; note < notes->old_file + end; note += NOTE_BYTES) {
        track_topic(notes, note);
        hashmap_put(&notes->old_notes, note, AT_OFFSET, note);
    }
}

static void write_file(struct job *job) { /* on a worker */
    struct flush_notes *notes = container_of(job, struct flush_notes, job);
    mutex_lock(&notes->file_lock);
    notes->error = 0;
    if (!notes->is_withdrawn) {
        notes->may_exist = true;
        notes->error = fs_write_atomic(fs_real(), notes->path, notes->bytes.s, notes->bytes.len);
    }
    mutex_unlock(&notes->file_lock);
}

static void on_written(struct mail *mail) {
    struct flush_notes *notes = container_of(mail, struct flush_notes, job.mail);
    notes->is_writing = false;
    if (notes->error) {
        LOG_LIMITED(LOG_WARN, "storage", "cannot write %s yet: %s", notes->path, oerr_text(notes->error));
        strbuf_free(&notes->bytes);
        retry_later(notes);
    }
    if (notes->wants_round) run_round_within(notes, 0);
}

/* Invariant 2. One removal serves all topics of a change, and the next round writes the others again. */
static int withdraw_file(struct flush_notes *notes) {
    mutex_lock(&notes->file_lock);
    notes->is_withdrawn = true;
    int err = notes->may_exist ? fs_unlink(fs_real(), notes->path) : 0;
    if (notes->may_exist && (!err || err == OE_NOTFOUND)) err = fs_sync_dir(fs_real(), notes->dir);
    if (!err) notes->may_exist = false;
    mutex_unlock(&notes->file_lock);
    return err;
}

/* ---- rounds ---- */

/* False: a replica in the ISR has no note yet, because its log is busy, damaged or not recovered. */
static bool add_topic(const struct node *n, const struct topic *t, struct strbuf *out) {
    bool is_complete = true;
    topic_each_local (i, t) {
        enum replica_missing why;
        const struct partition *p = topic_partition(t, i);
        struct replica *replica = replicas_find_by_id(n->partitions->replicas, &t->id, i, &why);
        if (!replica || log_is_offline(replica->log)) continue;

        struct log *log = replica->log;
        bool is_in_sync = p->leader != NO_LEADER && id_list_has(p->isr, p->isr_n, n->id); /* invariant 1 */
        if (is_in_sync && !log_must_be_read(log) && log_lock_within(log, 0)) {
            log_note_in_sync(log);
            log_unlock(log);
        }

        int64_t since = log_flushed_since(log);
        if (since < 0) {
            is_complete &= !is_in_sync;
            continue;
        }
        uint8_t note[NOTE_BYTES];
        put_key(note, n, &t->id, log);
        put_i64(note + AT_OFFSET, since);
        strbuf_add(out, note, sizeof note);
    }
    return is_complete;
}

/* Takes over the notes in `all`. */
static void write_if_changed(struct flush_notes *notes, struct strbuf *all) {
    uint8_t crc[CRC_BYTES];
    bool is_needed = all->len || notes->may_exist;
    put_u32(crc, crc32c(0, all->s, all->len));
    strbuf_add(all, crc, sizeof crc);

    bool is_same = all->len == notes->bytes.len && !memcmp(all->s, notes->bytes.s, all->len);
    if (!is_needed || (is_same && !notes->is_withdrawn)) {
        strbuf_free(all);
        return;
    }
    strbuf_free(&notes->bytes);
    notes->bytes = *all;
    notes->is_withdrawn = false;
    notes->is_writing = true;
    notes->job = (struct job){.work = write_file,
                              .reply_to = notes->node->control->loop,
                              .mail.deliver = on_written,
                              .lane = notes};
    workers_submit(notes->node->workers, &notes->job);
}

static void run_round(struct timer *timer) {
    struct flush_notes *notes = container_of(timer, struct flush_notes, timer);
    const struct node *n = notes->node;
    const struct broker *self = image_broker(n->image, n->id);
    int64_t began_ms = clock_mono_ms();

    /* Metadata from before this registration may still have a replica in the ISR that has lost records. */
    notes->wants_round = notes->is_writing;
    if (notes->is_writing || !self || self->epoch != n->broker_epoch || self->fenced) return;
    hashmap_free(&notes->old_notes);
    hashmap_init(&notes->old_notes, n->seed);
    free(notes->old_file);
    notes->old_file = NULL;

    struct strbuf all;
    struct uuid *id;
    bool is_complete = true;
    strbuf_init(&all, FILE_LIMIT);
    for (size_t at = 0; (id = hashmap_next_value(&notes->topics, &at));) {
        const struct topic *t = image_topic_by_id(n->image, id);
        if (t) {
            is_complete &= add_topic(n, t, &all);
            continue;
        }
        hashmap_del(&notes->topics, id, sizeof *id);
        at--; /* another entry may have moved into its place */
        free(id);
    }
    write_if_changed(notes, &all);

    int64_t now_ms = clock_mono_ms();
    notes->rests_until_ms = now_ms + (now_ms - began_ms) * PAUSE_FACTOR;
    if (!is_complete) retry_later(notes);
}

/* ---- changes ---- */

bool flush_notes_configure(struct flush_notes *notes, const struct uuid *topic, bool flushes) {
    if (flushes) track_topic(notes, topic);
    struct uuid *tracked = hashmap_get(&notes->topics, topic, sizeof *topic);
    if (!tracked) return true;

    run_round_soon(notes);
    if (flushes) return true;

    int err = withdraw_file(notes);
    if (err) {
        LOG_LIMITED(LOG_ERROR, "storage", "cannot remove %s, so flush.messages=1 stays in force: %s",
                    notes->path, oerr_text(err));
        return false;
    }
    hashmap_del(&notes->topics, topic, sizeof *topic);
    free(tracked);
    return true;
}

void flush_notes_restore(struct flush_notes *notes, const struct uuid *topic, struct log *log) {
    uint8_t key[AT_OFFSET];
    put_key(key, notes->node, topic, log);
    const uint8_t *note = hashmap_get(&notes->old_notes, key, sizeof key);
    if (note) log_set_flushed_since(log, get_i64(note + AT_OFFSET));
}

void flush_notes_apply(struct flush_notes *notes, const struct image_delta *delta) {
    bool is_due = image_broker(delta->before, notes->node->id) != image_broker(delta->after, notes->node->id);
    for (const struct topic_change *c = delta->topics; !is_due && c < delta->topics + delta->topics_n; c++)
        is_due = hashmap_get(&notes->topics, &(c->after ? c->after : c->before)->id, sizeof(struct uuid));
    if (is_due) run_round_soon(notes);
}

/* The metadata names the new directory before the log moves, so no change of it follows. */
void flush_notes_log_moved(struct flush_notes *notes) {
    if (notes->topics.count) run_round_soon(notes);
}

/* ---- life ---- */

struct flush_notes *flush_notes_create(struct node *n) {
    struct flush_notes *notes = xcalloc(1, sizeof *notes);
    notes->node = n;
    notes->dir = logdir_path(kraft_logdir(n->control->kraft));
    notes->timer.on_due = run_round;
    notes->path = xasprintf("%s/" NOTES_FILE, notes->dir);
    mutex_init(&notes->file_lock);
    hashmap_init(&notes->topics, n->seed);
    hashmap_init(&notes->old_notes, n->seed);
    read_file(notes);
    return notes;
}

void flush_notes_destroy(struct flush_notes *notes) {
    if (!notes) return;
    hashmap_free_with_values(&notes->topics);
    hashmap_free(&notes->old_notes);
    strbuf_free(&notes->bytes);
    mutex_destroy(&notes->file_lock);
    free(notes->old_file);
    free(notes->path);
    free(notes);
}
