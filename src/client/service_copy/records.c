#include "client/service_copy/records.h"

#include "base/io/clock.h"
#include "base/json/member.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/service_copy/secrets.h"

#define CONNECTOR "connector-"
#define TARGET "target-state-"
#define QUERY "query/"

enum { VALUE_MAX = 4 << 20 };

static const char *const target_names[] = {"STARTED", "PAUSED", "STOPPED"}; /* by enum service_state */

/* Both allow NULL. */
static const struct jvalue *value_of(struct service_list *services, const struct state_entry *entry) {
    return entry ? services_parse_json(services, entry->value) : NULL;
}

static const struct jvalue *note_of(struct service_list *services, const struct state_entry *entry) {
    return entry ? services_parse_json(services, entry->note) : NULL;
}

/* Spelled as Kafka Connect spells it. */
static void begin_object(struct json *json) {
    *json = (struct json){.escapes = ESCAPES_JACKSON_BYTES};
    strbuf_init(&json->out, VALUE_MAX);
    json_open(json, '{');
}

/* ---- holds ---- */

static void read_hold(struct service_copy *service, const struct jvalue *note) {
    for (enum service_state state = 0; service->state != SERVICE_RUNNING && state <= SERVICE_STOPPED;
         state++) {
        if (!kstr_is(jvalue_kstr(jvalue_get(note, "held")), service_state_name(state))) continue;

        service->hold = (struct service_hold){.is_held = true,
                                              .is_mirrored = jvalue_is(jvalue_get(note, "mirrored"), J_TRUE),
                                              .is_stopped = service->state == SERVICE_STOPPED,
                                              .link = jvalue_text_at(note, "link")};
        service->state = state;
        return;
    }
}

static void print_hold(struct json *note, const struct service_copy *service) {
    if (!service->hold.is_held) return;

    json_text(note, "held", service_state_name(service->state));
    if (service->hold.link) json_text(note, "link", service->hold.link);
    if (service->hold.is_mirrored) json_bool(note, "mirrored", true);
}

static enum service_state state_here(const struct service_copy *service) {
    if (service->hold.is_stopped) return SERVICE_STOPPED;
    return service->hold.is_held && service->state == SERVICE_RUNNING ? SERVICE_PAUSED : service->state;
}

/* ---- connectors ---- */

static void load_connector(struct service_list *services, const struct state_table *table,
                           const struct state_entry *entry, const char *name) {
    char id[UUID_TEXT];
    struct service_copy *connector =
        services_add(services, SERVICE_CONNECTOR, services_keep(services, kstr_of(name)));
    connector->origin = jvalue_text_at(note_of(services, entry), "origin")
                            ?: services_keep(services, kstr_of(uuid_format(&table->id, id)));

    const struct jvalue *properties = jvalue_get(value_of(services, entry), "properties");
    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(properties, i)); i++) {
        struct service_pair setting = {jvalue_text(&member->name), jvalue_text(&member->value)};
        if (!setting.name || !setting.value) continue;

        if (setting_is_secret(setting.name, setting.value)) setting.value = NULL;
        services_append(services, &connector->settings, setting);
    }
    sort_by(connector->settings.at, connector->settings.n, name);
    connector->is_sink = service_setting(connector, "topics") || service_setting(connector, "topics.regex");

    const struct state_entry *target = state_table_get(table, TARGET, name);
    const struct jvalue *value = value_of(services, target);
    const char *state = jvalue_text_at(value, "state.v2") ?: jvalue_text_at(value, "state");
    for (enum service_state known = 0; state && known <= SERVICE_STOPPED; known++)
        if (!strcmp(state, target_names[known])) connector->state = known;
    read_hold(connector, note_of(services, target));
}

void connectors_load(struct service_list *services, const struct state_table *table, const char *name) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        const char *found = state_entry_name(entry, CONNECTOR);
        if (found && (!name || !strcmp(found, name))) load_connector(services, table, entry, found);
    }
}

bool connector_is_copied(const struct state_table *table, const char *name) {
    const struct state_entry *settings = state_table_get(table, CONNECTOR, name);
    const struct state_entry *target = state_table_get(table, TARGET, name);
    return settings && state_table_is_copied(table, settings) &&
           (!target || state_table_is_copied(table, target));
}

static const char *add_if_masked(struct service_list *services, const char *list, const char *name,
                                 const char *value) {
    if (!value || strcmp(value, SECRET_MASK) != 0) return list;
    return list ? services_printf(services, "%s, %s", list, name) : name;
}

const char *connector_lacking_secrets(struct service_list *services, const struct state_table *table,
                                      const char *name) {
    const struct jvalue *stored =
        jvalue_get(value_of(services, state_table_get(table, CONNECTOR, name)), "properties");
    const struct jmember *member;
    const char *lacking = NULL;
    for (size_t i = 0; (member = jvalue_member_at(stored, i)); i++)
        lacking = add_if_masked(services, lacking, member->name.text, jvalue_text(&member->value));
    return lacking;
}

void connector_add_state(struct state_batch *batch, const struct service_copy *connector) {
    struct json value, note;
    enum service_state state = state_here(connector);
    begin_object(&value);
    json_text(&value, "state", state == SERVICE_RUNNING ? "STARTED" : "PAUSED");
    json_text(&value, "state.v2", target_names[state]);
    json_close(&value, '}');

    begin_object(&note);
    print_hold(&note, connector);
    if (connector->resumed_on) json_text(&note, "resumed", connector->resumed_on);
    json_close(&note, '}');
    state_batch_add(batch, xasprintf(TARGET "%s", connector->name), &value, &note);
}

/* Would the secrets of the stored properties go where they went before? */
static bool keeps_destinations(const struct service_copy *connector, const struct jvalue *stored) {
    service_each(setting, &connector->settings) if (setting->value &&
                                                    setting_directs_secrets(setting->name) &&
                                                    !kstr_is(jvalue_kstr(jvalue_get(stored, setting->name)),
                                                             setting->value)) return false;

    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(stored, i)); i++) {
        const char *name = jvalue_text(&member->name), *value = jvalue_text(&member->value);
        if (name && value && setting_directs_secrets(name) && !setting_is_secret(name, value) &&
            !service_setting(connector, name))
            return false;
    }
    return true;
}

const char *connector_add_settings(struct state_batch *batch, struct service_list *services,
                                   const struct service_copy *connector, const struct state_table *table) {
    const struct state_entry *old = state_table_get(table, CONNECTOR, connector->name);
    const struct jvalue *stored = jvalue_get(value_of(services, old), "properties");
    if (!keeps_destinations(connector, stored)) stored = NULL;

    const char *lacking = NULL;
    struct json value, note;
    begin_object(&value);
    json_open_member(&value, "properties", '{');
    service_each(setting, &connector->settings) {
        const char *text = setting->value ?: jvalue_text_at(stored, setting->name) ?: SECRET_MASK;
        json_text(&value, setting->name, text);
        lacking = add_if_masked(services, lacking, setting->name, text);
    }
    json_close(&value, '}');
    json_close(&value, '}');

    /* A connector of local files keeps its host, unless that is one of the other cluster. */
    const char *host =
        old && !state_table_is_copied(table, old) ? jvalue_text_at(note_of(services, old), "host") : NULL;
    begin_object(&note);
    json_text(&note, STATE_NOTE_VERB, old ? "config" : "create");
    json_text(&note, "origin", connector->origin);
    if (host) json_text(&note, "host", host);
    json_close(&note, '}');
    state_batch_add(batch, xasprintf(CONNECTOR "%s", connector->name), &value, &note);
    return lacking;
}

/* ---- continuous queries ---- */

const char *query_body_text(struct service_list *services, const char *body, const char *member) {
    return jvalue_text_at(services_parse_json(services, kstr_of(body)), member) ?: "";
}

const char *query_body_bind(struct service_list *services, const char *body, const struct uuid *source_id,
                            struct query_token token) {
    static const char *const bound[] = {"source_id", "token", "issued_ms", "expires_ms"};
    const struct jvalue *tree = services_parse_json(services, kstr_of(body));
    if (!jvalue_is(tree, J_OBJECT)) return NULL;

    struct json json;
    const struct jmember *member;
    json_init(&json);
    json_open(&json, '{');
    for (size_t i = 0; (member = jvalue_member_at(tree, i)); i++) {
        bool is_bound = false;
        for (size_t k = 0; k < sizeof bound / sizeof *bound; k++)
            is_bound |= !strcmp(member->name.text, bound[k]);
        if (!is_bound) json_value(&json, member->name.text, &member->value);
    }

    char id[UUID_TEXT];
    json_text(&json, "source_id", uuid_format(source_id, id));
    json_text(&json, "token", token.id);
    json_int(&json, "issued_ms", token.issued_ms);
    json_int(&json, "expires_ms", token.expires_ms);
    json_close(&json, '}');

    const char *text = services_keep(services, kstr_of(strbuf_str(&json.out)));
    strbuf_free(&json.out);
    return text;
}

static bool has_failed_for_good(struct service_list *services, const struct state_table *table,
                                const char *id, const struct jvalue *definition) {
    const struct jvalue *failure = value_of(services, state_table_get(table, "failure/", id));
    int64_t revision;
    return jvalue_is(jvalue_get(failure, "final"), J_TRUE) &&
           jvalue_integer(jvalue_get(definition, "revision"), 0, INT64_MAX, &revision) &&
           jvalue_integer(jvalue_get(failure, "revision"), revision, revision, &revision);
}

void queries_load(struct service_list *services, const struct state_table *table, const char *wanted) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        const char *id = state_entry_name(entry, QUERY);
        const struct jvalue *value = id ? value_of(services, entry) : NULL;
        const struct jvalue *body = services_parse_json(services, jvalue_kstr(jvalue_get(value, "body")));
        const char *name = jvalue_text_at(body, "name"), *source = jvalue_text_at(body, "source"),
                   *target = jvalue_text_at(body, "target");
        if (!name || !source || !target || !jvalue_text_at(body, "owner") || !jvalue_text_at(value, "body"))
            continue;
        if (!kstr_is(jvalue_kstr(jvalue_get(body, "id")), id) || (wanted && strcmp(name, wanted) != 0))
            continue;

        struct service_copy *query = services_add(services, SERVICE_QUERY, name);
        query->origin = jvalue_text_at(body, "id");
        query->text = query_body_bind(services, jvalue_text_at(value, "body"), &(struct uuid){0},
                                      (struct query_token){""});
        services_append(services, &query->topics, source);
        if (strcmp(source, target) != 0) services_append(services, &query->topics, target);

        if (jvalue_is(jvalue_get(value, "paused"), J_TRUE)) query->state = SERVICE_PAUSED;
        read_hold(query, note_of(services, entry));
        if (!query->hold.is_held && has_failed_for_good(services, table, id, value))
            query->state = SERVICE_PAUSED;
    }
}

bool query_record_find(struct service_list *services, const struct state_table *table, const char *id,
                       struct query_record *record) {
    const struct state_entry *entry = state_table_get(table, QUERY, id);
    const struct jvalue *value = value_of(services, entry);
    if (!entry || !jvalue_text_at(value, "body")) return false;

    *record = (struct query_record){.body = jvalue_text_at(value, "body"),
                                    .signature = jvalue_text_at(value, "signature") ?: "",
                                    .is_copied = state_table_is_copied(table, entry)};
    record->token = query_body_text(services, record->body, "token");

    const struct jvalue *successor = value_of(services, state_table_get(table, "token/", id));
    if (!kstr_is(jvalue_kstr(jvalue_get(successor, "follows")), record->token)) successor = NULL;
    record->latest_token = jvalue_text_at(successor, "token") ?: record->token;
    record->latest_signature = jvalue_text_at(successor, "signature") ?: record->signature;
    return true;
}

void query_add(struct state_batch *batch, const struct service_copy *query, const char *body,
               const char *signature, const char *verb) {
    struct json value, note;
    begin_object(&value);
    json_text(&value, "body", body);
    json_text(&value, "signature", signature);
    json_bool(&value, "paused", state_here(query) != SERVICE_RUNNING);
    json_int(&value, "revision", (int64_t)(clock_entropy() >> 12));
    json_close(&value, '}');

    begin_object(&note);
    json_text(&note, STATE_NOTE_VERB, verb);
    print_hold(&note, query);
    json_close(&note, '}');
    state_batch_add(batch, xasprintf(QUERY "%s", query->origin), &value, &note);
}
