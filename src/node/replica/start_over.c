/* A follower whose next offset the leader has only in remote storage (OFFSET_MOVED_TO_TIERED_STORAGE,
 * KIP-405). It does not copy those records. It throws its log away, and begins an empty one after a remote
 * segment:
 *
 *   FOLLOW_RESETS      the leader says where its log starts, and from where on to copy: its local start, or
 *                      the first offset that is not in the store
 *   FOLLOW_ASKS_EPOCH  it says which epoch has the offset before that. Only both together name a record:
 *                      after an unclean election the store has several segments with that offset.
 *   FOLLOW_LOADS       a thread of the remote reader gets the leader epochs and the producers from the
 *                      segment with that record, and replaces the log
 *
 * The segment may continue beyond that offset, because each leader rolls its own. Usually those records are
 * the leader's too, and need not be copied. After an unclean election they may not be: then the next fetch
 * finds the divergence, the log is cut, and the follower is sent to the same segment again. This time it
 * starts over before that segment, and takes the records up to the offset from the store.
 *
 * After any failure the follower fetches again, and so repeats these steps. Until it succeeds the leader does
 * not count its fetches, so it cannot join the ISR with a gap. Reference: TierStateMachine. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/fs/memory_file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/search.h"
#include "node/replica/fetching.h"
#include "node/replica/internal.h"
#include "node/replica/remote/cache.h"
#include "node/storage/log_lock.h"

enum { EARLIEST_LOCAL = -4, EARLIEST_PENDING_UPLOAD = -6, ERROR_MAX = 2048 };

/* The follow stays until its mail has arrived. The task reads only what never changes in it. */
struct start_over {
    struct remote_task task;
    struct follow *follow;
    int32_t leader;
    int64_t log_start;
    int64_t offset; /* the leader has the records from here on */
    int32_t epoch;  /* the epoch of the record before `offset`; -1: the leader does not know it */
    struct remote_found segment; /* has that record */
    bool stops_at_offset;        /* the segment's later records are not the leader's */
};

/* ---- a thread of the remote reader ---- */

static int refuse(struct strbuf *error, int err, const char *why) {
    strbuf_reset(error);
    strbuf_adds(error, why);
    return err;
}

static int32_t epoch_at(const struct lineage *lineage, int64_t offset) {
    int begun = lower_bound(i, lineage->n, lineage->at[i].offset <= offset);
    return begun ? lineage->at[begun - 1].epoch : -1;
}

/* What a log needs that begins after a segment. */
struct beginning {
    struct lineage lineage;
    struct file *producers; /* their snapshot; NULL: there are none */
};

static void beginning_free(struct beginning *b) {
    vec_free(&b->lineage);
    file_unref(b->producers);
    b->producers = NULL;
}

static int begin_after(const struct start_over *job, const struct remote_found *segment, struct beginning *b,
                       struct strbuf *error) {
    const struct follow *f = job->follow;
    beginning_free(b);
    b->lineage.start = job->log_start;
    return load_beginning(f->replica->all->remote->store, segment, f->epoch, &b->lineage, &b->producers,
                          error);
}

/* Goes back from the segment, whose beginning is loaded, until one ends at or before the job's offset. Then
 * *segment is the one after that, which has the rest up to the offset. */
static int go_back(const struct start_over *job, struct remote_found *segment, struct beginning *b,
                   struct strbuf *error) {
    const struct follow *f = job->follow;

    while (segment->start_offset > job->log_start) {
        struct remote_found before;
        int64_t last = segment->start_offset - 1;
        int err = remote_segments_find_in_epoch(f->replica->all->remote->segments, &f->key.topic,
                                                f->key.partition, epoch_at(&b->lineage, last), last, &before);
        if (err) return refuse(error, err, "__remote_log_metadata has no segment before it");

        err = begin_after(job, &before, b, error);
        if (err || before.end_offset < job->offset) return err;
        *segment = before;
    }

    beginning_free(b);
    b->lineage.start = b->lineage.local_start = b->lineage.end = segment->start_offset;
    return 0;
}

/* OE_NOT_LEADER: the replica has another role by now, or the records. */
static int replace_log(const struct start_over *job, const struct beginning *b, struct strbuf *error) {
    struct replica *p = job->follow->replica;
    const uint8_t *snapshot = b->producers ? memory_file_bytes(b->producers) : NULL;
    size_t len = b->producers ? (size_t)file_size(b->producers) : 0;
    int err = OE_NOT_LEADER;

    /* The new log reaches the leader's records without a gap. If the segment's later records are not the
     * leader's, the log counts none of them as its own. */
    ASSERT(job->stops_at_offset || b->lineage.local_start >= job->offset);
    ASSERT(!job->stops_at_offset || b->lineage.local_start <= job->offset);

    log_lock(p->log);
    log_await_flush(p->log); /* */
    if (follow_is_current(job->follow) && log_end_offset(p->log) < job->offset)
        err = log_start_over(p->log, &b->lineage, snapshot, len, clock_wall_ms());
    if (!err) {
        LOG_INFO("replica",
                 "%s: starts over at offset %lld: broker %d has the records before it in remote storage",
                 log_name(p->log), (long long)b->lineage.local_start, job->leader);
        replica_wake(p);
    }
    log_unlock(p->log);

    if (err == OE_CORRUPT) return refuse(error, err, "its snapshot of the producers is damaged");
    return err ? refuse(error, err, oerr_text(err)) : 0;
}

/* Appends the chunk's batches from *next up to the job's offset, and moves *next. */
static int append_chunk(const struct start_over *job, const struct chunk *chunk, int64_t *next,
                        struct strbuf *error) {
    struct log *log = job->follow->replica->log;
    uint32_t from = chunk_find(chunk, *next), to = chunk_find(chunk, job->offset);
    if (to == chunk->good && !chunk->whole) return refuse(error, OE_CORRUPT, "its records are damaged");
    if (from >= to) return 0;

    struct log_append_result result;
    struct log_append_args args = {.bytes = (uint8_t *)(uintptr_t)(chunk->bytes + from),
                                   .len = to - from,
                                   .leader_epoch = job->follow->epoch,
                                   .origin = APPEND_REPLICATION,
                                   .now_ms = clock_wall_ms()};
    int err = OE_NOT_LEADER;
    log_lock(log);
    if (follow_is_current(job->follow) && log_end_offset(log) == *next) {
        log_exclude_readers(log);
        err = log_append_follower(log, &args, &result);
        int write_err = log_write_queue(log, args.now_ms);
        if (write_err) err = write_err;
        *next = log_end_offset(log);
    }
    log_unlock(log);
    return err ? refuse(error, err, oerr_text(err)) : 0;
}

/* Copies the segment's records from `next` up to the job's offset into the log. */
static int append_segment(const struct start_over *job, struct remote_found *segment, int64_t next,
                          struct strbuf *error) {
    struct object_store *store = job->follow->replica->all->remote->store;
    struct segment_bounds bounds = {segment->start_offset, segment->end_offset + 1, (uint32_t)segment->size,
                                    job->follow->epoch};
    struct item layout = {
        .order = {.kind = ITEM_LAYOUT, .scanned = true}, .segment = bounds, .name = segment->key};

    int err = load_item(store, &layout, error);
    for (int i = 0; !err && i < layout.layout.chunks.n && next < job->offset; i++) {
        struct item chunk = {.order = order_of_chunk(&layout, i), .segment = bounds, .name = segment->key};
        err = load_item(store, &chunk, error);
        if (!err) err = append_chunk(job, &chunk.chunk, &next, error);
        item_free_contents(&chunk);
    }
    item_free_contents(&layout);
    return err;
}

static int build_log(const struct start_over *job, struct strbuf *error) {
    const struct follow *f = job->follow;
    struct beginning b = {.lineage = {.topic_id = f->key.topic, .partition = f->key.partition}};
    struct remote_found segment = job->segment;

    int err = begin_after(job, &segment, &b, error);
    if (!err && job->epoch >= 0 && epoch_at(&b.lineage, job->offset - 1) != job->epoch)
        err = refuse(error, OE_CORRUPT, "its leader epochs are not the leader's");
    if (!err && job->stops_at_offset) err = go_back(job, &segment, &b, error);

    /* A node that heard only afterwards that tiering was off for a while would let the log start here. */
    const struct metadata_wait *metadata = &f->replica->all->remote->metadata;
    if (!err) err = metadata->wait(metadata->arg, error);
    if (!err) err = replace_log(job, &b, error);
    if (!err && job->stops_at_offset) err = append_segment(job, &segment, b.lineage.local_start, error);

    beginning_free(&b);
    return err == OE_NOT_LEADER ? 0 : err;
}

static void run_start_over(struct remote_task *task) {
    struct start_over *job = container_of(task, struct start_over, task);
    struct follow *f = job->follow;
    struct strbuf error;
    strbuf_init(&error, ERROR_MAX);

    f->start_over_failed = build_log(job, &error) != 0;
    if (f->start_over_failed) {
        atomic_fetch_add(&f->replica->topic->remote[REMOTE_START_OVER_ERRORS], 1);
        LOG_LIMITED(LOG_WARN, "replica", "%s: cannot start over after remote segment %s: %s",
                    log_name(f->replica->log), job->segment.key, strbuf_str(&error));
    }

    strbuf_free(&error);
    free(job);
    loop_post(f->fetcher->loop, &f->mail);
}

/* ---- the fetcher's thread ---- */

static void on_started_over(struct mail *m) {
    struct follow *f = container_of(m, struct follow, mail);
    if (f->dropped) {
        replica_unref(f->replica);
        free(f);
        return;
    }

    struct leader_connection *l = f->connection;
    f->mail.deliver = NULL;
    if (!f->start_over_failed) f->started_after = f->loads;
    if (f->start_over_failed)
        follow_back_off(f);
    else
        follow_begin(f);
    leader_connection_send(l);
}

static void give_up(struct follow *f, const char *why) {
    atomic_fetch_add(&f->replica->topic->remote[REMOTE_START_OVER_ERRORS], 1);
    LOG_LIMITED(LOG_WARN, "replica",
                "%s: waits to start over at offset %lld, after the remote records of broker %d: %s",
                log_name(f->replica->log), (long long)f->leader_end, f->connection->leader, why);
    follow_back_off(f);
}

/* The segment with the record before leader_end. If the leader does not know that record's epoch, this is the
 * one from which the leader itself reads: that of the latest epoch that can precede its own. */
static int find_segment_before(const struct follow *f, int32_t epoch, struct remote_found *segment) {
    struct remote_segments *all = f->replica->all->remote->segments;
    int64_t offset = f->leader_end - 1;
    if (epoch >= 0)
        return remote_segments_find_in_epoch(all, &f->key.topic, f->key.partition, epoch, offset, segment);

    struct remote_epoch known = {f->leader_end, f->leader_end_epoch};
    struct lineage leaders = {
        .at = &known, .n = 1, .topic_id = f->key.topic, .partition = f->key.partition, .end = INT64_MAX};
    return remote_segments_find(all, &leaders, offset, segment);
}

/* epoch: of the record before leader_end, or -1. */
static void begin_load(struct follow *f, int32_t epoch) {
    struct remote_reader *reader = f->replica->all->remote;
    atomic_fetch_add(&f->replica->topic->remote[REMOTE_START_OVERS], 1);
    if (!reader) {
        give_up(f, "set remote.log.storage.system.enable=true on this broker too");
        return;
    }

    struct start_over *job = xmalloc(sizeof *job);
    *job = (struct start_over){.task.run = run_start_over,
                               .follow = f,
                               .leader = f->connection->leader,
                               .log_start = f->leader_start,
                               .offset = f->leader_end,
                               .epoch = epoch};
    int err = find_segment_before(f, epoch, &job->segment);
    if (err) {
        free(job);
        give_up(f, err == OE_AGAIN ? "__remote_log_metadata is not loaded yet"
                                   : "__remote_log_metadata has no segment with the offset before");
        return;
    }

    job->stops_at_offset =
        job->segment.end_offset >= job->offset && uuid_equal(&job->segment.id, &f->started_after);
    f->loads = job->segment.id;
    follow_set(f, FOLLOW_LOADS);
    f->mail.deliver = on_started_over;
    if (cache_submit(reader, &job->task)) return;
    free(job);
    f->mail.deliver = NULL;
    follow_set(f, FOLLOW_FAILED); /* the node stops */
}

int64_t start_over_question(const struct follow *f) {
    const struct remote_reader *reader = f->replica->all->remote;
    bool is_empty = f->offset == f->log_start;
    return is_empty && reader && reader->starts_after_last_copied ? EARLIEST_PENDING_UPLOAD : EARLIEST_LOCAL;
}

void start_over_take_offsets(struct follow *f) {
    /* Retention or a change of the topic may have ended the remote part since the fetch. */
    if (f->leader_end <= f->leader_start || f->leader_end <= f->offset || f->leader_end_epoch < 0)
        follow_back_off(f);
    else if (f->leader_end_epoch == 0)
        begin_load(f, 0);
    else
        follow_set(f, FOLLOW_ASKS_EPOCH);
}

void start_over_take_epoch(struct follow *f, int32_t earlier_epoch, int64_t its_end) {
    /* A leader that has rebuilt its epochs from its disk knows none before that. Whichever it is asked for,
     * it says that this one ends at its first record. */
    bool may_not_know = f->leader_start_epoch < 0 && earlier_epoch == f->leader_end_epoch - 1;

    if (its_end < f->leader_end)
        begin_load(f, f->leader_end_epoch);
    else
        begin_load(f, may_not_know ? -1 : earlier_epoch);
}
