#include "services/connect/connectors/scheduler/state.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/json/value.h"
#include "base/mem.h"
#include "base/number.h"
#include "kafka/config/text.h"
#include "kafka/link/state.h"

#define ID_KEY "id:"
#define DONE_KEY "done:"
#define POSITION_KEY "position"
#define OWNER_KEY "owner"

enum { ID_PARTS_COMPARED = 4, OWN_HEADERS = 3, HEADER_BYTES = 10, POSITION_MEMORY = 1 << 20 };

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

static bool has_prefix(struct kbytes key, struct kstr prefix) {
    return key.len >= prefix.len && !memcmp(key.p, prefix.s, (size_t)prefix.len);
}

bool scheduler_state_is_letter_key(struct kbytes key) { return has_prefix(key, KSTR(SCHEDULER_LETTER_KEY)); }

struct kstr scheduler_record_id(const struct producer_record *record, const char *header) {
    for (int32_t i = record->headers_n - 1; i >= 0; i--) {
        const struct record_header *one = &record->headers[i];
        if (!kstr_is((struct kstr){one->key, one->key_len}, header)) continue;
        if (one->value_len <= 0 || one->value_len > SCHEDULER_ID_BYTES) break;
        return (struct kstr){one->value, one->value_len};
    }
    return KSTR_NULL;
}

/* An id is ORIGIN-OFFSET-EPOCH-CHECKSUM-TAG. The key leaves the tag out, because a copy of the input may lack
 * it. */
struct kbytes scheduler_state_done_key(struct kstr id, bool is_letter, struct arena *arena) {
    int len = 0;
    for (int parts = 0; len < id.len; len++)
        if (id.s[len] == '-' && ++parts == ID_PARTS_COMPARED) break;
    return bytes_of(text_format(arena, DONE_KEY "%s%.*s", is_letter ? "letter:" : "", len, id.s));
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
    char id[UUID_TEXT], text[POSITION_TEXT_MAX];
    const struct reader_position *read = &position->read;

    /* `epoch`, `timestamp` and `last` are for earlier versions. */
    const char *json = text_format(
        arena,
        "{\"topic_id\":\"%s\",\"offset\":%" PRId64 ",\"read\":\"%s\",\"epoch\":%d,\"timestamp\":%" PRId64
        ",\"counter\":%" PRId64 ",\"letters\":%" PRId64 ",\"last\":[%" PRId64 ",%" PRIu32 "],\"era\":%" PRId64
        ",\"origin\":%" PRIu32 "}",
        uuid_format(&position->topic_id, id), read->offset, reader_position_format(read, text).s,
        reader_position_last_epoch(read).epoch, INT64_MAX, position->counter, position->letters,
        read->has_checksum ? read->checksum_offset + 1 : 0, read->checksum, position->era, position->origin);
    return (struct producer_record){bytes_of(POSITION_KEY), bytes_of(json)};
}

bool scheduler_position_equal(const struct scheduler_position *a, const struct scheduler_position *b) {
    char a_text[POSITION_TEXT_MAX], b_text[POSITION_TEXT_MAX];
    return uuid_equal(&a->topic_id, &b->topic_id) && a->counter == b->counter && a->letters == b->letters &&
           a->era == b->era &&
           kstr_equal(reader_position_format(&a->read, a_text), reader_position_format(&b->read, b_text));
}

/* Earlier versions wrote only the epoch, and perhaps the last record's offset plus 1 with its checksum. */
static struct reader_position read_place(const struct jvalue *json, int64_t offset, int32_t epoch) {
    struct reader_position read =
        reader_position_of_commit(offset, epoch, jvalue_kstr(jvalue_get(json, "read")));
    const struct jvalue *last = jvalue_get(json, "last");
    int64_t end, checksum;

    if (!jvalue_is_absent(last) && jvalue_integer(jvalue_item(last, 0), 1, offset, &end) &&
        jvalue_integer(jvalue_item(last, 1), 0, UINT32_MAX, &checksum)) {
        read.has_checksum = true;
        read.checksum_offset = end - 1;
        read.checksum = (uint32_t)checksum;
    }
    return read;
}

static bool read_position(struct kbytes value, struct scheduler_position *out) {
    struct arena arena;
    struct jvalue json;
    struct jvalue_rules rules = {.c_strings = true};
    int64_t offset, epoch, origin;
    arena_init(&arena, POSITION_MEMORY);

    bool is_read = value.len > 0 &&
                   !jvalue_parse_with((const char *)value.p, (size_t)value.len, rules, &arena, &json, NULL) &&
                   !uuid_parse(jvalue_text(jvalue_get(&json, "topic_id")) ?: "", &out->topic_id) &&
                   jvalue_integer(jvalue_get(&json, "offset"), 0, INT64_MAX, &offset) &&
                   jvalue_integer(jvalue_get(&json, "epoch"), -1, INT32_MAX, &epoch) &&
                   jvalue_integer(jvalue_get(&json, "counter"), 0, INT64_MAX / 2, &out->counter) &&
                   jvalue_integer(jvalue_get(&json, "letters"), 0, INT64_MAX / 2, &out->letters);
    if (is_read) out->read = read_place(&json, offset, (int32_t)epoch);
    if (is_read && !jvalue_integer(jvalue_get(&json, "era"), 0, ERA_LAST, &out->era))
        out->era = era_of((int32_t)epoch); /* an earlier version's */
    if (is_read && jvalue_integer(jvalue_get(&json, "origin"), 1, UINT32_MAX, &origin))
        out->origin = (uint32_t)origin;
    else if (is_read)
        out->origin = get_u32(out->topic_id.b) ?: 1;

    arena_free(&arena);
    return is_read;
}

static const char *ends_header_of(enum scheduler_topic topic) {
    return topic == SCHEDULER_TARGET ? "ends" : "letters";
}

struct producer_record scheduler_state_owner(const char *owner, const char *target,
                                             const struct kbytes ends[SCHEDULER_TOPICS],
                                             struct arena *arena) {
    struct producer_record record = {bytes_of(OWNER_KEY), bytes_of(owner),
                                     allocate_headers(OWN_HEADERS, arena)};
    scheduler_record_add_header(&record, "topic", target);
    for (enum scheduler_topic topic = SCHEDULER_LETTERS; topic <= SCHEDULER_TARGET; topic++) {
        struct kstr name = kstr_of(ends_header_of(topic));
        if (ends[topic].len > 0)
            record.headers[record.headers_n++] = (struct record_header){
                name.s, copy_bytes(ends[topic].p, (size_t)ends[topic].len, arena), name.len, ends[topic].len};
    }
    return record;
}

/* ---- applying ---- */

static void apply_owner(struct scheduler_state *state, struct producer_record record) {
    const struct record_header *target = take_header(&record, "topic");
    free(state->owner);
    free(state->target);

    for (enum scheduler_topic topic = SCHEDULER_LETTERS; topic <= SCHEDULER_TARGET; topic++) {
        const struct record_header *ends = take_header(&record, ends_header_of(topic));
        size_t len = ends && ends->value ? (size_t)ends->value_len : 0;
        free((void *)state->ends[topic].p);
        state->ends[topic] =
            (struct kbytes){len ? memcpy(xmalloc(len), ends->value, len) : NULL, (int32_t)len};
    }
    state->ends_ms = record.timestamp;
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
    } else if (has_prefix(record->key, KSTR(DONE_KEY))) {
        if (record->value.len >= 0)
            timetable_put(&state->done, record->key, 0, record->offset, 0);
        else
            timetable_remove(&state->done, record->key);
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
    timetable_free(&state->done);
    for (int i = 0; i < SCHEDULER_TOPICS; i++) free((void *)state->ends[i].p);
    free(state->owner);
    free(state->target);
    *state = (struct scheduler_state){state->waiting, state->letters, state->done};
}
