/* Records of aborted transactions are left out as a consumer does it: the answer lists the transactions that
 * were aborted, each with its producer and first offset; from there to the producer's next abort marker its
 * batches do not count. */
#include "client/fetch/fetch.h"

#include "api/fetch.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/damage.h"
#include "client/admin/offsets.h"
#include "client/fetch/divergence.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

enum { BY_NAME = 12, MEMORY_MAX = 1 << 30, PLAIN_MAX = 256 << 20, TIMEOUT_MS = 2000, CHECK_ATTEMPTS = 3 };

typedef struct fetch_response_aborted_transaction aborted;

/* Does the batch belong to an aborted transaction? Called for each batch in order; first_offset -1: this
 * one's marker has been passed. */
static bool is_aborted(aborted *v, int32_t n, const uint8_t *batch) {
    if (batch_magic(batch) < 2 || !batch_is_transactional(batch)) return false;
    for (int32_t i = 0; i < n && v[i].first_offset <= batch_last_offset(batch); i++) {
        if (v[i].first_offset < 0 || v[i].producer_id != batch_producer_id(batch)) continue;
        if (batch_is_control(batch)) v[i].first_offset = -1;
        return true;
    }
    return false;
}

static bool read_batch(struct admin_fetch *f, struct codec *c, const uint8_t *batch, size_t n) {
    struct record_iter it;
    struct record r;
    int more = record_iter_start(&it, c, batch, n, PLAIN_MAX);
    int64_t last_offset = batch_last_offset(batch);
    while (more >= 0 && (more = record_iter_next(&it, &r)) == 1) {
        if (r.offset < f->from || r.offset >= f->to) continue;

        f->each(f->ctx, &r);
        if (f->position && r.offset == last_offset && r.offset < f->to)
            reader_position_note_record(f->position, &r);
    }
    record_iter_end(&it);
    return more >= 0;
}

static void note_damage(struct admin_fetch *f, int64_t offset) {
    f->unreadable = true;
    f->damaged_offset = offset;
}

static bool is_beyond(const uint8_t *batch, int64_t high_watermark) {
    return high_watermark > 0 && batch_base_offset(batch) >= high_watermark;
}

/* The CRC does not cover the base offset. One that is wrong shows if it lies before the end of the batch
 * before it, or jumps beyond what a consumer may read. */
static bool has_plausible_offset(const uint8_t *batch, int64_t least, int64_t high_watermark) {
    return batch_base_offset(batch) >= least && !is_beyond(batch, high_watermark);
}

/* Any field of a damaged batch may be wrong. A step that is too short only fetches the batch again, while one
 * that is too long would pass over intact records. So the smaller of its two counts is taken. */
static void step_over(struct admin_fetch *f, const uint8_t *batch, int64_t base) {
    int64_t count = 1;
    if (batch_magic(batch) >= 2) {
        int64_t span = (int64_t)batch_last_offset_delta(batch) + 1;
        count = span < batch_count(batch) ? span : batch_count(batch);
    }

    note_damage(f, base);
    if (base > f->next) f->next = base;
    int64_t left = count - (f->next - base);
    if (left < 1) left = 1;
    if (f->next <= INT64_MAX - left) f->next += left;
}

static void enter_batch(struct reader_position *position, const struct log_history *history,
                        const uint8_t *batch) {
    int32_t epoch = batch_magic(batch) >= 2 ? batch_leader_epoch(batch) : NO_LEADER_EPOCH;
    if (history->first_tag != NO_TAG) position->first_tag = history->first_tag;
    reader_position_enter(
        position, (struct epoch_start){batch_base_offset(batch), epoch, log_history_tag_of(history, epoch)});
}

void admin_fetch_read(struct admin_fetch *f, const struct fetch_response_partition_data *p) {
    struct codec *c = p->records.len > 0 ? codec_create() : NULL;
    int32_t aborted_n = p->aborted_transactions_n > 0 ? p->aborted_transactions_n : 0;
    sort_by(p->aborted_transactions, aborted_n, first_offset);
    f->next = f->from;
    f->unreadable = f->withheld = f->doubts_gap = false;
    if (f->watch) {
        int64_t end = p->last_stable_offset >= 0 ? p->last_stable_offset : p->high_watermark;
        tombstone_watch_touch(f->watch, f->from, p->log_start_offset, end, clock_wall_ms());
    }

    struct log_history history;
    log_history_parse(&history, p->history);

    for (int64_t at = 0, n; at < p->records.len && f->next < f->to && !f->unreadable; at += n) {
        const uint8_t *batch = p->records.p + at;
        n = batch_peek(batch, (size_t)(p->records.len - at));
        if (n < 0) note_damage(f, f->next);
        if (n <= 0 || n > p->records.len - at) break; /* or the answer ends within a batch */

        /* Apache Kafka notes the high watermark before it reads, so an answer may continue with batches that
         * were committed in between. The next answer has them too. */
        if (is_beyond(batch, p->high_watermark) && batch_base_offset(batch) <= f->next) break;

        bool is_placed = has_plausible_offset(batch, at ? f->next : 0, p->high_watermark);
        if (!is_placed || batch_check(batch, (size_t)n)) {
            step_over(f, batch, is_placed ? batch_base_offset(batch) : f->next);
            break;
        }

        f->doubts_gap = f->watch && tombstone_watch_doubts(f->watch, f->next, batch);
        if (f->doubts_gap) break;

        bool is_control = batch_magic(batch) >= 2 && batch_is_control(batch);
        if (f->position) enter_batch(f->position, &history, batch);
        if (f->each_batch) f->each_batch(f->ctx, batch);
        if (!is_aborted(p->aborted_transactions, aborted_n, batch) && !is_control &&
            !read_batch(f, c, batch, (size_t)n))
            note_damage(f, batch_base_offset(batch));
        if (batch_is_hole(batch) && !f->passes_holes && batch_base_offset(batch) < f->to)
            note_damage(f, batch_base_offset(batch));
        f->next = batch_last_offset(batch) + 1;
    }

    /* An epoch may have begun with the damaged batch, and the last one that is known would then seem cut. */
    if (f->position && f->unreadable && f->next > f->damaged_offset) f->position->epochs_n = 0;
    if (f->position && f->next > f->from)
        reader_position_move(f->position, f->next < f->to ? f->next : f->to);
    if (c) codec_destroy(c);
}

static int16_t check_position(struct admin *a, struct admin_fetch *f,
                              const struct fetch_response_partition_data *answer) {
    struct leader leader = leader_unknown(f->topic, f->topic_id, f->partition);
    leader.node = f->leader;
    leader.epoch = uuid_is_zero(&f->topic_id) ? NO_LEADER_EPOCH : f->leader_epoch;

    int16_t code = divergence_check(a, &leader, f->position, answer, &f->check);
    if (code) f->check.verdict = POSITION_SAME;
    return f->check.verdict == POSITION_SAME ? code : KERR_OFFSET_OUT_OF_RANGE;
}

static int16_t fetch_once(struct admin *a, struct admin_fetch *f, int wait_ms) {
    struct fetch_request_fetch_partition partition;
    struct fetch_request_fetch_topic topic;
    struct fetch_request request;
    struct fetch_response r;
    struct arena memory;
    fetch_request_init(&request);
    fetch_request_fetch_topic_init(&topic);
    fetch_request_fetch_partition_init(&partition);
    partition.partition = f->partition;
    partition.fetch_offset = f->from;
    if (f->position) divergence_aim(&partition, f->position);
    partition.partition_max_bytes = request.max_bytes = f->bytes;
    bool is_pinned = !uuid_is_zero(&f->topic_id);
    if (is_pinned) partition.current_leader_epoch = f->leader_epoch;
    topic.topic_id = f->topic_id;
    topic.topic = f->topic;
    topic.partitions = &partition;
    request.topics = &topic;
    topic.partitions_n = request.topics_n = 1;
    request.min_bytes = 1;
    request.max_wait_ms = wait_ms;
    request.isolation_level = !f->reads_uncommitted;
    f->next = f->from;
    arena_init(&memory, MEMORY_MAX);

    bool needs_leader = f->watch || f->from >= f->to || (f->position && !f->position->is_checked);
    int err = near_fetch(a, needs_leader ? NULL : f->near,
                         (struct client_call){.key = API_FETCH,
                                              .at_most = is_pinned ? 0 : BY_NAME,
                                              .target = CLIENT_NODE,
                                              .node = f->leader,
                                              .request = &request,
                                              .response = &r,
                                              .arena = &memory});
    const struct fetch_response_partition_data *p =
        !err && r.responses_n == 1 && r.responses[0].partitions_n == 1 ? &r.responses[0].partitions[0] : NULL;
    int16_t code = err            ? KERR_NETWORK_EXCEPTION
                   : r.error_code ? r.error_code
                   : p            ? p->error_code
                                  : KERR_UNKNOWN_SERVER_ERROR;
    f->throttled = !err && r.throttle_time_ms > 0;
    if (f->throttled && !r.error_code && !p) code = KERR_THROTTLING_QUOTA_EXCEEDED;
    if (f->position && p && !r.error_code) code = check_position(a, f, p);
    if (!code) {
        f->received = p->records.len > 0 ? p->records.len : 0;
        f->log_start = p->log_start_offset;
        f->last_stable = p->last_stable_offset;
        f->high_watermark = p->high_watermark;
        admin_fetch_read(f, p);
        /* The first batch of an answer is complete, however large it is (KIP-74), unless its length is
         * wrong. */
        if (f->received && f->next == f->from && f->from < f->to && !f->doubts_gap &&
            batch_peek(p->records.p, (size_t)f->received) > f->received)
            note_damage(f, f->from);
    }
    arena_free(&memory);
    return code;
}

/* A refused position is fetched again with the whole history, and once more if the log turns out to be the
 * same. */
static int16_t fetch_checked(struct admin *a, struct admin_fetch *f, int wait_ms) {
    ASSERT(!f->position || f->position->offset == f->from);
    f->check = (struct position_check){POSITION_SAME, f->from};

    for (int attempt = 0; attempt < CHECK_ATTEMPTS; attempt++) {
        int16_t code = fetch_once(a, f, wait_ms);
        if (code || !f->position || f->position->is_checked || f->received) return code;
    }
    return KERR_OFFSET_NOT_AVAILABLE;
}

/* Has the answer no records, although the partition has some there? */
static bool is_empty_too_early(const struct admin_fetch *f) {
    int64_t end = f->reads_uncommitted ? f->high_watermark : f->last_stable;
    return !f->received && !f->throttled && f->from < f->to && f->from < end;
}

/* 0, or a retriable error. A broker that knows no remote storage refuses the question, or takes it for one
 * about a time and names its first record. */
static int16_t ask_whether_remote(const struct admin *a, const struct admin_fetch *f, bool *is_remote) {
    struct admin brief = *a;
    struct offset_at local = {f->topic, f->partition, f->leader, OFFSET_EARLIEST_LOCAL};
    arena_init(&brief.arena, MEMORY_MAX);
    int failed = offsets_try(&brief, &local, 1);
    arena_free(&brief.arena);
    if (failed) return KERR_NETWORK_EXCEPTION;

    *is_remote = !local.error && f->from < local.offset;
    return local.error && client_retriable(local.error) ? local.error : 0;
}

/* An answer with neither records nor an error must not pass for the end of the log. It has three causes:
 *   - remote storage is slower than the fetch's wait, or its quota is used up;
 *   - ottla lets a consumer wait at a damaged batch;
 *   - on Apache Kafka's own disk, compaction has left no later batch. Only then the log does end there. */
int16_t admin_fetch(struct admin *a, struct admin_fetch *f) {
    int16_t code = fetch_checked(a, f, f->wait_ms);
    if (code || !is_empty_too_early(f)) return code;

    bool is_remote;
    if ((code = ask_whether_remote(a, f, &is_remote))) return code;
    if (!is_remote && !damage_is_withheld(a, f->leader)) return 0;

    code = fetch_checked(a, f, a->timeout_ms / 2 < TIMEOUT_MS ? a->timeout_ms / 2 : TIMEOUT_MS);
    if (code || !is_empty_too_early(f)) return code;
    if (is_remote) return KERR_REQUEST_TIMED_OUT;

    note_damage(f, f->from);
    f->withheld = true;
    return 0;
}
