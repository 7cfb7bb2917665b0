/* A failover ends each partition at a moment of its own. So the state may count records as sent that the
 * target or the letters' topic lacks, or has aborted. This lets them wait again:
 *
 *   1. Collect the receipts (receipt.h) that were written before the state was copied.
 *   2. For each partition, go back through them to the first whose batch is there and committed. A copy is a
 *      prefix, so it has all earlier ones too.
 *   3. Write the records of the later ones into the state again. Their keys follow from their old offsets,
 *      and nothing is sent meanwhile, so a crash only repeats these steps.
 *
 * The target may also be ahead of the state. Those records come twice, and are only counted: they have no
 * mark that would tell them from equal records that still wait. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "client/admin/sort.h"
#include "client/fetch/replay.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"
#include "services/connect/connectors/scheduler/receipt.h"
#include "services/connect/connectors/scheduler/scheduler.h"
#include "services/connect/store/cluster.h"

enum { FETCH_BYTES = 1 << 20, COUNTED_OFFSETS = 100000 /* of each partition, in the search for repeats */ };

/* A receipt without its sources. */
struct claim {
    int32_t partition;
    int64_t state_offset, offset, time_ms, producer_id;
};

struct offsets {
    VEC_OF(int64_t);
};

struct recovery {
    struct scheduler *scheduler;
    struct admin_fetch fetch;
    uint8_t batch[BATCH_HEADER]; /* the header of the batch that is being read */
    bool is_committed;           /* a claim's batch has shown a record */

    /* what the state topic has */
    VEC(struct claim) claims[SCHEDULER_TOPICS];
    struct uuid topic_ids[SCHEDULER_TOPICS]; /* that the claims are about */
    int64_t producer_id, last_ms;            /* of the last round before the copy; last_ms 0: none */
    int64_t next_offset, compacted_offset;   /* records may be gone from the second on; INT64_MAX: none is */
    bool is_original;                        /* its last receipt shows that it is no copy */

    /* what follows from it */
    struct offsets missing,
        sources; /* in the state topic: the receipts of what is missing, and their records */
    int next;    /* in the one of those two that is being read */
    struct scheduler_round round;
    int64_t receipts_read, restored, repeated;
    bool may_lack_more, may_repeat_more;
};

/* ---- reading ---- */

static void keep_header(void *ctx, const uint8_t *batch) {
    struct recovery *recovery = ctx;
    memset(recovery->batch, 0, BATCH_HEADER);
    if (batch_magic(batch) >= 2) memcpy(recovery->batch, batch, BATCH_HEADER);
}

/* The callbacks get the recovery, and may lower its `fetch.to`. */
static int read_range(struct recovery *recovery, enum scheduler_topic topic, const struct leader *leader,
                      struct admin_fetch range) {
    struct scheduler *scheduler = recovery->scheduler;
    struct admin_fetch *fetch = &recovery->fetch;
    *fetch = range;
    fetch->bytes = FETCH_BYTES;
    fetch->ctx = recovery;
    fetch->passes_holes = true;
    if (!fetch->each_batch) fetch->each_batch = keep_header;
    replay_aim(fetch, leader);

    for (; fetch->from < fetch->to; fetch->from = fetch->next) {
        if (!scheduler->direct->sleep(scheduler->direct, 0)) return OE_CLOSED;

        int16_t code = replay_fetch(scheduler->admin, fetch);
        if (!code && fetch->unreadable) code = KERR_KAFKA_STORAGE_ERROR;
        if (!code && fetch->last_stable <= fetch->from) code = KERR_OFFSET_NOT_AVAILABLE;
        if (code) return scheduler_fail(scheduler, code, "check the copy of", topic);
        if (fetch->next == fetch->from) break; /* compaction has left no later batch */
    }
    return 0;
}

static int read_state(struct recovery *recovery, struct admin_fetch range) {
    return read_range(recovery, SCHEDULER_STATE, &recovery->scheduler->leaders[SCHEDULER_STATE], range);
}

static int ask_offset(struct scheduler *scheduler, enum scheduler_topic topic, struct leader *leader,
                      int64_t time, int64_t *out) {
    struct offset_at query = {.timestamp = time};
    int16_t code = leaders_ask_offsets(
        &(struct leaders){scheduler->admin, leader, 1, .retry_ms = CONNECT_CALL_MS}, &query, false);
    *out = query.offset;
    return code ? scheduler_fail(scheduler, code, "check the copy of", topic) : 0;
}

/* ---- 1. the receipts ---- */

static void note_state_batch(void *ctx, const uint8_t *batch) {
    struct recovery *recovery = ctx;
    keep_header(recovery, batch);

    int64_t end = batch_last_offset(batch) + 1;
    if (batch_count(recovery->batch) < end - recovery->next_offset && recovery->compacted_offset == INT64_MAX)
        recovery->compacted_offset = recovery->next_offset;
    recovery->next_offset = end;
}

static void note_state_record(void *ctx, const struct record *record) {
    struct recovery *recovery = ctx;
    struct scheduler_receipt receipt;
    enum scheduler_topic settled;
    if (scheduler_receipts_are_settled_by(record, &settled)) {
        recovery->claims[settled].n = 0;
        recovery->is_original = false; /* another cluster may have written this, before a fail-back */
    }

    bool is_receipt = scheduler_receipt_read(record, &receipt);
    if (record->value_len < 0 || scheduler_state_is_position(record)) {
        recovery->producer_id = batch_producer_id(recovery->batch);
        recovery->last_ms = is_receipt ? receipt.time_ms : record->timestamp;
    }
    if (!is_receipt) return;

    const struct leader *state = &recovery->scheduler->leaders[SCHEDULER_STATE];
    recovery->is_original = uuid_equal(&receipt.state_id, &state->topic_id) &&
                            era_of(batch_leader_epoch(recovery->batch)) == era_of(state->epoch);
    if (recovery->is_original) return;

    /* Receipts for a former target, or for one that was deleted, say nothing about this one. */
    if (!uuid_equal(&receipt.topic_id, &recovery->topic_ids[receipt.topic]))
        recovery->claims[receipt.topic].n = 0;
    recovery->topic_ids[receipt.topic] = receipt.topic_id;
    vec_push(&recovery->claims[receipt.topic],
             (struct claim){receipt.partition, record->offset, receipt.offset, receipt.time_ms,
                            recovery->producer_id});
}

/* ---- 2. the partitions ---- */

/* One partition of the target or of the letters' topic. Both offsets are 0 if the copy lacks it. */
struct copy {
    enum scheduler_topic topic;
    struct leader leader;
    int64_t start, end;
};

static void end_with_batch(void *ctx, const uint8_t *batch) {
    struct recovery *recovery = ctx;
    keep_header(recovery, batch);
    recovery->fetch.to = batch_last_offset(batch) + 1;
}

static void note_committed(void *ctx, const struct record *record) {
    ((struct recovery *)ctx)->is_committed = true;
}

/* What retention or compaction has removed counts as sent. Other producers may have filled the offsets of
 * what is missing, even with the same producer id. */
static int check_claim(struct recovery *recovery, const struct copy *copy, const struct claim *claim,
                       bool *is_sent) {
    *is_sent = claim->offset < copy->end;
    if (!*is_sent || claim->offset < copy->start) return 0;

    recovery->is_committed = false;
    int err = read_range(recovery, copy->topic, &copy->leader,
                         (struct admin_fetch){.from = claim->offset,
                                              .to = claim->offset + 1,
                                              .each = note_committed,
                                              .each_batch = end_with_batch});
    const uint8_t *batch = recovery->batch;
    if (err || !recovery->fetch.received || batch_base_offset(batch) > claim->offset) return err;

    bool has_its_time =
        batch_attrs(batch) & BATCH_LOG_APPEND_TIME || batch_max_timestamp_v2(batch) == claim->time_ms;
    *is_sent = batch_is_transactional(batch) && batch_producer_id(batch) == claim->producer_id &&
               has_its_time && (recovery->is_committed || !batch_count(batch));
    return 0;
}

/* claims: those of this partition, oldest first. */
static int find_missing(struct recovery *recovery, const struct copy *copy, const struct claim *claims,
                        int n) {
    for (int i = n - 1; i >= 0; i--) {
        bool is_sent;
        int err = check_claim(recovery, copy, &claims[i], &is_sent);
        if (err || is_sent) return err;
        vec_push(&recovery->missing, claims[i].state_offset);
    }

    recovery->may_lack_more |= claims->offset > 0 && recovery->compacted_offset < claims->state_offset;
    return 0;
}

static void note_repeat(void *ctx, const struct record *record) {
    struct recovery *recovery = ctx;
    recovery->repeated += batch_is_transactional(recovery->batch) &&
                          batch_producer_id(recovery->batch) == recovery->producer_id &&
                          record->timestamp > recovery->last_ms;
}

/* Counts what the former task has delivered after the state's last round. Nothing depends on the number, so
 * an error only makes it uncertain. */
static void count_repeats(struct recovery *recovery, struct copy *copy) {
    struct admin_fetch range = {.to = copy->end, .each = note_repeat};
    if (recovery->last_ms <= 0 || recovery->last_ms == INT64_MAX) return;

    int err = ask_offset(recovery->scheduler, copy->topic, &copy->leader, recovery->last_ms + 1, &range.from);
    if (!err && range.from < 0) return;

    if (range.to - range.from > COUNTED_OFFSETS) range.to = range.from + COUNTED_OFFSETS;
    if (!err) err = read_range(recovery, copy->topic, &copy->leader, range);
    recovery->may_repeat_more |= err || range.to < copy->end;
}

static int find_copy(struct scheduler *scheduler, const struct metadata_response *metadata, int32_t partition,
                     struct copy *copy) {
    const typeof(*metadata->topics) *topic = metadata->topics;
    for (int32_t i = 0; i < topic->partitions_n; i++) {
        if (topic->partitions[i].partition_index != partition) continue;

        copy->leader = leader_described(topic->name, topic, &topic->partitions[i]);
        int err = ask_offset(scheduler, copy->topic, &copy->leader, OFFSET_EARLIEST, &copy->start);
        return err ? err : ask_offset(scheduler, copy->topic, &copy->leader, OFFSET_LATEST, &copy->end);
    }
    return 0;
}

static int check_topic(struct recovery *recovery, enum scheduler_topic topic) {
    struct claim *claims = recovery->claims[topic].at;
    int n = recovery->claims[topic].n;
    if (!n && topic == SCHEDULER_LETTERS) return 0;

    struct metadata_response metadata;
    int err = scheduler_topics_describe(recovery->scheduler, topic, &metadata);
    sort_by_two(claims, n, partition, state_offset);
    for (int first = 0, end = 0; !err && first < n; first = end) {
        while (end < n && claims[end].partition == claims[first].partition) end++;

        struct copy copy = {topic};
        err = find_copy(recovery->scheduler, &metadata, claims[first].partition, &copy);
        if (!err) err = find_missing(recovery, &copy, &claims[first], end - first);
    }

    for (int32_t i = 0; !err && topic == SCHEDULER_TARGET && i < metadata.topics->partitions_n; i++) {
        struct copy copy = {topic};
        err = find_copy(recovery->scheduler, &metadata, i, &copy);
        if (!err) count_repeats(recovery, &copy);
    }
    return err;
}

/* ---- 3. the records ---- */

/* Moves `next` up to the offset in a sorted list, and returns whether the list has it. */
static bool advance_to(struct recovery *recovery, const struct offsets *list, int64_t offset) {
    while (recovery->next < list->n && list->at[recovery->next] < offset) recovery->next++;
    return recovery->next < list->n && list->at[recovery->next] == offset;
}

static void note_sources(void *ctx, const struct record *record) {
    struct recovery *recovery = ctx;
    struct scheduler_receipt receipt;
    if (!advance_to(recovery, &recovery->missing, record->offset) ||
        !scheduler_receipt_read(record, &receipt))
        return;

    recovery->receipts_read++;
    for (size_t at = 0; at < (size_t)receipt.sources.len; at += sizeof(int64_t))
        vec_push(&recovery->sources, get_i64(receipt.sources.p + at));
}

static void restore_if_missing(void *ctx, const struct record *record) {
    struct recovery *recovery = ctx;
    struct scheduler_round *round = &recovery->round;
    if (!advance_to(recovery, &recovery->sources, record->offset)) return;

    recovery->restored += scheduler_round_restore(round, record);
    if (round->changes.n == SCHEDULER_ROUND_RECORDS ||
        (int64_t)round->arena.used > recovery->scheduler->task->batch_bytes)
        recovery->fetch.to = record->offset + 1;
}

/* start: of the state topic. */
static int restore_missing(struct recovery *recovery, int64_t start) {
    struct scheduler *scheduler = recovery->scheduler;
    int64_t end = scheduler->state_end;
    sort_values(recovery->missing.at, recovery->missing.n);
    int err = read_state(
        recovery, (struct admin_fetch){.from = recovery->missing.at[0], .to = end, .each = note_sources});
    sort_values(recovery->sources.at, recovery->sources.n);

    recovery->next = 0;
    for (int64_t from = start; !err && from < end; from = recovery->fetch.to) {
        scheduler_round_init(&recovery->round, &scheduler->state, &scheduler->settings, scheduler->limits,
                             clock_wall_ms());
        err = read_state(recovery, (struct admin_fetch){.from = from, .to = end, .each = restore_if_missing});
        if (!err) err = scheduler_transaction_commit(scheduler, &recovery->round, NULL);
        scheduler_round_free(&recovery->round);
        if (!err) err = scheduler_state_log_catch_up(scheduler);
    }

    recovery->may_lack_more |= recovery->receipts_read < recovery->missing.n;
    return err;
}

static void report_outcome(const struct recovery *recovery) {
    const struct scheduler *scheduler = recovery->scheduler;
    struct connect_task *task = scheduler->task;
    const char *const *names = scheduler->settings.topics;
    int64_t lost = recovery->sources.n - recovery->restored;

    if (recovery->restored)
        task->warn(task,
                   "The copy lacks some of the last deliveries or dead letters (%" PRId64
                   "), so they are sent again.",
                   recovery->restored);

    if (recovery->repeated)
        task->warn(task,
                   "The topic %s was copied further than %s, so its last deliveries (%" PRId64
                   "%s) may come twice.",
                   names[SCHEDULER_TARGET], names[SCHEDULER_STATE], recovery->repeated,
                   recovery->may_repeat_more ? " or more" : "");
    else if (recovery->may_repeat_more)
        task->warn(task,
                   "Cannot check whether the topic %s was copied further than %s. If so, its last deliveries "
                   "come twice.",
                   names[SCHEDULER_TARGET], names[SCHEDULER_STATE]);

    if (lost) scheduler->direct->count(scheduler->direct, 0, 0, lost);
    if (lost || recovery->may_lack_more)
        task->warn(task,
                   "The copy %s deliveries or dead letters that compaction has removed from %s. Compare %s "
                   "with %s, and produce what is missing again.",
                   lost ? "lacks" : "may lack", names[SCHEDULER_STATE], names[SCHEDULER_TARGET],
                   names[SCHEDULER_INPUT]);
}

int scheduler_recovery_run(struct scheduler *scheduler) {
    struct recovery recovery = {scheduler, .compacted_offset = INT64_MAX};
    struct admin_fetch all = {
        .to = scheduler->state_end, .each = note_state_record, .each_batch = note_state_batch};

    int err = scheduler_topics_ask_offset(scheduler, SCHEDULER_STATE, OFFSET_EARLIEST, &all.from);
    if (!err) err = read_state(&recovery, all);
    if (!err && !recovery.is_original) err = check_topic(&recovery, SCHEDULER_TARGET);
    if (!err && !recovery.is_original) err = check_topic(&recovery, SCHEDULER_LETTERS);
    if (!err && recovery.missing.n) err = restore_missing(&recovery, all.from);
    if (!err) report_outcome(&recovery);

    for (int i = 0; i < SCHEDULER_TOPICS; i++) vec_free(&recovery.claims[i]);
    vec_free(&recovery.missing);
    vec_free(&recovery.sources);
    return err;
}

/* ---- before a copy is made ---- */

int scheduler_recovery_settle_replaced(struct scheduler *scheduler) {
    struct scheduler_round round;
    struct uuid unsettled[SCHEDULER_TOPICS] = {0};
    scheduler_round_init(&round, &scheduler->state, &scheduler->settings, scheduler->limits, clock_wall_ms());

    for (enum scheduler_topic topic = SCHEDULER_LETTERS; topic <= SCHEDULER_TARGET; topic++) {
        const struct uuid *id = &scheduler->sent_to[topic];
        if (!uuid_is_zero(id) && scheduler_topics_is_replaced(scheduler, topic, id))
            scheduler_receipts_settle(&round, topic);
        else
            unsettled[topic] = *id;
    }

    int err = scheduler_transaction_commit(scheduler, &round, NULL);
    if (!err) memcpy(scheduler->sent_to, unsettled, sizeof unsettled);
    scheduler_round_free(&round);
    return err;
}
