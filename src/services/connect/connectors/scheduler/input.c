/* Reads the input, and finds the place in it after its log has changed.
 *
 * A failover or an unclean election may cut the input off below the position, and producers may have filled
 * those offsets again before the task looks. Their records have a higher leader epoch. In a topic that was
 * created again they have not, but they are newer than any that was read. Either proves that a record is
 * unread, so going back to it repeats nothing. But producers choose the timestamps, so nothing of a topic
 * with a new id is skipped before a fingerprint has been compared. */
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
    int64_t lost;         /* offsets that are gone unread */
    struct strbuf packed; /* the first batch of the fetch, if it is compressed */
};

/* ---- the position ---- */

/* *end: -1 if the leader does not know. */
static int ask_end_of_epoch(struct scheduler *scheduler, int32_t epoch, int64_t *end) {
    int16_t code =
        divergence_ask_epoch_end(scheduler->admin, &scheduler->leaders[SCHEDULER_INPUT], epoch, end);
    return code ? scheduler_fail(scheduler, code, "read", SCHEDULER_INPUT) : 0;
}

static void note_fingerprint(void *ctx, const struct record *record) {
    *(struct scheduler_fingerprint *)ctx = scheduler_record_fingerprint(record);
}

/* Of the committed record just before the offset `end`. *out stays as it is if there is none. */
static int fetch_fingerprint(struct scheduler *scheduler, int64_t end, struct scheduler_fingerprint *out) {
    struct admin_fetch fetch = {.from = end - 1, .to = end, .bytes = 1, .each = note_fingerprint, .ctx = out};
    replay_aim(&fetch, &scheduler->leaders[SCHEDULER_INPUT]);

    int16_t code = replay_fetch(scheduler->admin, &fetch);
    if (!code && fetch.last_stable < end) code = KERR_OFFSET_NOT_AVAILABLE;
    return code ? scheduler_fail(scheduler, code, "read", SCHEDULER_INPUT) : 0;
}

/* Have the offsets from `start` to `unread` of a topic with a new id been read? A copy may lack the last
 * record, or have aborted its transaction. Then the first one is compared. */
static int check_copy(struct scheduler *scheduler, int64_t start, int64_t unread) {
    const struct scheduler_position *position = &scheduler->state.position;
    const char *name = scheduler->settings.topics[SCHEDULER_INPUT];
    if (unread <= start) return 0;

    struct scheduler_fingerprint wanted = {0}, found = {0};
    for (int i = 0; i < 2 && !found.end; i++) {
        wanted = i ? position->first : position->last;
        bool is_in_range = start < wanted.end && wanted.end <= unread;
        int err = is_in_range ? fetch_fingerprint(scheduler, wanted.end, &found) : 0;
        if (err) return err;
    }

    if (wanted.end <= start) {
        scheduler->task->warn(scheduler->task,
                              "Cannot check that the topic %s is a copy of the former input. If it is not, "
                              "produce its records before offset %" PRId64 " again: they are skipped.",
                              name, unread);
        return 0;
    }

    if (found.end == wanted.end && found.crc == wanted.crc) return 0;
    return connect_fail(scheduler->error, OE_INVALID,
                        "The topic %s has a new id, and lacks the record that was read at offset %" PRId64
                        ", so on-new-topic=continue could skip records. To read it from its start, set "
                        "on-new-topic=restart. That keeps the records that wait",
                        name, wanted.end - 1);
}

static int rewind_to_unread(struct scheduler *scheduler, struct scheduler_position *position, int64_t start,
                            bool is_new_topic) {
    int64_t unread, epoch_end = -1, newer = -1;
    int err = scheduler_topics_ask_offset(scheduler, SCHEDULER_INPUT, OFFSET_LATEST, &unread);
    if (!err && position->epoch >= 0) err = ask_end_of_epoch(scheduler, (int32_t)position->epoch, &epoch_end);
    if (!err && is_new_topic && position->timestamp < INT64_MAX)
        err = scheduler_topics_ask_offset(scheduler, SCHEDULER_INPUT, position->timestamp + 1, &newer);
    if (err) return err;

    if (epoch_end >= 0 && epoch_end < unread) unread = epoch_end;
    if (newer >= 0 && newer < unread) unread = newer;
    if (position->offset < unread) unread = position->offset;
    if (is_new_topic) err = check_copy(scheduler, start, unread);
    if (err || unread == position->offset) return err;

    scheduler->task->warn(scheduler->task,
                          "The topic %s was read up to offset %" PRId64
                          ", but has since been cut off at %" PRId64
                          ". The connector reads on from there, and keeps what it has taken in.",
                          scheduler->settings.topics[SCHEDULER_INPUT], position->offset, unread);
    position->offset = unread;
    position->epoch = -1;
    if (position->first.end > unread) position->first = (struct scheduler_fingerprint){0};
    if (position->last.end > unread) position->last = position->first;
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
    if (is_new_topic && scheduler->settings.on_new_topic == SCHEDULER_FAILS)
        return connect_fail(
            scheduler->error, OE_INVALID,
            "The topic %s has another id than the one that was read up to offset %" PRId64
            ". After a restore or a failover, set on-new-topic=continue. If the topic was deleted, "
            "set on-new-topic=restart. Both keep the records that wait",
            scheduler->settings.topics[SCHEDULER_INPUT], position->offset);

    int64_t start;
    int err = scheduler_topics_ask_offset(scheduler, SCHEDULER_INPUT, OFFSET_EARLIEST, &start);
    if (!err && is_first && !scheduler->has_created_input) err = warn_of_earlier_input(scheduler, start);
    if (err) return err;

    position->topic_id = id;
    position->era = era_of(scheduler->leaders[SCHEDULER_INPUT].epoch);
    if (is_first || (is_new_topic && scheduler->settings.on_new_topic == SCHEDULER_RESTARTS)) {
        position->offset = start;
        position->epoch = position->timestamp = -1;
        position->first = position->last = (struct scheduler_fingerprint){0};
        return 0;
    }

    err = rewind_to_unread(scheduler, position, start, is_new_topic);
    if (err || position->offset >= start) return err;
    intake->lost = start - position->offset;
    position->offset = start;
    position->epoch = -1;
    return 0;
}

/* ---- reading ---- */

static void note_batch(void *ctx, const uint8_t *batch) {
    struct intake *intake = ctx;
    struct scheduler_position *position = &intake->round.position;
    if (batch_is_hole(batch)) intake->lost += batch_last_offset_delta(batch) + 1;
    if (batch_base_offset(batch) <= intake->fetch.from && batch_magic(batch) >= 2 &&
        batch_compression(batch) != COMPRESSION_NONE)
        strbuf_add(&intake->packed, batch, (size_t)batch_size(batch));

    position->epoch =
        batch_magic(batch) >= 2 && batch_leader_epoch(batch) >= 0 ? batch_leader_epoch(batch) : -1;
    if (batch_max_timestamp(batch) > position->timestamp) position->timestamp = batch_max_timestamp(batch);
}

static void take_record(void *ctx, const struct record *record) {
    struct intake *intake = ctx;
    struct scheduler_round *round = &intake->round;
    if (record->offset < round->position.offset) return;
    if (!round->taken_n) round->now_ms = clock_wall_ms(); /* the fetch may have waited */
    scheduler_round_take(round, record);

    if (round->taken_n == SCHEDULER_ROUND_RECORDS ||
        (int64_t)round->arena.used > intake->scheduler->task->batch_bytes)
        intake->fetch.to = round->position.offset;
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
    while (round->position.offset <= batch_last_offset(batch) && round->taken_n < SCHEDULER_ROUND_RECORDS)
        scheduler_round_omit(round, batch_max_timestamp(batch),
                             "The record's batch takes more than 256 MiB uncompressed");
}

static int fetch_records(struct intake *intake, int wait_ms) {
    struct scheduler *scheduler = intake->scheduler;
    struct scheduler_position *position = &intake->round.position;
    struct admin_fetch *fetch = &intake->fetch;
    int64_t bytes = scheduler->task->batch_bytes / 2;
    *fetch = (struct admin_fetch){.from = position->offset,
                                  .to = INT64_MAX,
                                  .bytes = bytes < FETCH_BYTES_MOST ? (int32_t)bytes : FETCH_BYTES_MOST,
                                  .wait_ms = wait_ms,
                                  .each = take_record,
                                  .ctx = intake,
                                  .each_batch = note_batch,
                                  .passes_holes = true};
    replay_aim(fetch, &scheduler->leaders[SCHEDULER_INPUT]);

    int16_t code = replay_fetch(scheduler->admin, fetch);
    bool is_stuck = fetch->unreadable && fetch->damaged_offset <= fetch->from;
    if (is_stuck && !is_too_large(&intake->packed))
        return connect_fail(scheduler->error, OE_AGAIN,
                            "Cannot read " ADMIN_DAMAGED ". See: ottla cluster health",
                            scheduler->settings.topics[SCHEDULER_INPUT], 0, (long long)fetch->damaged_offset);
    if (code) return scheduler_fail(scheduler, code, "read", SCHEDULER_INPUT);
    if (is_stuck) omit_batch(&intake->round, (const uint8_t *)intake->packed.s);

    /* Markers and aborted records are passed too, so that their deletion is not taken for a loss. */
    int64_t next = fetch->unreadable ? fetch->damaged_offset : fetch->next;
    if (next > position->offset && fetch->to == INT64_MAX) position->offset = next;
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
                          intake->lost, scheduler->state.position.offset,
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
        scheduler_receipts_settle(&intake.round, SCHEDULER_TARGET);
        scheduler_receipts_settle(&intake.round, SCHEDULER_LETTERS);
    }
    if (!err && memcmp(&before, &scheduler->state.position, sizeof before) != 0)
        err = connect_fail(scheduler->error, OE_AGAIN, "Another connector has written to the topic %s",
                           scheduler->settings.topics[SCHEDULER_STATE]);

    err = end_intake(&intake, err);
    if (err) return err;

    scheduler->checked_epoch = epoch;
    scheduler->has_created_input = false;
    return 0;
}

int scheduler_input_take(struct scheduler *scheduler, int wait_ms) {
    struct intake intake;
    begin_intake(&intake, scheduler);
    return end_intake(&intake, fetch_records(&intake, wait_ms));
}
