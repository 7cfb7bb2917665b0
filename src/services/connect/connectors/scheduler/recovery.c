/* A failover ends each partition at a moment of its own. So the state may count records as sent that the
 * target or the letters' topic lacks, or has aborted. This lets them wait again:
 *
 *   1. Collect the receipts (receipt.h) that were written before the state was copied.
 *   2. For each partition, go back through them to the first whose batch is there and committed. A copy is a
 *      prefix, so it has all earlier ones too.
 *   3. Write the records of the later ones into the state again. Their keys follow from their old offsets,
 *      and nothing is sent meanwhile, so a crash only repeats these steps.
 *
 * Those two topics may also be ahead of the state. So each partition is read from behind the last round that
 * it is known to have, or else from where the state has last noted its end. The ids of this scheduler's
 * records there go into the state as done. Such a record is then removed in place of being sent, whether it
 * waits already or has yet to be taken in again. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/sort.h"
#include "client/fetch/replay.h"
#include "kafka/config/text.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"
#include "services/connect/connectors/scheduler/receipt.h"
#include "services/connect/connectors/scheduler/scheduler.h"
#include "services/connect/store/cluster.h"

enum { FETCH_BYTES = 1 << 20, NOTE_ENDS_MS = 3600 * 1000, ASK_ENDS_MS = 2000 };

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
    int64_t next_offset, compacted_offset;   /* records may be gone from the second on; INT64_MAX: none is */
    bool is_original;                        /* its last receipt shows that it is no copy */

    /* what follows from it */
    struct offsets missing,
        sources; /* in the state topic: the receipts of what is missing, and their records */
    int next;    /* in the one of those two that is being read */
    struct scheduler_round round;
    int64_t sending_id;            /* the producer of a receipt's round, until its marker has been read */
    enum scheduler_topic searched; /* for records that are done */
    int64_t receipts_read, restored, done[SCHEDULER_TOPICS];
    bool may_lack_more;
    bool is_replaced[SCHEDULER_TOPICS]; /* it lacks records because it is a new topic, and no copy */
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
                      int64_t time, bool committed, int64_t *out) {
    struct offset_at query = {.timestamp = time};
    int16_t code = leaders_ask_offsets(
        &(struct leaders){scheduler->admin, leader, 1, .retry_ms = CONNECT_CALL_MS}, &query, committed);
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

    if (!scheduler_receipt_read(record, &receipt)) return;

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
                            batch_producer_id(recovery->batch)});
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

/* claims: those of this partition, oldest first. *sent: the last one that it has; NULL: none. */
static int find_missing(struct recovery *recovery, const struct copy *copy, const struct claim *claims, int n,
                        const struct claim **sent) {
    for (int i = n - 1; i >= 0; i--) {
        bool is_sent;
        int err = check_claim(recovery, copy, &claims[i], &is_sent);
        if (!err && is_sent) *sent = &claims[i];
        if (err || is_sent) return err;
        vec_push(&recovery->missing, claims[i].state_offset);
    }

    recovery->may_lack_more |= claims->offset > 0 && recovery->compacted_offset < claims->state_offset;
    return 0;
}

static void end_round_if_full(struct recovery *recovery, const struct record *last) {
    const struct scheduler_round *round = &recovery->round;
    if (round->changes.n == SCHEDULER_ROUND_RECORDS ||
        (int64_t)round->arena.used > recovery->scheduler->task->batch_bytes)
        recovery->fetch.to = last->offset + 1;
}

/* Commits what the callbacks add to the recovery's round, in as many rounds as it takes. */
static int read_in_rounds(struct recovery *recovery, enum scheduler_topic topic, const struct leader *leader,
                          struct admin_fetch range) {
    struct scheduler *scheduler = recovery->scheduler;
    int err = 0;
    for (; !err && range.from < range.to; range.from = recovery->fetch.to) {
        scheduler_round_init(&recovery->round, &scheduler->state, &scheduler->settings, scheduler->limits,
                             clock_wall_ms());
        err = read_range(recovery, topic, leader, range);
        if (!err) err = scheduler_transaction_commit(scheduler, &recovery->round, NULL);
        scheduler_round_free(&recovery->round);
        if (!err && scheduler->owes_marker) err = scheduler_state_log_catch_up(scheduler);
    }
    return err;
}

static void note_end_of_sent(void *ctx, const uint8_t *batch) {
    struct recovery *recovery = ctx;
    keep_header(recovery, batch);
    if (batch_is_control(recovery->batch) && batch_producer_id(batch) == recovery->sending_id)
        recovery->sending_id = NO_PRODUCER_ID;
}

static void note_done(void *ctx, const struct record *record) {
    struct recovery *recovery = ctx;
    if (!batch_is_transactional(recovery->batch) ||
        batch_producer_id(recovery->batch) == recovery->sending_id)
        return;

    recovery->done[recovery->searched] +=
        scheduler_round_note_done(&recovery->round, record, recovery->searched);
    end_round_if_full(recovery, record);
}

static int find_done(struct recovery *recovery, struct copy *copy, const struct claim *sent) {
    struct kbytes ends = recovery->scheduler->state.ends[copy->topic];
    if (!sent && ends.len <= 0) return 0; /* an earlier version's state; its records have no ids */

    size_t at = (size_t)copy->leader.partition * sizeof(int64_t);
    int64_t from = at + sizeof(int64_t) <= (size_t)ends.len ? get_i64(ends.p + at) : 0;
    if (from < copy->start) from = copy->start;
    bool begins_with_sent = sent && sent->offset >= from;
    recovery->searched = copy->topic;
    recovery->sending_id = begins_with_sent ? sent->producer_id : NO_PRODUCER_ID;

    /* A transaction that is still open has begun since the copy was made. */
    struct admin_fetch range = {
        .from = begins_with_sent ? sent->offset : from, .each = note_done, .each_batch = note_end_of_sent};
    int err = ask_offset(recovery->scheduler, copy->topic, &copy->leader, OFFSET_LATEST, true, &range.to);
    return err ? err : read_in_rounds(recovery, copy->topic, &copy->leader, range);
}

static int find_copy(struct scheduler *scheduler, const struct metadata_response *metadata, int32_t partition,
                     struct copy *copy) {
    const typeof(*metadata->topics) *topic = metadata->topics;
    for (int32_t i = 0; i < topic->partitions_n; i++) {
        if (topic->partitions[i].partition_index != partition) continue;

        copy->leader = leader_described(topic->name, topic, &topic->partitions[i]);
        int err = ask_offset(scheduler, copy->topic, &copy->leader, OFFSET_EARLIEST, false, &copy->start);
        return err ? err
                   : ask_offset(scheduler, copy->topic, &copy->leader, OFFSET_LATEST, false, &copy->end);
    }
    return 0;
}

/* A copy has another id too, but a failover or a restore has begun a later era in it. */
static bool is_new_topic(const struct recovery *recovery, const struct copy *copy) {
    const struct uuid *id = &copy->leader.topic_id;
    return !uuid_is_zero(id) && !uuid_equal(id, &recovery->topic_ids[copy->topic]) &&
           !era_of(copy->leader.epoch);
}

static int check_topic(struct recovery *recovery, enum scheduler_topic topic) {
    struct claim *claims = recovery->claims[topic].at;
    int n = recovery->claims[topic].n;

    /* Deliveries do not wait for an unusable topic of letters, unless it may lack some. */
    bool is_optional = !n && topic == SCHEDULER_LETTERS;
    if (is_optional && *recovery->scheduler->letters_error.message) return 0;

    struct metadata_response metadata;
    int err = scheduler_topics_describe(recovery->scheduler, topic, &metadata);
    if (err && is_optional) {
        recovery->scheduler->letters_error = *recovery->scheduler->error;
        return 0;
    }
    sort_by_two(claims, n, partition, state_offset);

    /* The copy may lack partitions that the receipts name. */
    for (int32_t partition = 0, first = 0, end = 0; !err; partition++, first = end) {
        bool exists = partition < metadata.topics->partitions_n;
        if (!exists && first == n) break;
        if (!exists) partition = claims[first].partition;
        while (end < n && claims[end].partition == partition) end++;

        struct copy copy = {topic};
        const struct claim *sent = NULL;
        err = find_copy(recovery->scheduler, &metadata, partition, &copy);
        if (!err && end > first) err = find_missing(recovery, &copy, &claims[first], end - first, &sent);
        if (!err && n && !partition) recovery->is_replaced[topic] = is_new_topic(recovery, &copy);
        if (!err && copy.end > copy.start) err = find_done(recovery, &copy, sent);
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
    if (!advance_to(recovery, &recovery->sources, record->offset)) return;

    recovery->restored += scheduler_round_restore(&recovery->round, record);
    end_round_if_full(recovery, record);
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
    if (!err)
        err = read_in_rounds(recovery, SCHEDULER_STATE, &scheduler->leaders[SCHEDULER_STATE],
                             (struct admin_fetch){.from = start, .to = end, .each = restore_if_missing});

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

    for (enum scheduler_topic topic = SCHEDULER_LETTERS; topic <= SCHEDULER_TARGET; topic++)
        if (recovery->done[topic])
            task->warn(task,
                       "The topic %s was copied further than %s. Its last %s (%" PRId64
                       ") are not sent again.",
                       names[topic], names[SCHEDULER_STATE],
                       topic == SCHEDULER_TARGET ? "deliveries" : "dead letters", recovery->done[topic]);

    for (enum scheduler_topic topic = SCHEDULER_LETTERS; topic <= SCHEDULER_TARGET; topic++)
        if (recovery->restored && recovery->is_replaced[topic])
            task->warn(task,
                       "The topic %s is new, and no copy, so it gets all that %s still has of what was sent. "
                       "Its consumers may see those records twice.",
                       names[topic], names[SCHEDULER_STATE]);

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

/* ---- before a copy is written ---- */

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
    scheduler->must_note_ends |= round.changes.n > 0;
    scheduler_round_free(&round);
    return err;
}

/* Null: a partition does not answer. That is no error, because input is taken in while those are down. */
static struct kbytes ask_ends(struct scheduler *scheduler, enum scheduler_topic which, struct arena *arena) {
    struct metadata_response metadata;
    if (which == SCHEDULER_LETTERS && *scheduler->letters_error.message) return KBYTES_NULL;
    if (scheduler_topics_describe(scheduler, which, &metadata)) return KBYTES_NULL;

    const typeof(*metadata.topics) *topic = metadata.topics;
    int32_t n = topic->partitions_n;
    struct offset_at *asked = text_alloc(arena, (size_t)n * sizeof *asked);
    uint8_t *ends = text_alloc(arena, (size_t)n * sizeof(int64_t));
    sort_by(topic->partitions, n, partition_index);
    for (int32_t i = 0; i < n; i++)
        asked[i] = (struct offset_at){topic->name, i, topic->partitions[i].leader_id, OFFSET_LATEST};
    offsets_try_within(scheduler->admin, asked, n, false, ASK_ENDS_MS);

    for (int32_t i = 0; i < n; i++) {
        if (asked[i].error || asked[i].offset < 0) return KBYTES_NULL;
        put_i64(ends + (size_t)i * sizeof(int64_t), asked[i].offset);
    }
    return (struct kbytes){ends, n * (int32_t)sizeof(int64_t)};
}

/* Ends that are too low only make the search longer, and the receipts cover what was sent lately. */
static bool are_ends_outdated(struct kbytes noted, struct kbytes ends, bool is_due) {
    if (ends.len != noted.len) return true;

    for (int32_t at = 0; at < ends.len; at += (int32_t)sizeof(int64_t)) {
        int64_t end = get_i64(ends.p + at), noted_end = get_i64(noted.p + at);
        if (end < noted_end || (is_due && end != noted_end)) return true;
    }
    return false;
}

int scheduler_recovery_note_ends(struct scheduler *scheduler) {
    const struct scheduler_state *state = &scheduler->state;
    struct scheduler_round round;
    scheduler_round_init(&round, state, &scheduler->settings, scheduler->limits, clock_wall_ms());

    struct kbytes ends[SCHEDULER_TOPICS] = {0};
    bool is_due = scheduler->must_note_ends || round.now_ms - NOTE_ENDS_MS > state->ends_ms;
    bool has_all = true, has_changed = false;
    for (enum scheduler_topic topic = SCHEDULER_LETTERS; topic <= SCHEDULER_TARGET; topic++) {
        struct kbytes asked = ask_ends(scheduler, topic, &round.arena);
        has_all &= asked.len > 0;
        has_changed |= asked.len > 0 && are_ends_outdated(state->ends[topic], asked, is_due);
        ends[topic] = asked.len > 0 ? asked : state->ends[topic];
    }

    if (has_changed) {
        /* Applying the record frees the state's own texts. */
        struct producer_record record =
            scheduler_state_owner(text_format(&round.arena, "%s", state->owner),
                                  scheduler->settings.topics[SCHEDULER_TARGET], ends, &round.arena);
        record.timestamp = round.now_ms;
        vec_push(&round.changes, record);
    }

    int err = scheduler_transaction_commit(scheduler, &round, NULL);
    if (!err && has_all) scheduler->must_note_ends = false;
    scheduler_round_free(&round);
    return err;
}
