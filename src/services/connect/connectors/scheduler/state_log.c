/* Reads the state topic: from start to end for the timetable, and at single offsets for what is due.
 *
 * Records that are due together may be anywhere in the log. Neighbours share one fetch, and several fetches
 * are sent at once. These read uncommitted records, because the marker of the last round may still be on its
 * way, and the timetable has only offsets that are committed. */
#include <inttypes.h>

#include "api/fetch.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/fetch/replay.h"
#include "client/pipeline.h"
#include "kafka/config/text.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"
#include "services/connect/connectors/scheduler/receipt.h"
#include "services/connect/connectors/scheduler/scheduler.h"
#include "services/connect/store/cluster.h"

enum {
    FETCH_BYTES = 1 << 20,
    FETCH_WAIT_MS = 200,
    FETCH_VERSION = 13,     /* the first with topic ids */
    NEIGHBOUR_OFFSETS = 32, /* to read so many unwanted records costs less than another fetch */
    RESPONSES_MEMORY = 1 << 30,
};

static int fail_damaged(struct scheduler *scheduler, int64_t offset) {
    return connect_fail(scheduler->error, OE_AGAIN,
                        "Cannot read " ADMIN_DAMAGED ". See: ottla cluster health",
                        scheduler->settings.topics[SCHEDULER_STATE], 0, (long long)offset);
}

static int fail_fetch(struct scheduler *scheduler, int16_t code) {
    scheduler->must_restart |= code == KERR_OFFSET_OUT_OF_RANGE;
    return scheduler_fail(scheduler, code, "read", SCHEDULER_STATE);
}

/* ---- replaying ---- */

static void replay_record(void *ctx, const struct record *record) {
    struct scheduler *scheduler = ctx;
    scheduler_state_replay(&scheduler->state, record);
    scheduler->state_end = record->offset + 1;

    struct scheduler_receipt receipt;
    enum scheduler_topic settled;
    if (scheduler_receipt_read(record, &receipt)) scheduler->sent_to[receipt.topic] = receipt.topic_id;
    if (scheduler_receipts_are_settled_by(record, &settled)) scheduler->sent_to[settled] = (struct uuid){0};
}

static void warn_of_hole(void *ctx, const uint8_t *batch) {
    struct scheduler *scheduler = ctx;
    if (!batch_is_hole(batch)) return;

    scheduler->task->warn(
        scheduler->task,
        "The offsets %" PRId64 " to %" PRId64 " of %s were damaged and have been given up, so "
        "some records may be missing or come twice.",
        batch_base_offset(batch), batch_last_offset(batch), scheduler->settings.topics[SCHEDULER_STATE]);
}

static int replay_once(struct scheduler *scheduler) {
    struct admin_fetch fetch = {.from = scheduler->state_end,
                                .to = INT64_MAX,
                                .bytes = FETCH_BYTES,
                                .wait_ms = FETCH_WAIT_MS,
                                .each = replay_record,
                                .ctx = scheduler,
                                .each_batch = warn_of_hole,
                                .passes_holes = true};
    replay_aim(&fetch, &scheduler->leaders[SCHEDULER_STATE]);

    int16_t code = replay_fetch(scheduler->admin, &fetch);
    if (fetch.unreadable) return fail_damaged(scheduler, fetch.damaged_offset);
    if (code) return fail_fetch(scheduler, code);

    scheduler->state_end = fetch.next;
    if (fetch.next > fetch.from) scheduler->owes_marker = false;
    return 0;
}

int scheduler_state_log_catch_up(struct scheduler *scheduler) {
    int64_t end, advanced_ms = clock_mono_ms();
    int err = scheduler_topics_ask_offset(scheduler, SCHEDULER_STATE, OFFSET_LATEST, &end);
    if (!err && end < scheduler->state_end) return fail_fetch(scheduler, KERR_OFFSET_OUT_OF_RANGE);
    if (!err && !scheduler->state_end) {
        int64_t start;
        err = scheduler_topics_ask_offset(scheduler, SCHEDULER_STATE, OFFSET_EARLIEST, &start);
        if (!err) scheduler->state_end = start;
    }

    /* A commit is acknowledged before its marker is written, and the next round has to follow that. */
    if (scheduler->owes_marker && end <= scheduler->state_end) end = scheduler->state_end + 1;

    while (!err && scheduler->state_end < end) {
        if (!scheduler->direct->sleep(scheduler->direct, 0)) return OE_CLOSED;
        if (clock_mono_ms() - advanced_ms > CONNECT_CALL_MS) {
            scheduler->must_restart = true; /* a new epoch aborts one that the coordinator has forgotten */
            return connect_fail(scheduler->error, OE_AGAIN,
                                "A transaction is open at offset %" PRId64 " of the topic %s",
                                scheduler->state_end, scheduler->settings.topics[SCHEDULER_STATE]);
        }

        int64_t before = scheduler->state_end;
        err = replay_once(scheduler);
        if (scheduler->state_end > before) advanced_ms = clock_mono_ms();
    }
    return err;
}

/* ---- fetching what is due ---- */

struct wanted {
    int64_t offset, bytes;
    struct producer_record *record; /* gets the copy */
};

/* Neighbours that have yet to be fetched, by offset. */
struct span {
    struct wanted *next, *end;
    struct arena *arena;
};

static void send_fetch(struct pipeline *pipeline, const struct leader *leader, const struct span *span,
                       struct fetch_response *response) {
    /* The first batch comes whole, however few bytes are asked for (KIP-74). */
    int64_t further = span->end[-1].offset - span->next->offset;
    int64_t bytes = further ? further * span->next->bytes + (int64_t)2 * SCHEDULER_BATCH_BYTES : 1;

    struct fetch_request_fetch_partition partition;
    fetch_request_fetch_partition_init(&partition);
    partition.fetch_offset = span->next->offset;
    partition.partition_max_bytes = bytes < FETCH_BYTES ? (int32_t)bytes : FETCH_BYTES;

    struct fetch_request_fetch_topic topic = {
        .topic = leader->topic, .topic_id = leader->topic_id, .partitions = &partition, .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.topics = &topic;
    request.topics_n = request.min_bytes = 1;
    request.max_wait_ms = FETCH_WAIT_MS;
    pipeline_send(pipeline, API_FETCH, FETCH_VERSION, &request, response);
}

static void keep_if_wanted(void *ctx, const struct record *record) {
    struct span *span = ctx;
    if (span->next == span->end || span->next->offset != record->offset) return;

    *span->next->record = scheduler_record_copy(record, span->arena);
    span->next++;
}

/* Only a later record lets compaction remove one, so the timetable is out of date. */
static int fail_missing(struct scheduler *scheduler, int64_t offset) {
    scheduler->must_restart = true;
    return connect_fail(scheduler->error, OE_AGAIN,
                        "The record at offset %" PRId64 " of the topic %s is gone", offset,
                        scheduler->settings.topics[SCHEDULER_STATE]);
}

/* 0: the span has become shorter, or a quota has made it wait. */
static int read_response(struct scheduler *scheduler, struct span *span,
                         const struct fetch_response *response) {
    bool has_answer = response->responses_n == 1 && response->responses->partitions_n == 1;
    int16_t code = has_answer ? response->responses->partitions->error_code : response->error_code;
    if (code) return fail_fetch(scheduler, code);

    const struct wanted *first = span->next;
    struct admin_fetch fetch = {.from = first->offset,
                                .to = span->end[-1].offset + 1,
                                .each = keep_if_wanted,
                                .ctx = span,
                                .passes_holes = true};
    if (has_answer) admin_fetch_read(&fetch, response->responses->partitions);
    if (span->next > first) return 0;

    if (fetch.unreadable) return fail_damaged(scheduler, fetch.damaged_offset);
    if (fetch.next > first->offset) return fail_missing(scheduler, first->offset);
    if (response->throttle_time_ms <= 0) return fail_fetch(scheduler, KERR_OFFSET_NOT_AVAILABLE);
    return scheduler->direct->sleep(scheduler->direct, response->throttle_time_ms) ? 0 : OE_CLOSED;
}

static int fetch_spans(struct scheduler *scheduler, struct span *spans, int n) {
    const struct leader *leader = &scheduler->leaders[SCHEDULER_STATE];
    struct fetch_response responses[PIPELINE_DEPTH];
    struct arena memory;
    struct pipeline pipeline = {scheduler->admin->client, leader->node, CONNECT_CALL_MS, &memory};
    arena_init(&memory, RESPONSES_MEMORY);

    for (int i = 0; i < n; i++) send_fetch(&pipeline, leader, &spans[i], &responses[i]);
    pipeline_finish(&pipeline);

    int err = pipeline.err ? fail_fetch(scheduler, KERR_NETWORK_EXCEPTION) : 0;
    for (int i = 0; i < n && !err; i++) err = read_response(scheduler, &spans[i], &responses[i]);
    arena_free(&memory);
    return err;
}

/* Takes the first neighbours out of the rest. */
static struct span cut_span(struct span *rest) {
    struct span span = {rest->next, rest->next + 1, rest->arena};
    while (span.end < rest->end && span.end->offset - span.end[-1].offset <= NEIGHBOUR_OFFSETS) span.end++;
    rest->next = span.end;
    return span;
}

static int fetch_all(struct scheduler *scheduler, struct span rest) {
    struct span spans[PIPELINE_DEPTH];
    for (int n = 0;;) {
        while (n < PIPELINE_DEPTH && rest.next < rest.end) spans[n++] = cut_span(&rest);
        if (!n) return 0;
        if (scheduler->task->is_stopping) return OE_CLOSED;

        int err = fetch_spans(scheduler, spans, n);
        if (err) return err;
        for (int i = n - 1; i >= 0; i--)
            if (spans[i].next == spans[i].end) spans[i] = spans[--n];
    }
}

int scheduler_state_log_deliver(struct scheduler *scheduler, struct scheduler_round *round,
                                const struct timetable_entry *entries, int n) {
    struct producer_record *records = text_alloc(&round->arena, (size_t)n * sizeof *records);
    struct wanted *wanted = text_alloc(&round->arena, (size_t)n * sizeof *wanted);
    for (int i = 0; i < n; i++) wanted[i] = (struct wanted){entries[i].offset, entries[i].bytes, &records[i]};
    sort_by(wanted, n, offset);

    int err = fetch_all(scheduler, (struct span){wanted, wanted + n, &round->arena});
    for (int i = 0; i < n && !err; i++)
        if (!scheduler_round_deliver(round, &entries[i], &records[i]))
            err = fail_missing(scheduler, entries[i].offset);
    return err;
}
