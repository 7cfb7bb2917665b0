/* Kafka Connect knows nothing of guarded writes. The caller makes sure that none of its workers is
 * running. */
#include "services/connect/store/configs.h"

#include "base/mem.h"
#include "base/number.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"

#define CONNECTOR "connector-"
#define TARGET "target-state-"
#define RESTART "restart-connector-"
#define TASK "task-"
#define COMMIT "commit-"

/* A deletion must fit into one batch, so it takes only so many bytes of other connectors' keys. */
enum { LEFTOVER_BYTES = 64 << 10 };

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

static bool read_settings(const struct state_entry *entry, struct arena *arena,
                          struct connect_definition *out) {
    struct jvalue value, note;
    if (!parse_text(entry->value, arena, &value) || !parse_text(entry->note, arena, &note)) return false;
    out->pinned_host = jvalue_text(jvalue_get(&note, "host"));
    out->origin = jvalue_text(jvalue_get(&note, "origin"));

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

static bool read_target(const struct state_entry *entry, struct arena *arena,
                        struct connect_definition *out) {
    struct jvalue value, note;
    if (!parse_text(entry->value, arena, &value) || !parse_text(entry->note, arena, &note)) return false;
    out->resumed_on = jvalue_text(jvalue_get(&note, "resumed"));

    const struct jvalue *state = jvalue_get(&value, "state.v2");
    if (jvalue_is_absent(state)) state = jvalue_get(&value, "state");
    for (enum connect_target target = 0; target <= CONNECT_TARGET_STOPPED; target++)
        if (kstr_is(jvalue_kstr(state), target_names[target])) out->target = target;
    return true;
}

static bool read_restarts(const struct state_entry *entry, struct arena *arena,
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

int connect_configs_find(const struct state_table *table, const char *name, struct arena *arena,
                         struct connect_definition *out, struct connect_error *error) {
    const struct state_entry *connector = state_table_get(table, CONNECTOR, name);
    const struct state_entry *target = state_table_get(table, TARGET, name);
    const struct state_entry *restart = state_table_get(table, RESTART, name);
    if (!connector) return connect_fail(error, OE_NOTFOUND, "Connector %s not found", name);

    *out =
        (struct connect_definition){.name = arena_printf(arena, "%s", name), .revision = connector->offset};
    bool fits = out->name && read_settings(connector, arena, out);
    if (fits && target) fits = read_target(target, arena, out);
    if (fits && restart) fits = read_restarts(restart, arena, out);
    return fits ? 0 : fail_memory(error);
}

bool connect_configs_has(const struct state_table *table, const char *name) {
    return state_table_get(table, CONNECTOR, name) != NULL;
}

int connect_configs_count(const struct state_table *table) {
    int n = 0;
    hashmap_each (const struct state_entry, entry, &table->entries)
        n += state_entry_name(entry, CONNECTOR) != NULL;
    return n;
}

int connect_configs_list(const struct state_table *table, struct arena *arena,
                         struct connect_definition **all, int *n, struct connect_error *error) {
    *n = 0;
    *all = arena_calloc(arena, (size_t)connect_configs_count(table) + 1, sizeof **all);
    if (!*all) return fail_memory(error);

    hashmap_each (const struct state_entry, entry, &table->entries) {
        const char *name = state_entry_name(entry, CONNECTOR);
        if (name && connect_configs_find(table, name, arena, &(*all)[(*n)++], error)) return OE_AGAIN;
    }
    sort_by(*all, *n, name);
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

void connect_configs_add_connector(struct state_batch *records, const struct connect_definition *definition,
                                   bool is_new) {
    struct json value, note;
    write_properties(&value, definition, NULL);

    connect_json_init(&note);
    json_open(&note, '{');
    json_text(&note, STATE_NOTE_VERB, is_new ? "create" : "config");
    if (definition->pinned_host) json_text(&note, "host", definition->pinned_host);
    if (definition->origin) json_text(&note, "origin", definition->origin);
    json_close(&note, '}');
    state_batch_add(records, xasprintf(CONNECTOR "%s", definition->name), &value, &note);
}

void connect_configs_add_tasks(struct state_batch *records, const struct connect_definition *definition,
                               const char *task_class, int tasks_n) {
    struct json value;
    for (int i = 0; i < tasks_n; i++) {
        write_properties(&value, definition, task_class);
        state_batch_add(records, xasprintf(TASK "%s-%d", definition->name, i), &value, NULL);
    }

    connect_json_init(&value);
    json_open(&value, '{');
    json_int(&value, "tasks", tasks_n);
    json_close(&value, '}');
    state_batch_add(records, xasprintf(COMMIT "%s", definition->name), &value, NULL);
}

/* Workers before Kafka 3.5 read only "state", and know no STOPPED. */
void connect_configs_add_target(struct state_batch *records, const struct connect_definition *definition) {
    struct json value, note;
    connect_json_init(&value);
    json_open(&value, '{');
    json_text(&value, "state", definition->target == CONNECT_TARGET_STARTED ? "STARTED" : "PAUSED");
    json_text(&value, "state.v2", target_names[definition->target]);
    json_close(&value, '}');

    if (definition->resumed_on) {
        connect_json_init(&note);
        json_open(&note, '{');
        json_text(&note, "resumed", definition->resumed_on);
        json_close(&note, '}');
    }
    state_batch_add(records, xasprintf(TARGET "%s", definition->name), &value,
                    definition->resumed_on ? &note : NULL);
}

/* The note repeats the earlier restarts, because a reader sees only the newest record of a key. */
void connect_configs_add_restart(struct state_batch *records, const struct connect_definition *definition,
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
    state_batch_add(records, xasprintf(RESTART "%s", definition->name), &value, &note);
}

/* The connector that a record of a task, a commit or a restart is about, from malloc. NULL: it is of another
 * kind. */
static char *copy_connector_of(const struct state_entry *entry) {
    const char *name = state_entry_name(entry, COMMIT) ?: state_entry_name(entry, RESTART);
    if (name) return xstrdup(name);

    name = state_entry_name(entry, TASK);
    const char *dash = name ? strrchr(name, '-') : NULL;
    int64_t task;
    if (!dash || number_parse(kstr_of(dash + 1), 0, INT32_MAX, &task)) return NULL;
    return xstrndup(name, (size_t)(dash - name));
}

void connect_configs_add_deletion(struct state_batch *records, const struct state_table *table,
                                  const char *name) {
    state_batch_add(records, xasprintf(CONNECTOR "%s", name), NULL, NULL);
    state_batch_add(records, xasprintf(TARGET "%s", name), NULL, NULL);

    int64_t room = LEFTOVER_BYTES;
    hashmap_each (const struct state_entry, entry, &table->entries) {
        char *connector = copy_connector_of(entry);
        if (!connector) continue;

        bool is_leftover = room > 0 && !connect_configs_has(table, connector);
        if (is_leftover) room -= entry->key.len;
        if (is_leftover || !strcmp(connector, name))
            state_batch_add(records, xstrdup(entry->key.s), NULL, NULL);
        free(connector);
    }
}

/* ---- writing ---- */

struct deciding {
    connect_decision *decide;
    void *context;
    struct connect_error *error;
    int err; /* result of the last decision */
};

static bool call_decision(void *context, const struct state_table *table, struct state_batch *records) {
    struct deciding *deciding = context;
    int64_t end = table->exists ? state_table_end(table) : 0;
    deciding->err = deciding->decide(deciding->context, table, end, records, deciding->error);
    return !deciding->err;
}

int connect_configs_change(struct state_table *table, struct admin *admin, connect_decision *decide,
                           void *context, int max_wait_ms, struct connect_error *error) {
    struct deciding deciding = {decide, context, error};
    struct state_message message;
    int16_t code = state_table_change(table, admin, call_decision, &deciding, max_wait_ms, &message);

    if (code == KERR_MESSAGE_TOO_LARGE)
        return connect_fail(error, OE_INVALID, "The configuration is too large for the topic %s",
                            table->topic.name);
    return code ? connect_store_fail(error, &message) : deciding.err;
}
