/* Reads the input, and finds the place in it after its log has changed (kafka/record/reader_position.h):
 *
 *   verdict     with the same topic id      with another one
 *   same        continue                    the same, after `cluster resume` or by on-new-topic=continue
 *   forked      continue at the fork        likewise
 *   unrelated   continue at the log start   likewise
 *   unknown     fail                        fail
 *
 * Where it would fail, on-new-topic=restart reads from the log start. So it does under another topic id,
 * unless `cluster resume` has said that the topic is a copy. What has been taken in keeps waiting in any
 * case. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "client/fetch/divergence.h"
#include "client/fetch/replay.h"
#include "kafka/link/state.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"
#include "services/connect/connectors/scheduler/receipt.h"
#include "services/connect/connectors/scheduler/scheduler.h"

enum {
    FETCH_BYTES_MOST = 4 << 20,
    PLAIN_BYTES_MOST = 256 << 20, /* a fetch decompresses no larger batch */
};

struct intake {
    struct scheduler *scheduler;
    struct scheduler_round round;
    struct admin_fetch fetch;
    struct reader_position read; /* which the fetch moves */
    int64_t lost;                /* offsets that are gone unread */
    struct strbuf packed;        /* the first batch of the fetch, if it is compressed */
};

/* ---- the position ---- */

/* may_be_new: the topic has another id, and no operator has said that it is a copy. */
static int follow_verdict(struct scheduler *scheduler, struct scheduler_position *position, int64_t start,
                          bool may_be_new) {
    struct reader_position *read = &position->read;
    struct position_check check;
    int16_t code = divergence_ask(scheduler->admin, &scheduler->leaders[SCHEDULER_INPUT], read, &check);
    if (code) return scheduler_fail(scheduler, code, "read", SCHEDULER_INPUT);

    /* Without tags or a record to compare, a new topic that has reached the offset looks like a copy. */
    if (check.verdict == POSITION_SAME && may_be_new && !check.is_proven && !read->has_checksum &&
        read->offset > start)
        scheduler->task->warn(
            scheduler->task,
            "Cannot check that %s is a copy of the topic that was read. As on-new-topic asks, "
            "its records before offset %" PRId64 " are skipped.",
            scheduler->settings.topics[SCHEDULER_INPUT], read->offset);
    if (check.verdict == POSITION_SAME) return 0;

    /* Without tags, a topic that was created again looks like a short copy. But a copy is in a later era. */
    if (may_be_new && !check.is_proven && !position->era && check.offset > start)
        check.verdict = POSITION_UNKNOWN;

    char text[DIVERGENCE_TEXT_MAX];
    divergence_describe(text, scheduler->leaders[SCHEDULER_INPUT].topic, 0, read->offset, &check);
    if (check.verdict == POSITION_UNKNOWN && scheduler->settings.on_new_topic != SCHEDULER_RESTARTS)
        return connect_fail(
            scheduler->error, OE_INVALID,
            "The connector could skip records, because %s. To read the topic from its start, set "
            "on-new-topic=restart. That keeps the records that wait",
            text);

    if (check.verdict == POSITION_UNKNOWN) check.offset = start;
    divergence_go_back(read, &check);
    scheduler->task->warn(scheduler->task,
                          "The connector reads on at offset %" PRId64 ", and keeps what it has taken in: %s.",
                          read->offset, text);
    return 0;
}

/* A state topic that was deleted and created again looks like a new one. */
static int warn_of_earlier_input(struct scheduler *scheduler, int64_t start) {
    int64_t end;
    int err = scheduler_topics_ask_offset(scheduler, SCHEDULER_INPUT, OFFSET_LATEST, &end);
    if (err || end <= start) return err;

    scheduler->task->warn(scheduler->task,
                          "The topic %s is new, so all that %s already has is scheduled. If a former state "
                          "was deleted, records before offset %" PRId64 " may come twice.",
                          scheduler->settings.topics[SCHEDULER_STATE],
                          scheduler->settings.topics[SCHEDULER_INPUT], end);
    return 0;
}

static int check_position(struct intake *intake) {
    struct scheduler *scheduler = intake->scheduler;
    struct scheduler_position *position = &intake->round.position;
    struct uuid id = scheduler->leaders[SCHEDULER_INPUT].topic_id;
    bool is_first = uuid_is_zero(&position->topic_id);
    bool is_new_topic = !is_first && !uuid_equal(&position->topic_id, &id);
    bool may_be_new = is_new_topic && !scheduler->task->is_resumed_on(scheduler->task, &id);
    if (may_be_new && scheduler->settings.on_new_topic == SCHEDULER_FAILS)
        return connect_fail(scheduler->error, OE_INVALID,
                            "The topic %s has another id than the one that was read up to offset %" PRId64
                            ". If it is a copy, as after a restore or a failover, set on-new-topic=continue. "
                            "If the topic was deleted, "
                            "set on-new-topic=restart. Both keep the records that wait",
                            scheduler->settings.topics[SCHEDULER_INPUT], position->read.offset);

    int64_t start;
    int err = scheduler_topics_ask_offset(scheduler, SCHEDULER_INPUT, OFFSET_EARLIEST, &start);
    if (!err && is_first && !scheduler->has_created_input) err = warn_of_earlier_input(scheduler, start);
    if (err) return err;

    position->topic_id = id;
    position->era = era_of(scheduler->leaders[SCHEDULER_INPUT].epoch);
    if (is_first || (may_be_new && scheduler->settings.on_new_topic == SCHEDULER_RESTARTS)) {
        position->read = reader_position_at(start, -1);
        return 0;
    }

    err = follow_verdict(scheduler, position, start, may_be_new);
    if (err || position->read.offset >= start) return err;
    intake->lost = start - position->read.offset;
    position->read = reader_position_at(start, -1);
    return 0;
}

/* ---- reading ---- */

static void note_batch(void *ctx, const uint8_t *batch) {
    struct intake *intake = ctx;
    if (batch_is_hole(batch)) intake->lost += batch_last_offset_delta(batch) + 1;
    if (batch_base_offset(batch) <= intake->fetch.from && batch_magic(batch) >= 2 &&
        batch_compression(batch) != COMPRESSION_NONE)
        strbuf_add(&intake->packed, batch, (size_t)batch_size(batch));
}

static void take_record(void *ctx, const struct record *record) {
    struct intake *intake = ctx;
    struct scheduler_round *round = &intake->round;
    if (record->offset < round->position.read.offset) return;
    if (!round->taken_n) round->now_ms = clock_wall_ms(); /* the fetch may have waited */
    scheduler_round_take(round, record, reader_position_last_epoch(&intake->read));

    if (round->taken_n == SCHEDULER_ROUND_RECORDS ||
        (int64_t)round->arena.used > intake->scheduler->task->batch_bytes)
        intake->fetch.to = round->position.read.offset;
}

/* A fetch reports a batch that is too large as it does a damaged one. */
static bool is_too_large(const struct strbuf *batch) {
    if (!batch->len) return false;

    struct codec *codec = codec_create();
    struct record_iter records;
    int err = record_iter_start(&records, codec, (const uint8_t *)batch->s, batch->len, PLAIN_BYTES_MOST);
    record_iter_end(&records);
    codec_destroy(codec);
    return err == OE_LIMIT;
}

static void omit_batch(struct scheduler_round *round, const uint8_t *batch) {
    while (round->position.read.offset <= batch_last_offset(batch) &&
           round->taken_n < SCHEDULER_ROUND_RECORDS)
        scheduler_round_omit(round, batch_max_timestamp(batch),
                             "The record's batch takes more than 256 MiB uncompressed");
}

static int fetch_records(struct intake *intake, int wait_ms) {
    struct scheduler *scheduler = intake->scheduler;
    struct scheduler_position *position = &intake->round.position;
    struct admin_fetch *fetch = &intake->fetch;
    int64_t bytes = scheduler->task->batch_bytes / 2;
    intake->read = position->read;
    intake->read.is_checked = scheduler->is_input_checked;
    *fetch = (struct admin_fetch){.position = &intake->read,
                                  .from = position->read.offset,
                                  .to = INT64_MAX,
                                  .bytes = bytes < FETCH_BYTES_MOST ? (int32_t)bytes : FETCH_BYTES_MOST,
                                  .wait_ms = wait_ms,
                                  .each = take_record,
                                  .ctx = intake,
                                  .each_batch = note_batch,
                                  .passes_holes = true};
    replay_aim(fetch, &scheduler->leaders[SCHEDULER_INPUT]);

    int16_t code = replay_fetch(scheduler->admin, fetch);
    scheduler->is_input_checked = !code && intake->read.is_checked;
    bool is_stuck = fetch->unreadable && fetch->damaged_offset <= fetch->from;
    if (is_stuck && !is_too_large(&intake->packed))
        return connect_fail(scheduler->error, OE_AGAIN,
                            "Cannot read " ADMIN_DAMAGED ". See: ottla cluster health",
                            scheduler->settings.topics[SCHEDULER_INPUT], 0, (long long)fetch->damaged_offset);
    if (code) return scheduler_fail(scheduler, code, "read", SCHEDULER_INPUT);
    if (is_stuck) omit_batch(&intake->round, (const uint8_t *)intake->packed.s);

    /* Markers and aborted records are passed too, so that their deletion is not taken for a loss. */
    int64_t next = fetch->unreadable ? fetch->damaged_offset : fetch->next;
    if (next < position->read.offset || fetch->to != INT64_MAX) next = position->read.offset;
    position->read = intake->read;
    reader_position_move(&position->read, next);

    scheduler->input_stable = fetch->last_stable;
    scheduler->input_watermark = fetch->high_watermark;
    return 0;
}

/* ---- rounds ---- */

static void begin_intake(struct intake *intake, struct scheduler *scheduler) {
    *intake = (struct intake){scheduler};
    strbuf_init(&intake->packed, INT32_MAX);
    scheduler_round_init(&intake->round, &scheduler->state, &scheduler->settings, scheduler->limits,
                         clock_wall_ms());
}

/* Commits unless there is an error, and frees the round. */
static int end_intake(struct intake *intake, int err) {
    struct scheduler *scheduler = intake->scheduler;
    if (!err) err = scheduler_transaction_commit(scheduler, &intake->round, NULL);
    scheduler_round_free(&intake->round);
    strbuf_free(&intake->packed);
    if (err || !intake->lost) return err;

    scheduler->direct->count(scheduler->direct, 0, 0, intake->lost);
    scheduler->task->warn(scheduler->task,
                          "Up to %" PRId64 " records before offset %" PRId64 " of %s were deleted or damaged "
                          "before they were read. Check that topic's retention.",
                          intake->lost, scheduler->state.position.read.offset,
                          scheduler->settings.topics[SCHEDULER_INPUT]);
    return 0;
}

int scheduler_input_check(struct scheduler *scheduler) {
    int32_t epoch = scheduler->leaders[SCHEDULER_INPUT].epoch;
    struct intake intake;
    begin_intake(&intake, scheduler);

    /* An input with a new id may be a copy, and then the other topics are copies too. After a fail-back
     * they have their old ids, but a new era. */
    struct scheduler_position before = scheduler->state.position;
    int err = check_position(&intake);
    const struct scheduler_position *after = &intake.round.position;
    bool may_be_copy = !uuid_equal(&before.topic_id, &after->topic_id) || before.era != after->era;
    if (!err && !uuid_is_zero(&before.topic_id) && may_be_copy) {
        err = scheduler_recovery_run(scheduler);
        scheduler->must_note_ends = true;
        scheduler_receipts_settle(&intake.round, SCHEDULER_TARGET);
        scheduler_receipts_settle(&intake.round, SCHEDULER_LETTERS);
    }
    if (!err && !scheduler_position_equal(&before, &scheduler->state.position))
        err = connect_fail(scheduler->error, OE_AGAIN, "Another connector has written to the topic %s",
                           scheduler->settings.topics[SCHEDULER_STATE]);

    err = end_intake(&intake, err);
    if (err) return err;

    scheduler->checked_epoch = epoch;
    scheduler->is_input_checked = false;
    scheduler->has_created_input = false;
    return 0;
}

int scheduler_input_take(struct scheduler *scheduler, int wait_ms) {
    struct intake intake;
    begin_intake(&intake, scheduler);
    return end_intake(&intake, fetch_records(&intake, wait_ms));
}
