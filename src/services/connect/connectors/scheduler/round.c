/* If there are several requests for one id, only the last is written. The records are then sorted by time and
 * by input offset. So those that are due together can be fetched together, and among records of one time the
 * order of the state topic is that of the input. */
#include "services/connect/connectors/scheduler/round.h"

#include <inttypes.h>

#include "kafka/config/text.h"
#include "services/connect/connectors/scheduler/request.h"

#define LETTER_HEADERS "ottla.dlq."

enum {
    LETTER_HEADERS_MAX = 7,
    WAITING_LETTERS_MAX = 1000000,
    STICKY_BYTES = 16 << 10, /* Java's batch.size, after which its producer moves to another partition */
};

/* What becomes of one key of the state topic. */
struct scheduler_change {
    struct producer_record record; /* with a null value, nothing waits under the key */
    int64_t due_ms, input_offset;
};

struct failure {
    const char *cause, *reason, *id;
    const struct record *input; /* NULL: it is the target that has refused the record */
};

void scheduler_round_init(struct scheduler_round *round, const struct scheduler_state *state,
                          const struct scheduler_settings *settings, struct scheduler_limits limits,
                          int64_t now_ms) {
    *round = (struct scheduler_round){
        state, settings, limits, now_ms, .position = state->position, .waiting_n = state->waiting.n};
    arena_init(&round->arena, SIZE_MAX);
    hashmap_init(&round->pending_by_key, state->waiting.secret.k[0]);
}

void scheduler_round_free(struct scheduler_round *round) {
    vec_free(&round->deliveries);
    vec_free(&round->letters);
    vec_free(&round->changes);
    vec_free(&round->sources);
    vec_free(&round->pending);
    hashmap_free(&round->pending_by_key);
    arena_free(&round->arena);
}

static void add_record(const struct scheduler_round *round, struct scheduler_records *list,
                       struct producer_record record) {
    record.timestamp = round->now_ms;
    vec_push(list, record);
}

/* ---- ids ---- */

static const char *format_id(struct scheduler_round *round, int64_t offset, struct epoch_start epoch,
                             uint32_t checksum) {
    return text_format(&round->arena, "%08" PRIx32 "-%" PRId64 "-%" PRIu32 "-%08" PRIx32 "-%" PRIx64,
                       round->position.origin, offset, (uint32_t)epoch.epoch, checksum, epoch.tag);
}

/* Does the state call the record with this id done? Then the round removes that note. A letter does not stand
 * for a delivery: a request that the source has rejected may be valid by now, and replace another. */
static bool try_consume_done(struct scheduler_round *round, struct kstr id, bool is_letter) {
    if (!round->state->done.n || id.len < 0) return false;

    struct kbytes key = scheduler_state_done_key(id, false, &round->arena);
    if (is_letter && !timetable_has(&round->state->done, key))
        key = scheduler_state_done_key(id, true, &round->arena);
    bool is_done = timetable_has(&round->state->done, key);
    if (is_done) add_record(round, &round->changes, (struct producer_record){key, KBYTES_NULL});
    return is_done;
}

/* An id that the record has already is that of an earlier delivery. */
static struct producer_record with_id(struct scheduler_round *round, const struct producer_record *record,
                                      const char *id) {
    struct producer_record copy = scheduler_record_without(record, SCHEDULER_ID_HEADER, 1, &round->arena);
    scheduler_record_add_header(&copy, SCHEDULER_ID_HEADER, id);
    return copy;
}

/* ---- dead letters ---- */

/* A replay writes to the topic that the letter names. For a record that was never taken in, that is the
 * input, so that it cannot come early. One that was due goes straight to the target: in the input, its id
 * might replace a newer record. */
static struct producer_record build_letter(struct scheduler_round *round,
                                           const struct producer_record *content,
                                           const struct failure *failure) {
    struct arena *arena = &round->arena;
    const struct record *input = failure->input;
    struct producer_record letter =
        scheduler_record_without(content, LETTER_HEADERS, LETTER_HEADERS_MAX, arena);

    scheduler_record_add_header(&letter, LETTER_HEADERS "cause", failure->cause);
    scheduler_record_add_header(&letter, LETTER_HEADERS "reason", failure->reason);
    scheduler_record_add_header(&letter, LETTER_HEADERS "topic",
                                round->settings->topics[input ? SCHEDULER_INPUT : SCHEDULER_TARGET]);
    scheduler_record_add_header(&letter, SCHEDULER_LETTER_ID_HEADER, failure->id);
    if (!input) return letter;

    scheduler_record_add_header(&letter, LETTER_HEADERS "offset",
                                text_format(arena, "%" PRId64, input->offset));
    scheduler_record_add_header(&letter, LETTER_HEADERS "timestamp",
                                text_format(arena, "%" PRId64, input->timestamp));
    return letter;
}

static bool fits_batch(const struct producer_record *record, int64_t limit) {
    return BATCH_HEADER + (int64_t)producer_record_bytes(record) <= limit;
}

/* Keeps only the headers that build_letter has added. */
static struct producer_record omit_content(struct scheduler_round *round,
                                           const struct producer_record *letter) {
    int32_t own_n = scheduler_record_without(letter, LETTER_HEADERS, 0, &round->arena).headers_n;
    struct producer_record bare = {KBYTES_NULL, KBYTES_NULL, letter->headers + own_n,
                                   letter->headers_n - own_n};

    bare = scheduler_record_without(&bare, LETTER_HEADERS "omitted", 1, &round->arena);
    scheduler_record_add_header(&bare, LETTER_HEADERS "omitted",
                                "The record or its batch is larger than max.message.bytes of this topic");
    return bare;
}

void scheduler_round_fit_letters(struct scheduler_round *round, int64_t limit) {
    vec_each (letter, &round->letters) {
        if (fits_batch(letter, limit)) continue;

        *letter = omit_content(round, letter);
        letter->timestamp = round->now_ms;
    }
}

/* Lets the letter wait in the state topic. false: there is no room for it. */
static bool try_store_letter(struct scheduler_round *round, const struct producer_record *letter) {
    struct kbytes key;
    do key = scheduler_state_number_key(SCHEDULER_LETTER_KEY "n:", round->position.counter++, &round->arena);
    while (timetable_has(&round->state->letters, key));

    /* The margin is for the longer key that scheduler_round_restore would give it. */
    struct producer_record stored = scheduler_state_wrap(key, 0, letter, &round->arena);
    if (round->state->letters.n >= WAITING_LETTERS_MAX ||
        !fits_batch(&stored, round->limits.state_bytes - SCHEDULER_WRAP_BYTES))
        return false;

    add_record(round, &round->changes, stored);
    return true;
}

/* content NULL: it is known to be too large. A letter that cannot wait is sent in this round, which then
 * depends on the letters' topic. */
static void add_letter(struct scheduler_round *round, const struct producer_record *content,
                       const struct failure *failure) {
    round->position.letters++;
    if (try_consume_done(round, kstr_of(failure->id), true)) return;

    struct producer_record none = {KBYTES_NULL, KBYTES_NULL};
    struct producer_record letter = build_letter(round, content ?: &none, failure);
    if (!content) letter = omit_content(round, &letter);

    if (!try_store_letter(round, &letter)) add_record(round, &round->letters, letter);
}

static void reject_input(struct scheduler_round *round, const struct record *record, const char *id,
                         const char *cause, const char *reason) {
    struct producer_record copy;
    int64_t bytes = scheduler_record_bytes(record);
    bool may_fit = bytes <= round->limits.letter_bytes || bytes <= round->limits.state_bytes;
    if (may_fit) copy = scheduler_record_copy(record, &round->arena);
    add_letter(round, may_fit ? &copy : NULL, &(struct failure){cause, reason, id, record});
}

void scheduler_round_refuse(struct scheduler_round *round, const struct producer_record *delivery,
                            const char *reason) {
    struct kstr id = scheduler_record_id(delivery, SCHEDULER_ID_HEADER);
    ASSERT(id.len > 0);
    add_letter(round, delivery,
               &(struct failure){"refused", reason, text_format(&round->arena, "%.*s", id.len, id.s)});
    round->refused_n++;
}

/* ---- taking in ---- */

static bool is_waiting(const struct scheduler_round *round, struct kbytes key) {
    const struct scheduler_change *change = hashmap_get(&round->pending_by_key, key.p, (size_t)key.len);
    return change ? change->record.value.len >= 0 : timetable_has(&round->state->waiting, key);
}

static void set_change(struct scheduler_round *round, struct scheduler_change change) {
    struct kbytes key = change.record.key;
    struct scheduler_change *kept = hashmap_get(&round->pending_by_key, key.p, (size_t)key.len);
    if (!kept) {
        kept = text_alloc(&round->arena, sizeof *kept);
        hashmap_put(&round->pending_by_key, key.p, (size_t)key.len, kept);
        vec_push(&round->pending, kept);
    }
    *kept = change;
}

static struct kbytes choose_key(struct scheduler_round *round, struct kstr id) {
    if (id.len >= 0) return scheduler_state_id_key(id, &round->arena);

    /* A number is in use only if the position has been lost. */
    for (;;) {
        struct kbytes key = scheduler_state_number_key("n:", round->position.counter++, &round->arena);
        if (!is_waiting(round, key)) return key;
    }
}

static void schedule_record(struct scheduler_round *round, const struct record *record, struct kbytes key,
                            int64_t due_ms, const char *id) {
    struct arena *arena = &round->arena;
    int64_t bytes = scheduler_record_bytes(record) + key.len + SCHEDULER_WRAP_BYTES + SCHEDULER_ID_BYTES;
    if (bytes > round->limits.state_bytes) {
        reject_input(
            round, record, id, "too-large",
            text_format(arena, "The record takes about %" PRId64 " bytes, more than max.message.bytes of %s",
                        bytes, round->settings->topics[SCHEDULER_STATE]));
        return;
    }

    bool is_new = !is_waiting(round, key);
    if (is_new && round->waiting_n >= round->settings->max_waiting) {
        reject_input(round, record, id, "too-many",
                     text_format(arena, "Too many records wait: the connector's max.waiting is %" PRId64,
                                 round->settings->max_waiting));
        return;
    }

    struct producer_record copy = scheduler_record_copy(record, arena);
    copy = scheduler_record_without(&copy, SCHEDULER_DELIVER_HEADERS, 0, arena);
    copy = with_id(round, &copy, id);
    set_change(round, (struct scheduler_change){scheduler_state_wrap(key, due_ms, &copy, arena), due_ms,
                                                record->offset});
    round->waiting_n += is_new;
}

void scheduler_round_take(struct scheduler_round *round, const struct record *record,
                          struct epoch_start epoch) {
    ASSERT(!round->deliveries.n && record->offset >= round->position.read.offset);
    round->position.read.offset = record->offset + 1;
    reader_position_note_record(&round->position.read, record);
    round->taken_n++;

    struct scheduler_request request =
        scheduler_request_read(record, round->settings, round->now_ms, &round->arena);
    const char *id = format_id(round, record->offset, epoch, round->position.read.checksum);
    if (request.reason) {
        reject_input(round, record, id, request.cause, request.reason);
        return;
    }

    struct kbytes key = choose_key(round, request.id);
    if (!request.cancels) {
        schedule_record(round, record, key, request.due_ms, id);
    } else if (is_waiting(round, key)) {
        set_change(round, (struct scheduler_change){{key, KBYTES_NULL}, 0, record->offset});
        round->waiting_n--;
    }
}

void scheduler_round_omit(struct scheduler_round *round, int64_t timestamp, const char *reason) {
    ASSERT(!round->deliveries.n);
    struct record record = {.offset = round->position.read.offset++, .timestamp = timestamp};
    round->taken_n++;
    const char *id = format_id(round, record.offset, (struct epoch_start){0}, (uint32_t)timestamp);
    add_letter(round, NULL, &(struct failure){"too-large", reason, id, &record});
}

/* ---- delivering ---- */

/* Earlier versions stored their records without an id. */
static void ensure_id(struct scheduler_round *round, struct producer_record *delivery, int64_t state_offset,
                      int64_t due_ms) {
    if (scheduler_record_id(delivery, SCHEDULER_ID_HEADER).len < 0)
        *delivery = with_id(round, delivery,
                            text_format(&round->arena, "%08" PRIx32 "-s-%" PRId64 "-%" PRId64,
                                        round->position.origin, state_offset, due_ms));
}

bool scheduler_round_deliver(struct scheduler_round *round, const struct timetable_entry *entry,
                             const struct producer_record *stored) {
    ASSERT(!round->taken_n && entry->due_ms <= round->now_ms);
    struct producer_record delivery;
    int64_t due_ms;
    if (!scheduler_state_unwrap(stored, &due_ms, &delivery) || due_ms != entry->due_ms) return false;

    add_record(round, &round->changes, (struct producer_record){stored->key, KBYTES_NULL});
    bool is_letter = scheduler_state_is_letter_key(stored->key);
    if (!is_letter) ensure_id(round, &delivery, entry->offset, due_ms);
    const char *header = is_letter ? SCHEDULER_LETTER_ID_HEADER : SCHEDULER_ID_HEADER;
    if (try_consume_done(round, scheduler_record_id(&delivery, header), is_letter)) return true;

    if (!is_letter) delivery.partition = -1;
    add_record(round, is_letter ? &round->letters : &round->deliveries, delivery);
    vec_push(&round->sources, entry->offset);
    return true;
}

bool scheduler_round_restore(struct scheduler_round *round, const struct record *stored) {
    struct producer_record copy = scheduler_record_copy(stored, &round->arena), content;
    int64_t due_ms;
    if (!scheduler_state_unwrap(&copy, &due_ms, &content)) return false;

    /* Its id may be in use again. */
    bool is_letter = scheduler_state_is_letter_key(copy.key);
    struct kbytes key = scheduler_state_number_key(
        is_letter ? SCHEDULER_LETTER_KEY "again:" : "again:", stored->offset, &round->arena);
    if (!is_letter) ensure_id(round, &content, stored->offset, due_ms);
    add_record(round, &round->changes, scheduler_state_wrap(key, due_ms, &content, &round->arena));
    return true;
}

bool scheduler_round_note_done(struct scheduler_round *round, const struct record *sent,
                               enum scheduler_topic topic) {
    if (!sent->header_count) return false;

    struct record bare = *sent;
    bare.key = bare.value = NULL;
    struct producer_record headers = scheduler_record_copy(&bare, &round->arena);
    struct kstr id = scheduler_record_id(&headers, topic == SCHEDULER_TARGET ? SCHEDULER_ID_HEADER
                                                                             : SCHEDULER_LETTER_ID_HEADER);
    struct kstr own = kstr_of(text_format(&round->arena, "%08" PRIx32 "-", round->position.origin));
    if (id.len < own.len || memcmp(id.s, own.s, (size_t)own.len) != 0) return false;

    struct kbytes key = scheduler_state_done_key(id, topic == SCHEDULER_LETTERS, &round->arena);
    add_record(round, &round->changes, (struct producer_record){key, {(const uint8_t *)"", 0}});
    return true;
}

void scheduler_round_spread(struct scheduler_round *round, int32_t first, int32_t partitions_n) {
    ASSERT(0 <= first && first < partitions_n);
    int32_t partition = first;
    size_t bytes = 0;

    vec_each (delivery, &round->deliveries) {
        if (delivery->key.len >= 0) continue;
        delivery->partition = partition;
        bytes += producer_record_bytes(delivery);
        if (bytes < STICKY_BYTES) continue;

        partition = (partition + 1) % partitions_n;
        bytes = 0;
    }
}

/* ---- finishing ---- */

static bool has_moved(const struct scheduler_round *round) {
    return !scheduler_position_equal(&round->position, &round->state->position);
}

bool scheduler_round_is_empty(const struct scheduler_round *round) {
    return !round->changes.n && !round->taken_n && !has_moved(round);
}

static int compare_changes(const void *a, const void *b) {
    const struct scheduler_change *x = *(struct scheduler_change *const *)a;
    const struct scheduler_change *y = *(struct scheduler_change *const *)b;
    if (x->due_ms != y->due_ms) return x->due_ms < y->due_ms ? -1 : 1;
    return (x->input_offset > y->input_offset) - (x->input_offset < y->input_offset);
}

void scheduler_round_finish(struct scheduler_round *round) {
    if (round->pending.n)
        qsort(round->pending.at, (size_t)round->pending.n, sizeof(struct scheduler_change *),
              compare_changes);
    vec_each (change, &round->pending) add_record(round, &round->changes, (*change)->record);

    if (round->taken_n || has_moved(round))
        add_record(round, &round->changes, scheduler_state_position(&round->position, &round->arena));
}
