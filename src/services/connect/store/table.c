/* A read asks for the topic's leaders, then for the partitions' ends, and fetches only where there is more.
 * The ends are high watermarks: a committed record may lie behind somebody else's open transaction, and a
 * reader that stopped at the last stable offset would not know that it had missed one. */
#include "services/connect/store/table.h"

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/admin/offsets.h"
#include "client/fetch/replay.h"
#include "kafka/wire/kerr.h"

enum {
    TABLE_BYTES_MAX = 256 << 20,
    TEXT_MAX = 4 << 20,
    /* A reader that has been away for long may have missed tombstones, which last a day by default. */
    FRESH_MS = 60 * 60000,
    OPEN_WAIT_MS = 300, /* of one read, for open transactions */
    RETRY_MS = 50,
};

void connect_table_init(struct connect_table *table, const char *topic) {
    *table = (struct connect_table){.topic = topic};
    mutex_init(&table->lock);
    hashmap_init(&table->entries, clock_entropy());
}

void connect_table_free(struct connect_table *table) {
    hashmap_free_with_values(&table->entries);
    vec_free(&table->partitions);
    mutex_destroy(&table->lock);
}

/* ---- entries ---- */

static size_t size_of_entry(const struct connect_entry *entry) {
    return sizeof *entry + (size_t)entry->key.len + (size_t)entry->value.len + (size_t)entry->note.len + 3;
}

static void forget_entries(struct connect_table *table) {
    if (!table->partitions.n) return;

    hashmap_free_with_values(&table->entries);
    hashmap_init(&table->entries, clock_entropy());
    table->partitions.n = 0;
    table->bytes = 0;
    table->complete_ms = 0;
    table->version++;
    table->removals++;
}

static struct kstr find_header(const struct record *record, const char *name) {
    const uint8_t *at = record->headers;
    int32_t left = record->header_count;
    struct record_header header;
    while (left > 0 && record_next_header(&at, record->headers + record->headers_len, &left, &header)) {
        if (header.value && kstr_is((struct kstr){header.key, header.key_len}, name))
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
static int64_t estimate_written_ms(const struct connect_table *table, int64_t timestamp) {
    int64_t wall_ms = clock_wall_ms(), written_ms = clock_mono_ms();
    if (timestamp >= 0 && timestamp < wall_ms) written_ms -= wall_ms - timestamp;
    return table->complete_ms && written_ms < table->complete_ms ? table->complete_ms : written_ms;
}

struct reading {
    struct connect_table *table;
    bool is_full, is_void, is_damaged;
};

static void apply_record(void *context, const struct record *record) {
    struct reading *reading = context;
    struct connect_table *table = reading->table;
    if (record->key_len <= 0 || reading->is_full) return;

    if (table->awaited_writer && kstr_is(find_header(record, CONNECT_WRITER_HEADER), table->awaited_writer))
        table->has_seen_writer = true;
    table->version++;

    struct connect_entry *old = hashmap_del(&table->entries, record->key, (size_t)record->key_len);
    if (old) table->bytes -= size_of_entry(old);
    if (old && !record->value) table->removals++;
    free(old);
    if (!record->value) return;

    struct connect_entry draft = {{(const char *)record->key, record->key_len},
                                  {(const char *)record->value, record->value_len},
                                  find_header(record, CONNECT_NOTE_HEADER),
                                  record->offset,
                                  estimate_written_ms(table, record->timestamp)};
    size_t size = size_of_entry(&draft);
    struct connect_entry *entry = table->bytes + size <= TABLE_BYTES_MAX ? malloc(size) : NULL;
    reading->is_full = !entry;
    if (!entry) return;

    char *place = (char *)(entry + 1);
    *entry = draft;
    move_text(&entry->key, &place);
    move_text(&entry->value, &place);
    move_text(&entry->note, &place);
    hashmap_put(&table->entries, entry->key.s, (size_t)entry->key.len, entry);
    table->bytes += size;
}

const struct connect_entry *connect_table_get(const struct connect_table *table, const char *prefix,
                                              const char *name) {
    char *key = xasprintf("%s%s", prefix, name);
    const struct connect_entry *entry = hashmap_get(&table->entries, key, strlen(key));
    free(key);
    return entry;
}

const char *connect_entry_name(const struct connect_entry *entry, const char *prefix) {
    size_t len = strlen(prefix);
    if (strncmp(entry->key.s, prefix, len) != 0 || strlen(entry->key.s) != (size_t)entry->key.len)
        return NULL;
    return entry->key.s + len;
}

const struct jvalue *connect_entry_parse(struct kstr text, struct arena *arena) {
    return jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){.lenient = true}, arena, NULL);
}

/* ---- reading ---- */

/* Records have been deleted. If any of this partition's were read before, they may be among them. */
static void note_restart(void *context, int64_t offset) {
    struct reading *reading = context;
    reading->is_void = true;
}

static bool check_fetch(void *context, const struct admin_fetch *fetch) {
    struct reading *reading = context;
    if (fetch->unreadable) {
        LOG_LIMITED(LOG_ERROR, "connect", ADMIN_DAMAGED, reading->table->topic, fetch->partition,
                    (long long)fetch->damaged_offset);
        reading->is_damaged = !reading->table->passes_damage;
    }
    return !reading->is_full && !reading->is_damaged;
}

static int16_t read_partition(struct connect_table *table, struct admin *admin, const struct offset_at *end) {
    struct connect_table_partition *partition = &table->partitions.at[end->partition];
    struct reading reading = {table};
    struct replay replay = {.fetch = {.topic = end->topic,
                                      .partition = end->partition,
                                      .leader = end->leader,
                                      .from = partition->next,
                                      .each = apply_record,
                                      .ctx = &reading},
                            .restart = note_restart,
                            .fetched = check_fetch};
    struct admin_fetch *fetch = &replay.fetch;
    bool is_first_read = !partition->next;

    for (int64_t until_ms = clock_mono_ms() + OPEN_WAIT_MS; partition->next != end->offset;) {
        int16_t code = replay_to_end(admin, &replay);
        if (reading.is_full || (reading.is_void && !is_first_read)) {
            forget_entries(table);
            return reading.is_full ? KERR_RECORD_LIST_TOO_LARGE : KERR_OFFSET_NOT_AVAILABLE;
        }
        if (reading.is_damaged) code = KERR_CORRUPT_MESSAGE;
        partition->next = code ? fetch->from : fetch->next;
        if (code) return code;

        /* Compaction may have left nothing between here and the end. */
        bool is_drained = fetch->next == fetch->from && fetch->last_stable >= end->offset;
        if (fetch->next >= end->offset || is_drained) break;
        if (clock_mono_ms() >= until_ms) {
            table->is_whole = false;
            break;
        }
        fetch->from = fetch->next;
        fetch->wait_ms = OPEN_WAIT_MS;
    }
    return 0;
}

static int16_t read_partitions(struct connect_table *table, struct admin *admin,
                               const struct metadata_response *metadata) {
    int n;
    struct offset_at *ends = offsets_of_topics(admin, metadata, OFFSET_LATEST, &n);
    if (!ends || !n) return KERR_LEADER_NOT_AVAILABLE;
    if (offsets_ask(admin, ends, n, false)) return KERR_NETWORK_EXCEPTION;
    while (table->partitions.n < n) vec_push(&table->partitions, (struct connect_table_partition){0});

    for (int i = 0; i < n; i++) {
        if (ends[i].partition < 0 || ends[i].partition >= n) return KERR_UNKNOWN_SERVER_ERROR;
        table->partitions.at[ends[i].partition].leader = ends[i].leader;

        int16_t code = ends[i].error;
        if (!code) code = read_partition(table, admin, &ends[i]);
        if (code) return code;
    }
    return 0;
}

static int16_t read_topic(struct connect_table *table, struct admin *admin) {
    struct metadata_response metadata;
    int16_t code = ask_topics(admin, (struct kstr[]){kstr_of(table->topic)}, 1, &metadata);
    if (code) return code;
    if (metadata.topics_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    code = metadata.topics->error_code;
    if (code && code != KERR_UNKNOWN_TOPIC_OR_PARTITION) return code;

    bool is_stale = clock_mono_ms() - table->read_ms > FRESH_MS;
    if (code || is_stale || !uuid_equal(&table->id, &metadata.topics->topic_id)) forget_entries(table);
    if (!table->partitions.n) table->read_ms = clock_mono_ms();
    table->id = metadata.topics->topic_id;
    table->exists = !code;
    table->is_whole = true;
    if (!table->exists) return 0;

    int64_t began_ms = clock_mono_ms();
    code = read_partitions(table, admin, &metadata);
    if (!code) table->read_ms = clock_mono_ms();
    if (!code) table->complete_ms = began_ms;
    return code;
}

int16_t connect_table_read(struct connect_table *table, struct admin *admin, struct connect_error *error) {
    int16_t code = read_topic(table, admin);
    if (code == KERR_RECORD_LIST_TOO_LARGE)
        connect_fail(error, OE_AGAIN, "The topic %s holds more than %d MiB of state", table->topic,
                     TABLE_BYTES_MAX >> 20);
    else if (code)
        connect_cluster_fail(admin, code, error, "Cannot read the topic %s", table->topic);

    /* The node that has answered may be cut off, and keep naming former leaders. */
    if (code && client_retriable(code)) client_move_on(admin->client);
    return code;
}

int connect_table_lock(struct connect_table *table, struct admin *admin, int patience_ms,
                       struct connect_error *error) {
    int64_t until_ms = clock_mono_ms() + patience_ms;
    for (;; clock_sleep_ms(RETRY_MS)) {
        if (!mutex_lock_until(&table->lock, (until_ms + CONNECT_CALL_MS) * 1000000))
            return connect_fail(error, OE_AGAIN, "Reading the topic %s takes long", table->topic);

        int16_t code = connect_table_read(table, admin, error);
        bool is_late = clock_mono_ms() >= until_ms;
        if (!code && (table->is_whole || is_late)) return 0;

        mutex_unlock(&table->lock);
        if (code && (is_late || !client_retriable(code))) return OE_AGAIN;
    }
}

void connect_table_unlock(struct connect_table *table) { mutex_unlock(&table->lock); }

/* ---- writing ---- */

void connect_json_init(struct json *json) {
    *json = (struct json){.escapes = ESCAPES_JACKSON_BYTES};
    strbuf_init(&json->out, TEXT_MAX);
}

static struct kbytes take_text(struct connect_records *records, struct json *json) {
    if (!strbuf_ok(&json->out)) records->is_too_large = true;
    return (struct kbytes){(const uint8_t *)json->out.s, (int32_t)json->out.len};
}

void connect_records_add(struct connect_records *records, char *key, struct json *value, struct json *note) {
    struct producer_record record = {.key = {(const uint8_t *)key, (int32_t)strlen(key)},
                                     .value = value ? take_text(records, value) : KBYTES_NULL,
                                     .partition = -1,
                                     .timestamp = clock_wall_ms()};
    if (note) {
        struct kbytes text = take_text(records, note);
        record.headers = xmalloc(sizeof *record.headers);
        record.headers[record.headers_n++] =
            (struct record_header){CONNECT_NOTE_HEADER, text.p, sizeof CONNECT_NOTE_HEADER - 1, text.len};
    }
    vec_push(&records->list, record);
}

void connect_records_free(struct connect_records *records) {
    vec_each (record, &records->list) {
        free((void *)record->key.p);
        free((void *)record->value.p);
        if (record->headers) free((void *)record->headers->value);
        free(record->headers);
    }
    vec_free(&records->list);
    records->is_too_large = false;
}

int connect_table_write(const struct connect_table *table, struct admin *admin,
                        struct connect_records *records, struct connect_error *error) {
    int16_t code = KERR_MESSAGE_TOO_LARGE;
    if (!records->is_too_large)
        code = producer_write(producer_of_client(admin->client),
                              &(struct producer_write){.topic = kstr_of(table->topic),
                                                       .records = records->list.at,
                                                       .records_n = records->list.n,
                                                       .arena = &admin->arena,
                                                       .request_timeout_ms = CONNECT_CALL_MS,
                                                       .retry_ms = CONNECT_CALL_MS});
    return code ? connect_cluster_fail(admin, code, error, "Cannot write to the topic %s", table->topic) : 0;
}
