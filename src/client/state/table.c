/* A change is guarded (append.h), which keeps it apart from all other guarded changes. But an earlier
 * release, Kafka Connect or `ottla produce` may write without a guard, between a decision and its batch. The
 * batch then lands at a later offset than its writer expects, and may have overwritten what it has never
 * seen. So its writer takes it back, and decides again. */
#include "client/state/table.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "client/admin/access/hidden.h"
#include "client/fetch/replay.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"

/* A random number in the first record of a change, by which its writer distinguishes it from an equal
 * change. */
#define WRITER_HEADER "ottla.writer"

enum {
    TABLE_BYTES_MAX = 256 << 20,
    FETCH_BYTES = 1 << 20,
    OPEN_WAIT_MS = 300, /* how long one read waits for open transactions */
    READ_PAUSE_MS = 50,
    CHANGE_PAUSE_MS = 20,
    WRITER_DIGITS = 16,
    NS_PER_MS = 1000000,
};

/* ---- entries ---- */

static size_t size_of_entry(const struct state_entry *entry) {
    return sizeof *entry + (size_t)entry->key.len + (size_t)entry->value.len + (size_t)entry->note.len + 3;
}

struct kstr state_record_note(const struct record *record) {
    const uint8_t *at = record->headers;
    int32_t left = record->header_count;
    struct record_header header;
    while (left > 0 && record_next_header(&at, record->headers + record->headers_len, &left, &header)) {
        if (header.value && kstr_is((struct kstr){header.key, header.key_len}, STATE_NOTE_HEADER))
            return (struct kstr){header.value, header.value_len};
    }
    return KSTR("");
}

/* Copies the text to *place, and moves that on. */
static void move_text(struct kstr *text, char **place) {
    memcpy(*place, text->s, (size_t)text->len);
    (*place)[text->len] = 0;
    text->s = *place;
    *place += text->len + 1;
}

/* The writer's clock may differ from this one. But the record came between the last read and now. */
static int64_t estimate_written_ms(const struct state_table *table, int64_t timestamp) {
    int64_t wall_ms = clock_wall_ms(), written_ms = clock_mono_ms();
    if (timestamp >= 0 && timestamp < wall_ms) written_ms -= wall_ms - timestamp;
    return table->complete_ms && written_ms < table->complete_ms ? table->complete_ms : written_ms;
}

/* false: the table is full. */
static bool apply_record(void *context, const struct record *record) {
    struct state_table *table = context;
    if (record->key_len <= 0) return true;
    struct kstr key = {(const char *)record->key, record->key_len};
    if (table->only_prefix && !kstr_begins_with(key, table->only_prefix)) return true;
    table->version++;

    struct state_entry *old = hashmap_del(&table->entries, record->key, (size_t)record->key_len);
    int64_t first_offset = old ? old->first_offset : record->offset;
    if (old) table->bytes -= size_of_entry(old);
    if (old && !record->value) table->removals++;
    free(old);
    if (!record->value) return true;

    struct state_entry draft = {.key = key,
                                .value = {(const char *)record->value, record->value_len},
                                .note = state_record_note(record),
                                .offset = record->offset,
                                .first_offset = first_offset,
                                .timestamp = record->timestamp,
                                .written_ms = estimate_written_ms(table, record->timestamp)};
    size_t size = size_of_entry(&draft);
    struct state_entry *entry = table->bytes + size <= TABLE_BYTES_MAX ? malloc(size) : NULL;
    if (!entry) return false;

    char *place = (char *)(entry + 1);
    *entry = draft;
    move_text(&entry->key, &place);
    move_text(&entry->value, &place);
    move_text(&entry->note, &place);
    hashmap_put(&table->entries, entry->key.s, (size_t)entry->key.len, entry);
    table->bytes += size;
    return true;
}

static void forget_entries(void *context) {
    struct state_table *table = context;
    table->complete_ms = 0;
    if (!table->entries.count) return;

    hashmap_free_with_values(&table->entries);
    hashmap_init(&table->entries, clock_entropy());
    table->bytes = 0;
    table->version++;
    table->removals++;
}

const struct state_entry *state_table_get(const struct state_table *table, const char *prefix,
                                          const char *name) {
    char *key = xasprintf("%s%s", prefix, name);
    const struct state_entry *entry = hashmap_get(&table->entries, key, strlen(key));
    free(key);
    return entry;
}

const char *state_entry_name(const struct state_entry *entry, const char *prefix) {
    size_t len = strlen(prefix);
    if (strncmp(entry->key.s, prefix, len) != 0 || strlen(entry->key.s) != (size_t)entry->key.len)
        return NULL;
    return entry->key.s + len;
}

/* ---- reading ---- */

static bool is_broker_silent(void *context, int32_t broker) {
    const struct state_table *table = context;
    return table->is_silent && table->is_silent(table->ctx, broker);
}

void state_table_init(struct state_table *table, const struct state_topic *topic) {
    *table = (struct state_table){.topic = *topic,
                                  .reader = {.topic = &table->topic,
                                             .each = apply_record,
                                             .start_over = forget_entries,
                                             .is_silent = is_broker_silent,
                                             .ctx = table,
                                             .transaction_wait_ms = OPEN_WAIT_MS}};
    mutex_init(&table->lock);
    hashmap_init(&table->entries, clock_entropy());
}

void state_table_free(struct state_table *table) {
    hashmap_free_with_values(&table->entries);
    state_reader_free(&table->reader);
    free(table->only_prefix);
    mutex_destroy(&table->lock);
}

void state_table_trust_leader(struct state_table *table) { table->reader.trusts_leader = true; }

int64_t state_table_end(const struct state_table *table) { return state_reader_place(&table->reader).end; }

bool state_table_is_copied(const struct state_table *table, const struct state_entry *entry) {
    return entry->offset < state_reader_copied_end(&table->reader);
}

int32_t state_table_era(const struct state_table *table) { return state_reader_era(&table->reader); }

bool state_table_has_own_batch(const struct state_table *table, int32_t era) {
    return state_reader_has_own_batch(&table->reader, era);
}

/* One attempt, with the lock. */
static int16_t read_to_end(struct state_table *table, struct admin *admin, struct state_message *message) {
    const struct state_reader *reader = &table->reader;
    int64_t began_ms = clock_mono_ms();
    int16_t code = state_reader_catch_up(&table->reader, admin, message);
    if (code == KERR_RECORD_LIST_TOO_LARGE) forget_entries(table); /* to give the memory back */
    if (code) return code;

    table->exists = reader->exists;
    table->is_mirror = reader->is_mirror;
    table->id = reader->leaders.at[0].topic_id;
    table->is_complete = !reader->has_open_transaction;
    table->complete_ms = table->exists ? began_ms : 0;
    return 0;
}

static bool is_out_of_time(const struct state_table *table, int64_t until_ms) {
    return clock_mono_ms() >= until_ms || (table->is_cancelled && *table->is_cancelled);
}

int16_t state_table_lock(struct state_table *table, struct admin *admin, int max_wait_ms,
                         struct state_message *message) {
    for (int64_t until_ms = clock_mono_ms() + max_wait_ms;; clock_sleep_ms(READ_PAUSE_MS)) {
        if (!mutex_lock_until(&table->lock, (until_ms + admin->timeout_ms) * NS_PER_MS))
            return state_say(message, KERR_REQUEST_TIMED_OUT, "reading the topic %s takes too long",
                             table->topic.name);

        int16_t code = read_to_end(table, admin, message);
        bool is_late = is_out_of_time(table, until_ms);
        if (!code && (table->is_complete || is_late)) return 0;

        mutex_unlock(&table->lock);
        if (code && (is_late || !state_is_retriable(code))) return code;
    }
}

void state_table_unlock(struct state_table *table) { mutex_unlock(&table->lock); }

/* ---- batches ---- */

/* Takes over the bytes. note.p NULL: there is none. */
static void add_record(struct state_batch *batch, struct kbytes key, struct kbytes value,
                       struct kbytes note) {
    struct producer_record record = {
        .key = key, .value = value, .partition = -1, .timestamp = clock_wall_ms()};
    if (note.p) {
        record.headers = xmalloc(sizeof *record.headers);
        record.headers[record.headers_n++] =
            (struct record_header){STATE_NOTE_HEADER, note.p, sizeof STATE_NOTE_HEADER - 1, note.len};
    }
    vec_push(&batch->list, record);
}

static struct kbytes take_json(struct state_batch *batch, struct json *json) {
    if (!json) return KBYTES_NULL;

    if (!strbuf_ok(&json->out)) batch->is_too_large = true;
    return (struct kbytes){(const uint8_t *)json->out.s, (int32_t)json->out.len};
}

void state_batch_add(struct state_batch *batch, char *key, struct json *value, struct json *note) {
    struct kbytes key_bytes = {(const uint8_t *)key, (int32_t)strlen(key)};
    add_record(batch, key_bytes, take_json(batch, value), take_json(batch, note));
}

void state_batch_free(struct state_batch *batch) {
    vec_each (record, &batch->list) {
        free((void *)record->key.p);
        free((void *)record->value.p);
        if (record->headers) free((void *)record->headers->value);
        free(record->headers);
    }
    vec_free(&batch->list);
    batch->is_too_large = false;
}

/* ---- changing ---- */

/* One call of state_table_change, which holds the table's lock. */
struct change {
    struct state_table *table;
    struct admin *admin;
    int64_t until_ms;
    struct state_message *message;
};

/* At the place to which the table has been read. */
static int16_t append_batch(const struct change *change, struct state_batch *batch, int64_t *offset) {
    const struct state_table *table = change->table;
    const char *name = table->topic.name;
    if (!table->is_complete)
        return state_say(change->message, KERR_REQUEST_TIMED_OUT, "a transaction is open in the topic %s",
                         name);

    char writer[WRITER_DIGITS + 1];
    snprintf(writer, sizeof writer, "%016" PRIx64, clock_entropy());
    struct producer_record *first = batch->list.at, original = *first;
    struct record_header headers[2] = {{WRITER_HEADER, writer, sizeof WRITER_HEADER - 1, WRITER_DIGITS}};
    if (original.headers_n) headers[1] = *original.headers;
    first->headers = headers;
    first->headers_n++;

    struct state_place place = state_reader_place(&table->reader);
    int16_t code = KERR_MESSAGE_TOO_LARGE;
    if (!batch->is_too_large)
        code = state_append_if_unchanged(&table->topic, change->admin, &place, &batch->list, change->until_ms,
                                         offset);
    *first = original;

    if (code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER)
        return state_say(change->message, code, "other processes keep writing to the topic %s first", name);
    return code ? state_fail(change->message, change->admin, code, "write to", name) : 0;
}

/* Pauses if it returns true. */
static bool may_try_again(const struct change *change, int16_t code) {
    if (code != KERR_OUT_OF_ORDER_SEQUENCE_NUMBER && !state_is_retriable(code)) return false;
    if (is_out_of_time(change->table, change->until_ms)) return false;

    clock_sleep_ms(CHANGE_PAUSE_MS);
    return true;
}

static struct kbytes copy_bytes(const void *bytes, int32_t len) {
    uint8_t *copy = xmalloc((size_t)len + 1);
    memcpy(copy, bytes, (size_t)len);
    return (struct kbytes){copy, len};
}

static const struct state_entry *entry_of(const struct state_table *table,
                                          const struct producer_record *record) {
    return hashmap_get(&table->entries, record->key.p, (size_t)record->key.len);
}

/* Adds what the table has under the record's key. */
static void add_current(struct state_batch *batch, const struct state_table *table,
                        const struct producer_record *record) {
    const struct state_entry *entry = entry_of(table, record);
    add_record(batch, copy_bytes(record->key.p, record->key.len),
               entry ? copy_bytes(entry->value.s, entry->value.len) : KBYTES_NULL,
               entry && entry->note.len ? copy_bytes(entry->note.s, entry->note.len) : KBYTES_NULL);
}

static void peek_at_record(void *table, const struct record *record) { (void)apply_record(table, record); }

/* Applies the records from *from up to `to`. The reader keeps its place, and will apply them again. */
static int16_t peek_until(const struct change *change, int64_t *from, int64_t to) {
    struct state_table *table = change->table;
    struct leader leader = table->reader.leaders.at[0];
    int16_t code = leaders_find(&(struct leaders){change->admin, &leader, 1});

    while (!code && *from < to) {
        struct admin_fetch fetch = {
            .from = *from, .to = to, .bytes = FETCH_BYTES, .each = peek_at_record, .ctx = table};
        replay_aim(&fetch, &leader);
        code = replay_fetch(change->admin, &fetch);
        if (!code && fetch.next == *from) code = KERR_OFFSET_NOT_AVAILABLE;
        if (!code) *from = fetch.next;
    }
    return code;
}

/* Writes undo[i] unless somebody has written its key since late[i], whose batch stands at this offset. */
static int16_t undo_untouched(const struct change *change, const struct state_batch *undo,
                              const struct state_batch *late, int64_t offset) {
    struct state_batch due = {0}; /* borrows its records */
    for (int i = 0; i < late->list.n; i++) {
        const struct state_entry *entry = entry_of(change->table, &late->list.at[i]);
        bool is_untouched = entry ? entry->offset < offset + late->list.n : !late->list.at[i].value.p;
        if (is_untouched) vec_push(&due.list, undo->list.at[i]);
    }

    int64_t undone_at;
    int16_t code = 0;
    if (due.list.n) code = append_batch(change, &due, &undone_at);
    vec_free(&due.list);
    return code;
}

/* The batch stands at `offset`, behind records that the table has not read. Gives its keys the values that
 * they had just before it. */
static int16_t take_back(struct change change, const struct state_batch *late, int64_t offset) {
    struct state_table *table = change.table;
    struct uuid topic_id = table->id;
    int64_t from = state_table_end(table);
    ASSERT(offset > from);
    change.until_ms = clock_mono_ms() + change.admin->timeout_ms; /* even if the change's own time is over */

    int16_t code;
    while ((code = peek_until(&change, &from, offset)) && may_try_again(&change, code)) {}
    if (code) return state_fail(change.message, change.admin, code, "read", table->topic.name);

    struct state_batch undo = {0};
    for (int i = 0; i < late->list.n; i++) add_current(&undo, table, &late->list.at[i]);

    do {
        code = read_to_end(table, change.admin, change.message);
        if (!code && uuid_equal(&table->id, &topic_id)) code = undo_untouched(&change, &undo, late, offset);
    } while (may_try_again(&change, code));

    state_batch_free(&undo);
    return code;
}

/* For a table that has just been read. *is_over: the result is final. */
static int16_t try_batch(const struct change *change, struct state_batch *batch, bool *is_over) {
    struct state_table *table = change->table;
    const char *name = table->topic.name;
    if (!table->exists) {
        int16_t code = state_topic_create(&table->topic, change->admin, change->message);
        if (code) return code;
        return state_say(change->message, KERR_LEADER_NOT_AVAILABLE, "the topic %s is not ready yet", name);
    }

    int64_t offset;
    int16_t code = append_batch(change, batch, &offset);
    if (code || offset <= state_table_end(table)) return code;

    /* If this fails, the batch stays, and the caller must hear that it may be stored. */
    *is_over = take_back(*change, batch, offset) != 0;
    if (*is_over) return KERR_REQUEST_TIMED_OUT;
    return state_say(change->message, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER,
                     "other processes keep writing to the topic %s first", name);
}

int16_t state_table_change(struct state_table *table, struct admin *admin, state_decision *decide,
                           void *context, int max_wait_ms, struct state_message *message) {
    struct change change = {table, admin, clock_mono_ms() + max_wait_ms, message};
    int16_t code = state_table_lock(table, admin, max_wait_ms, message);
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED) hidden_log_denial(admin, table->topic.name);
    if (code) return code;

    for (bool is_over = false;; code = read_to_end(table, admin, message)) {
        struct state_batch batch = {0};
        if (!code && decide(context, table, &batch) && batch.list.n)
            code = try_batch(&change, &batch, &is_over);
        state_batch_free(&batch);
        if (is_over || !may_try_again(&change, code)) break;
    }

    state_table_unlock(table);
    return code;
}
