/* No writer is elected. A change is one batch of an idempotent producer whose id follows from the offset at
 * which its writer saw the topic end, with the sequence 0. A leader accepts each sequence of a producer once
 * (KIP-98). So of all writers that have seen the same state, one succeeds, and one that has missed a change
 * finds its id used by that change. Nobody holds a lease, so a process that dies or freezes delays nobody.
 *
 * The loser's batch is out of order, or is taken for a repeat of the winner's and acknowledged. So a writer
 * puts a random number into a header, and believes only what it reads back.
 *
 * Kafka Connect knows nothing of this. The caller makes sure that none of its workers is running. */
#include "services/connect/store/configs.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

#define CONNECTOR "connector-"
#define TARGET "target-state-"
#define RESTART "restart-connector-"

/* Far beyond the ids that a cluster gives out, and beyond the one that writes `_schemas`. */
#define FIRST_PRODUCER_ID INT64_C(0x6f74746d00000000)

enum { BATCH_MAX = 64 << 20, PLAIN_MAX = 900 << 10, RETRY_MS = 20, WRITER_TEXT = 17 };

static const char target_names[][8] = {"STARTED", "PAUSED", "STOPPED"};

int64_t connect_definition_task_revision(const struct connect_definition *definition, int task) {
    int64_t restart = task >= 0 && task < definition->restarts_n ? definition->restarts[task] : -1;
    return restart > definition->revision ? restart : definition->revision;
}

const char *connect_definition_get(const struct connect_definition *definition, const char *name) {
    for (int i = 0; i < definition->settings_n; i++)
        if (!strcmp(definition->settings[i].name, name)) return definition->settings[i].value;
    return NULL;
}

/* ---- reading ---- */

/* A record that is no JSON counts as an empty object. false: the arena is full. */
static bool parse_text(struct kstr text, struct arena *arena, struct jvalue *out) {
    struct jvalue_rules rules = {.c_strings = true, .lenient = true, .tells_nomem = true};
    int err = text.len ? jvalue_parse_with(text.s, (size_t)text.len, rules, arena, out, NULL) : OE_MALFORMED;
    if (err) *out = (struct jvalue){J_NULL};
    return err != OE_NOMEM;
}

static bool read_settings(const struct connect_entry *entry, struct arena *arena,
                          struct connect_definition *out) {
    struct jvalue value, note;
    if (!parse_text(entry->value, arena, &value) || !parse_text(entry->note, arena, &note)) return false;
    out->pinned_host = jvalue_text(jvalue_get(&note, "host"));

    const struct jvalue *properties = jvalue_get(&value, "properties");
    size_t n = jvalue_is(properties, J_OBJECT) ? properties->len : 0;
    struct connect_setting *settings = arena_calloc(arena, n + 1, sizeof *settings);
    for (size_t i = 0; settings && i < n; i++) {
        const struct jmember *member = jvalue_member_at(properties, i);
        struct connect_setting setting = {jvalue_text(&member->name), jvalue_text(&member->value)};
        if (setting.name && setting.value) settings[out->settings_n++] = setting;
    }
    out->settings = settings;
    return settings;
}

static bool read_target(const struct connect_entry *entry, struct arena *arena,
                        struct connect_definition *out) {
    struct jvalue value;
    if (!parse_text(entry->value, arena, &value)) return false;

    const struct jvalue *state = jvalue_get(&value, "state.v2");
    if (jvalue_is_absent(state)) state = jvalue_get(&value, "state");
    for (enum connect_target target = 0; target <= CONNECT_TARGET_STOPPED; target++)
        if (kstr_is(jvalue_kstr(state), target_names[target])) out->target = target;
    return true;
}

static bool read_restarts(const struct connect_entry *entry, struct arena *arena,
                          struct connect_definition *out) {
    struct jvalue note;
    if (!parse_text(entry->note, arena, &note)) return false;

    const struct jvalue *list = jvalue_get(&note, "restarts");
    uint32_t n = jvalue_count(list);
    int64_t *restarts = arena_calloc(arena, (size_t)n + 1, sizeof *restarts);
    for (uint32_t i = 0; restarts && i < n; i++)
        jvalue_integer(jvalue_item(list, i), 0, INT64_MAX, &restarts[out->restarts_n++]);
    out->restarts = restarts;
    return restarts;
}

static int fail_memory(struct connect_error *error) {
    return connect_fail(error, OE_AGAIN, "The configurations of the connectors take too much memory");
}

int connect_configs_find(const struct connect_table *table, const char *name, struct arena *arena,
                         struct connect_definition *out, struct connect_error *error) {
    const struct connect_entry *connector = connect_table_get(table, CONNECTOR, name);
    const struct connect_entry *target = connect_table_get(table, TARGET, name);
    const struct connect_entry *restart = connect_table_get(table, RESTART, name);
    if (!connector) return connect_fail(error, OE_NOTFOUND, "Connector %s not found", name);

    *out =
        (struct connect_definition){.name = arena_printf(arena, "%s", name), .revision = connector->offset};
    bool fits = out->name && read_settings(connector, arena, out);
    if (fits && target) fits = read_target(target, arena, out);
    if (fits && restart) fits = read_restarts(restart, arena, out);
    return fits ? 0 : fail_memory(error);
}

int connect_configs_count(const struct connect_table *table) {
    int n = 0;
    hashmap_each (const struct connect_entry, entry, &table->entries)
        n += connect_entry_name(entry, CONNECTOR) != NULL;
    return n;
}

static int compare_names(const void *a, const void *b) {
    const struct connect_definition *x = a, *y = b;
    return strcmp(x->name, y->name);
}

int connect_configs_list(const struct connect_table *table, struct arena *arena,
                         struct connect_definition **all, int *n, struct connect_error *error) {
    *n = 0;
    *all = arena_calloc(arena, (size_t)connect_configs_count(table) + 1, sizeof **all);
    if (!*all) return fail_memory(error);

    hashmap_each (const struct connect_entry, entry, &table->entries) {
        const char *name = connect_entry_name(entry, CONNECTOR);
        if (name && connect_configs_find(table, name, arena, &(*all)[(*n)++], error)) return OE_AGAIN;
    }
    qsort(*all, (size_t)*n, sizeof **all, compare_names);
    return 0;
}

/* ---- records ---- */

/* task_class may be NULL. */
static void write_properties(struct json *value, const struct connect_definition *definition,
                             const char *task_class) {
    connect_json_init(value);
    json_open(value, '{');
    json_open_member(value, "properties", '{');
    for (int i = 0; i < definition->settings_n; i++) {
        const struct connect_setting *setting = &definition->settings[i];
        if (!task_class || strcmp(setting->name, "task.class") != 0)
            json_text(value, setting->name, setting->value);
    }
    if (task_class) json_text(value, "task.class", task_class);
    json_close(value, '}');
    json_close(value, '}');
}

void connect_configs_add_connector(struct connect_records *records,
                                   const struct connect_definition *definition) {
    struct json value, note;
    write_properties(&value, definition, NULL);
    if (definition->pinned_host) {
        connect_json_init(&note);
        json_open(&note, '{');
        json_text(&note, "host", definition->pinned_host);
        json_close(&note, '}');
    }
    connect_records_add(records, xasprintf(CONNECTOR "%s", definition->name), &value,
                        definition->pinned_host ? &note : NULL);
}

void connect_configs_add_tasks(struct connect_records *records, const struct connect_definition *definition,
                               const char *task_class, int tasks_n) {
    struct json value;
    for (int i = 0; i < tasks_n; i++) {
        write_properties(&value, definition, task_class);
        connect_records_add(records, xasprintf("task-%s-%d", definition->name, i), &value, NULL);
    }

    connect_json_init(&value);
    json_open(&value, '{');
    json_int(&value, "tasks", tasks_n);
    json_close(&value, '}');
    connect_records_add(records, xasprintf("commit-%s", definition->name), &value, NULL);
}

/* Workers before Kafka 3.5 read only "state", and know no STOPPED. */
void connect_configs_add_target(struct connect_records *records,
                                const struct connect_definition *definition) {
    struct json value;
    connect_json_init(&value);
    json_open(&value, '{');
    json_text(&value, "state", definition->target == CONNECT_TARGET_STARTED ? "STARTED" : "PAUSED");
    json_text(&value, "state.v2", target_names[definition->target]);
    json_close(&value, '}');
    connect_records_add(records, xasprintf(TARGET "%s", definition->name), &value, NULL);
}

/* The note repeats the earlier restarts, because a reader sees only the newest record of a key. */
void connect_configs_add_restart(struct connect_records *records, const struct connect_definition *definition,
                                 bool includes_tasks, bool only_failed) {
    struct json value, note;
    connect_json_init(&value);
    json_open(&value, '{');
    json_bool(&value, "include-tasks", includes_tasks);
    json_bool(&value, "only-failed", only_failed);
    json_close(&value, '}');

    connect_json_init(&note);
    json_open(&note, '{');
    json_open_member(&note, "restarts", '[');
    for (int i = 0; i < definition->restarts_n; i++) json_int(&note, NULL, definition->restarts[i]);
    json_close(&note, ']');
    json_close(&note, '}');
    connect_records_add(records, xasprintf(RESTART "%s", definition->name), &value, &note);
}

void connect_configs_add_deletion(struct connect_records *records, const char *name) {
    connect_records_add(records, xasprintf(CONNECTOR "%s", name), NULL, NULL);
    connect_records_add(records, xasprintf(TARGET "%s", name), NULL, NULL);
}

/* ---- writing ---- */

static int16_t append_records(const struct connect_table *table, struct admin *admin,
                              struct producer_records *list) {
    struct producer_append append = {.topic = kstr_of(table->topic),
                                     .topic_id = table->id,
                                     .leader = table->partitions.at->leader,
                                     .options = BATCH_OPTIONS_NONE,
                                     .max_bytes = BATCH_MAX,
                                     .timeout_ms = admin->timeout_ms};
    append.options.producer_id = FIRST_PRODUCER_ID + table->partitions.at->next;
    append.options.producer_epoch = 0;
    append.options.base_sequence = 0;

    size_t size = 0;
    vec_each (record, list) size += producer_record_bytes(record);
    if (size > PLAIN_MAX) append.options.compression = COMPRESSION_ZSTD;

    struct producer_record *first = list->at, original = *first;
    struct record_header headers[2] = {
        {CONNECT_WRITER_HEADER, table->awaited_writer, sizeof CONNECT_WRITER_HEADER - 1, WRITER_TEXT - 1}};
    if (original.headers_n) headers[1] = *original.headers;
    first->headers = headers;
    first->headers_n++;

    int err = producer_append(admin->client, &append, list, &admin->arena);
    *first = original;
    return err ? KERR_NETWORK_EXCEPTION : append.error;
}

static bool may_try_again(int16_t code) {
    return !code || client_retriable(code) || code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER ||
           code == KERR_DUPLICATE_SEQUENCE_NUMBER;
}

/* One attempt on a table that has just been read. *is_over: the result is that of the change. */
static int try_change(struct connect_table *table, struct admin *admin, connect_decision *decide,
                      void *context, bool *is_over, struct connect_error *error) {
    if (!table->exists) return connect_fail(error, OE_AGAIN, "The topic %s does not exist yet", table->topic);
    if (!table->is_whole)
        return connect_fail(error, OE_AGAIN, "A transaction is open in the topic %s", table->topic);

    struct connect_records records = {0};
    int err = decide(context, table, table->partitions.at->next, &records, error);
    *is_over = err || !records.list.n;
    int16_t code = KERR_MESSAGE_TOO_LARGE;
    if (!*is_over && !records.is_too_large) code = append_records(table, admin, &records.list);
    connect_records_free(&records);
    if (*is_over) return err;

    *is_over = !may_try_again(code);
    if (code == KERR_MESSAGE_TOO_LARGE || code == KERR_RECORD_LIST_TOO_LARGE)
        return connect_fail(error, OE_INVALID, "The configuration is too large for the topic %s",
                            table->topic);
    if (code) return connect_cluster_fail(admin, code, error, "Cannot write to the topic %s", table->topic);
    return connect_fail(error, OE_AGAIN, "Other processes keep writing to the topic %s first", table->topic);
}

/* The lock is held throughout, so that no other thread reads past the batch that this one waits for. */
int connect_configs_change(struct connect_table *table, struct admin *admin, connect_decision *decide,
                           void *context, int patience_ms, struct connect_error *error) {
    int64_t until_ms = clock_mono_ms() + patience_ms;
    int err = connect_table_lock(table, admin, patience_ms, error);
    if (err) return err;

    char writer[WRITER_TEXT];
    snprintf(writer, sizeof writer, "%016" PRIx64, clock_entropy());
    table->awaited_writer = writer;
    table->has_seen_writer = false;

    for (bool is_read = true, is_over = false; !is_over;) {
        if (is_read) err = try_change(table, admin, decide, context, &is_over, error);
        if (is_over) break;

        is_read = !connect_table_read(table, admin, error);
        is_over = table->has_seen_writer || clock_mono_ms() >= until_ms;
        if (table->has_seen_writer) err = 0;
        if (!is_over) clock_sleep_ms(RETRY_MS);
    }

    table->awaited_writer = NULL;
    connect_table_unlock(table);
    return err;
}
