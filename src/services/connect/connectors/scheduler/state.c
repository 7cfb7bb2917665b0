#include "services/connect/connectors/scheduler/state.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/json/value.h"
#include "base/mem.h"
#include "base/number.h"
#include "client/fetch/divergence.h"
#include "kafka/config/text.h"
#include "kafka/link/state.h"

#define ID_KEY "id:"
#define POSITION_KEY "position"
#define OWNER_KEY "owner"

enum { OWN_HEADERS = 3, HEADER_BYTES = 10, POSITION_MEMORY = 1 << 20 };

static struct kbytes bytes_of(const char *text) {
    return (struct kbytes){(const uint8_t *)text, (int32_t)strlen(text)};
}

/* ---- any record ---- */

/* Borrows from the record, and decodes at most `most` of its headers into the list. */
static struct producer_record view_record(const struct record *record, struct record_header *headers,
                                          int most) {
    struct producer_record view = {.key = {record->key, record->key_len},
                                   .value = {record->value, record->value_len},
                                   .headers = headers,
                                   .timestamp = record->timestamp,
                                   .offset = record->offset};

    const uint8_t *at = record->headers;
    for (int32_t left = record->header_count; left > 0 && view.headers_n < most; view.headers_n++)
        if (!record_next_header(&at, record->headers + record->headers_len, &left, &headers[view.headers_n]))
            break;
    return view;
}

static const uint8_t *copy_bytes(const uint8_t *bytes, size_t n, struct arena *arena) {
    return bytes ? memcpy(text_alloc(arena, n), bytes, n) : NULL;
}

static struct record_header *allocate_headers(int n, struct arena *arena) {
    return text_alloc(arena, (size_t)n * sizeof(struct record_header));
}

struct producer_record scheduler_record_copy(const struct record *record, struct arena *arena) {
    struct record copy = *record;
    copy.key = copy_bytes(record->key, (size_t)record->key_len, arena);
    copy.value = copy_bytes(record->value, (size_t)record->value_len, arena);
    copy.headers = copy_bytes(record->headers, record->headers_len, arena);
    return view_record(&copy, allocate_headers(copy.header_count, arena), copy.header_count);
}

struct producer_record scheduler_record_without(const struct producer_record *record, const char *prefix,
                                                int room, struct arena *arena) {
    struct producer_record out = {record->key, record->value,
                                  allocate_headers(record->headers_n + room, arena)};
    size_t len = strlen(prefix);

    for (int32_t i = 0; i < record->headers_n; i++) {
        const struct record_header *header = &record->headers[i];
        if ((size_t)header->key_len < len || memcmp(header->key, prefix, len) != 0)
            out.headers[out.headers_n++] = *header;
    }
    return out;
}

void scheduler_record_add_header(struct producer_record *record, const char *name, const char *value) {
    record->headers[record->headers_n++] =
        (struct record_header){name, value, kstr_of(name).len, kstr_of(value).len};
}

int64_t scheduler_record_bytes(const struct record *record) {
    struct producer_record bare = view_record(record, NULL, 0);
    return BATCH_HEADER + (int64_t)(producer_record_bytes(&bare) + record->headers_len) +
           (int64_t)record->header_count * HEADER_BYTES;
}

struct scheduler_fingerprint scheduler_record_fingerprint(const struct record *record) {
    return (struct scheduler_fingerprint){record->offset + 1, divergence_checksum(record)};
}

/* ---- waiting records ---- */

struct kbytes scheduler_state_id_key(struct kstr id, struct arena *arena) {
    struct kstr prefix = KSTR(ID_KEY);
    uint8_t *key = text_alloc(arena, (size_t)prefix.len + (size_t)id.len);
    memcpy(key, prefix.s, (size_t)prefix.len);
    memcpy(key + prefix.len, id.s, (size_t)id.len);
    return (struct kbytes){key, prefix.len + id.len};
}

struct kbytes scheduler_state_number_key(const char *prefix, int64_t number, struct arena *arena) {
    return bytes_of(text_format(arena, "%s%" PRId64, prefix, number));
}

bool scheduler_state_is_letter_key(struct kbytes key) {
    struct kstr prefix = KSTR(SCHEDULER_LETTER_KEY);
    return key.len >= prefix.len && !memcmp(key.p, prefix.s, (size_t)prefix.len);
}

static const char *time_header_of(struct kbytes key) {
    return scheduler_state_is_letter_key(key) ? "letter" : "due";
}

struct producer_record scheduler_state_wrap(struct kbytes key, int64_t due_ms,
                                            const struct producer_record *record, struct arena *arena) {
    struct producer_record stored = {key, record->value,
                                     allocate_headers(OWN_HEADERS + record->headers_n, arena)};
    scheduler_record_add_header(&stored, time_header_of(key), text_format(arena, "%" PRId64, due_ms));

    /* A null value would be a tombstone here. */
    if (record->value.len < 0) {
        stored.value = bytes_of("");
        scheduler_record_add_header(&stored, "null", "");
    }

    struct kstr name = KSTR("key");
    stored.headers[stored.headers_n++] =
        (struct record_header){name.s, record->key.p, name.len, record->key.len};
    for (int32_t i = 0; i < record->headers_n; i++) stored.headers[stored.headers_n++] = record->headers[i];
    return stored;
}

/* Removes the record's first header if that has the name, and returns it. Otherwise NULL. */
static const struct record_header *take_header(struct producer_record *record, const char *name) {
    if (!record->headers_n || !kstr_is((struct kstr){record->headers->key, record->headers->key_len}, name))
        return NULL;

    record->headers_n--;
    return record->headers++;
}

bool scheduler_state_unwrap(const struct producer_record *stored, int64_t *due_ms,
                            struct producer_record *out) {
    *out = (struct producer_record){
        .value = stored->value, .headers = stored->headers, .headers_n = stored->headers_n};
    const struct record_header *due = take_header(out, time_header_of(stored->key));
    if (take_header(out, "null")) out->value = KBYTES_NULL;
    const struct record_header *key = take_header(out, "key");
    if (!due || !due->value || !key || stored->value.len < 0) return false;

    out->key = key->value ? (struct kbytes){key->value, key->value_len} : KBYTES_NULL;
    return !number_parse((struct kstr){due->value, due->value_len}, 0, INT64_MAX, due_ms);
}

/* ---- the position and the owner ---- */

struct producer_record scheduler_state_position(const struct scheduler_position *position,
                                                struct arena *arena) {
    char id[UUID_TEXT];
    const char *json =
        text_format(arena,
                    "{\"topic_id\":\"%s\",\"offset\":%" PRId64 ",\"epoch\":%" PRId64 ",\"timestamp\":%" PRId64
                    ",\"counter\":%" PRId64 ",\"letters\":%" PRId64 ",\"first\":[%" PRId64 ",%" PRId64
                    "],\"last\":[%" PRId64 ",%" PRId64 "],\"era\":%" PRId64 "}",
                    uuid_format(&position->topic_id, id), position->offset, position->epoch,
                    position->timestamp, position->counter, position->letters, position->first.end,
                    position->first.crc, position->last.end, position->last.crc, position->era);
    return (struct producer_record){bytes_of(POSITION_KEY), bytes_of(json)};
}

bool scheduler_state_is_position(const struct record *record) {
    return kstr_is((struct kstr){(const char *)record->key, record->key_len}, POSITION_KEY);
}

/* Earlier versions wrote none. */
static bool read_fingerprint(const struct jvalue *pair, struct scheduler_fingerprint *out) {
    return jvalue_is_absent(pair) || (jvalue_integer(jvalue_item(pair, 0), 0, INT64_MAX, &out->end) &&
                                      jvalue_integer(jvalue_item(pair, 1), 0, UINT32_MAX, &out->crc));
}

static bool read_position(struct kbytes value, struct scheduler_position *out) {
    struct arena arena;
    struct jvalue json;
    struct jvalue_rules rules = {.c_strings = true};
    arena_init(&arena, POSITION_MEMORY);

    bool is_read = value.len > 0 &&
                   !jvalue_parse_with((const char *)value.p, (size_t)value.len, rules, &arena, &json, NULL) &&
                   !uuid_parse(jvalue_text(jvalue_get(&json, "topic_id")) ?: "", &out->topic_id) &&
                   jvalue_integer(jvalue_get(&json, "offset"), 0, INT64_MAX, &out->offset) &&
                   jvalue_integer(jvalue_get(&json, "epoch"), -1, INT32_MAX, &out->epoch) &&
                   jvalue_integer(jvalue_get(&json, "timestamp"), -1, INT64_MAX, &out->timestamp) &&
                   jvalue_integer(jvalue_get(&json, "counter"), 0, INT64_MAX / 2, &out->counter) &&
                   jvalue_integer(jvalue_get(&json, "letters"), 0, INT64_MAX / 2, &out->letters) &&
                   read_fingerprint(jvalue_get(&json, "first"), &out->first) &&
                   read_fingerprint(jvalue_get(&json, "last"), &out->last);
    if (is_read && !jvalue_integer(jvalue_get(&json, "era"), 0, ERA_LAST, &out->era))
        out->era = era_of((int32_t)out->epoch); /* an earlier version's */

    arena_free(&arena);
    return is_read;
}

struct producer_record scheduler_state_owner(const char *owner, const char *target, struct arena *arena) {
    struct producer_record record = {bytes_of(OWNER_KEY), bytes_of(owner), allocate_headers(1, arena)};
    scheduler_record_add_header(&record, "topic", target);
    return record;
}

/* ---- applying ---- */

static void apply_owner(struct scheduler_state *state, struct producer_record record) {
    const struct record_header *target = take_header(&record, "topic");
    free(state->owner);
    free(state->target);

    state->owner = record.value.p ? xstrndup((const char *)record.value.p, (size_t)record.value.len) : NULL;
    state->target = target && target->value ? xstrndup(target->value, (size_t)target->value_len) : NULL;
}

static void apply_record(struct scheduler_state *state, const struct producer_record *record, int64_t bytes) {
    struct kstr key = {(const char *)record->key.p, record->key.len};
    struct timetable *table = scheduler_state_is_letter_key(record->key) ? &state->letters : &state->waiting;
    struct producer_record ignored;
    int64_t due_ms;

    if (key.len < 0) {
        state->foreign_records++;
    } else if (kstr_is(key, POSITION_KEY)) {
        state->position = (struct scheduler_position){0};
        state->has_foreign_position =
            record->value.len >= 0 && !read_position(record->value, &state->position);
    } else if (kstr_is(key, OWNER_KEY)) {
        apply_owner(state, *record);
    } else if (scheduler_state_unwrap(record, &due_ms, &ignored)) {
        timetable_put(table, record->key, due_ms, record->offset, (uint32_t)bytes);
    } else {
        /* Compaction lets a foreign record replace a waiting one, as it does a tombstone. */
        timetable_remove(table, record->key);
        state->foreign_records += record->value.len >= 0;
    }
}

void scheduler_state_apply(struct scheduler_state *state, const struct producer_record *record) {
    apply_record(state, record, (int64_t)producer_record_bytes(record));
}

void scheduler_state_replay(struct scheduler_state *state, const struct record *record) {
    struct record_header headers[OWN_HEADERS];
    struct producer_record view = view_record(record, headers, OWN_HEADERS);
    apply_record(state, &view, scheduler_record_bytes(record) - BATCH_HEADER);
}

void scheduler_state_free(struct scheduler_state *state) {
    timetable_free(&state->waiting);
    timetable_free(&state->letters);
    free(state->owner);
    free(state->target);
    *state = (struct scheduler_state){state->waiting, state->letters};
}
