/* The routes below /connector-plugins: the classes, their keys, and validation, which a form calls while its
 * user types. Source: ConnectorPluginsResource, AbstractHerder. */
#include "kafka/config/text.h"
#include "services/connect/api/rights.h"
#include "services/connect/plugins/common.h"
#include "services/connect/plugins/find.h"
#include "services/connect/plugins/masks.h"

/* One key of an answer. */
struct entry {
    const char *name;              /* with its prefix */
    const struct connect_key *key; /* NULL: it is unknown */
    const char *group;
};

struct entries {
    VEC_OF(struct entry);
    struct arena arena;
};

/* ---- the classes ---- */

static void add_plugin(struct json *j, const struct connect_plugin *plugin, const char *type) {
    json_open(j, '{');
    json_text(j, "class", plugin->class_name);
    json_text(j, "type", type);
    json_text(j, "version", OTTLA_VERSION);
    json_close(j, '}');
}

void kc_plugins(struct web_request *q) {
    static const enum connect_kind order[] = {CONNECT_SINK, CONNECT_SOURCE, CONNECT_TRANSFORM,
                                              CONNECT_PREDICATE, CONNECT_CONVERTER};
    unsigned kinds = kc_query_bool(q, "connectorsOnly", true) ? CONNECT_CONNECTORS : CONNECT_ALL_KINDS;

    json_open(&q->json, '[');
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        for (const struct connect_plugin *const *plugin = connect_plugins; *plugin; plugin++) {
            if ((*plugin)->kind != order[i] || !(kinds & 1u << order[i])) continue;
            add_plugin(&q->json, *plugin, connect_kind_name(order[i]));
            if (order[i] == CONNECT_CONVERTER &&
                ((const struct connect_converter *)*plugin)->converts_headers)
                add_plugin(&q->json, *plugin, "header_converter");
        }
    }
    json_close(&q->json, ']');
}

/* ---- which keys an answer has ---- */

static void add_entry(struct entries *entries, struct entry entry) {
    vec_each (other, entries) {
        if (!strcmp(other->name, entry.name)) return;
    }
    vec_push(entries, entry);
}

static const char *group_of(struct entries *entries, const struct connect_section *section,
                            const char *name) {
    switch (section->role) {
    case SECTION_COMMON: return connect_common_group(name);
    case SECTION_STAGE:
    case SECTION_TRANSFORM: return text_format(&entries->arena, "Transforms: %s", section->alias);
    case SECTION_CONDITION:
    case SECTION_PREDICATE: return text_format(&entries->arena, "Predicates: %s", section->alias);
    case SECTION_TOPIC_GROUP: return text_format(&entries->arena, "Topic Creation: %s", section->alias);
    case SECTION_CONVERTER:
    case SECTION_LEFTOVERS: return section->alias;
    default: return connect_plugin_short_name(section->plugin);
    }
}

/* The overrides of clients are listed only if they are set. */
static void add_section(struct entries *entries, const struct connect_section *section) {
    for (const struct connect_key *key = section->keys; key && key->name; key++) {
        if (key->flags & CONNECT_PREFIX || strstr(key->name, ".override.")) continue;

        const char *name = text_format(&entries->arena, "%s%s", section->prefix, key->name);
        add_entry(entries, (struct entry){name, key, group_of(entries, section, name)});
    }
}

static void add_name(struct entries *entries, const struct connect_layout *layout, const char *name) {
    struct connect_owner owner = {0};
    bool is_known = connect_layout_next_owner(layout, name, &owner);
    add_entry(entries,
              (struct entry){name, owner.key, is_known ? group_of(entries, owner.section, name) : NULL});
}

static void free_entries(struct entries *entries) {
    vec_free(entries);
    arena_free(&entries->arena);
}

/* ---- definitions ---- */

static bool is_in_group(const struct entry *entry, const char *group) {
    return entry->group && group && !strcmp(entry->group, group);
}

/* From 1. */
static int place_in_group(const struct entries *entries, const struct entry *entry) {
    int place = 1;
    for (const struct entry *before = entries->at; before < entry; before++)
        place += is_in_group(before, entry->group);
    return place;
}

/* Forms and lists leave out such a key unless it is set. */
static bool is_only_for_compatibility(const struct connect_key *key) {
    return key->flags & (CONNECT_IGNORED | CONNECT_UNSUPPORTED) || key->new_name;
}

static const char *importance_of(const struct connect_key *key) {
    if (key->flags & (CONNECT_REQUIRED | CONNECT_IMPORTANT)) return "HIGH";
    return is_only_for_compatibility(key) ? "LOW" : "MEDIUM";
}

static const char *documentation_of(struct entries *entries, const struct connect_key *key) {
    const char *text = key->documentation ? key->documentation : "";
    if (!(key->flags & CONNECT_UNSUPPORTED)) return text;
    return text_trim(&entries->arena,
                     text_format(&entries->arena, "Only the default is supported. %s", text));
}

static void show_definition(struct json *j, struct entries *entries, const struct entry *entry) {
    const struct connect_key *key = entry->key;
    bool is_short = key->choices || key->type == CONNECT_KEY_BOOLEAN || key->type == CONNECT_KEY_INT;

    json_open(j, '{');
    json_text(j, "name", entry->name);
    json_text(j, "type", connect_key_type_name(key->type));
    json_bool(j, "required", key->flags & CONNECT_REQUIRED && !key->default_value);
    json_text(j, "default_value", key->default_value);
    json_text(j, "importance", importance_of(key));
    json_text(j, "documentation", documentation_of(entries, key));
    json_text(j, "group", entry->group);
    json_int(j, "order_in_group", place_in_group(entries, entry));
    json_text(j, "width", is_short ? "SHORT" : "LONG");
    json_text(j, "display_name", entry->name);
    json_raw(j, "dependents", "[]");
    json_close(j, '}');
}

void kc_plugin_keys(struct web_request *q) {
    const struct connect_plugin *plugin = connect_plugin_find(q->args[0].s, CONNECT_ALL_KINDS);
    struct entries entries = {0};
    if (!plugin) {
        const struct connect_plugin *meant = connect_plugin_guess(q->args[0].s, CONNECT_ALL_KINDS);
        if (meant)
            web_refuse(q, 404, 0, "Unknown plugin %.600s. Did you mean %s?", q->args[0].s,
                       connect_plugin_short_name(meant));
        else
            web_refuse(q, 404, 0, "Unknown plugin %.600s.", q->args[0].s);
        return;
    }

    arena_init(&entries.arena, SIZE_MAX);
    if (plugin->kind == CONNECT_SOURCE || plugin->kind == CONNECT_SINK) {
        const struct connect_key *common =
            plugin->kind == CONNECT_SINK ? connect_sink_keys : connect_source_keys;
        add_section(&entries, &(struct connect_section){SECTION_COMMON, "", .keys = common});
    }
    add_section(&entries, &(struct connect_section){SECTION_CONNECTOR, "", NULL, plugin, plugin->keys});

    json_open(&q->json, '[');
    vec_each (entry, &entries) show_definition(&q->json, &entries, entry);
    json_close(&q->json, ']');
    free_entries(&entries);
}

/* ---- validation ---- */

/* The classes that a key may name, as a set of kinds. */
static unsigned kinds_for(const struct entry *entry) {
    if (entry->key->type != CONNECT_KEY_CLASS) return 0;
    if (entry->key == connect_key_find(connect_stage_keys, "type")) return 1 << CONNECT_TRANSFORM;
    if (entry->key == connect_key_find(connect_predicate_keys, "type")) return 1 << CONNECT_PREDICATE;

    for (int part = 0; part < CONNECT_CONVERTER_PARTS; part++)
        if (!strcmp(entry->name, connect_converter_names[part])) return 1 << CONNECT_CONVERTER;
    return 0;
}

static void show_recommendations(struct json *j, struct entries *entries, const struct entry *entry) {
    struct config_list choices = text_list(&entries->arena, entry->key->choices ? entry->key->choices : "");
    bool is_for_headers = !strcmp(entry->name, connect_converter_names[CONVERTS_HEADERS]);
    unsigned kinds = kinds_for(entry);

    for (int32_t i = 0; i < choices.n; i++) json_text(j, NULL, choices.items[i]);
    for (const struct connect_plugin *const *plugin = connect_plugins; *plugin; plugin++) {
        if (!(kinds & 1u << (*plugin)->kind)) continue;
        if (is_for_headers && !((const struct connect_converter *)*plugin)->converts_headers) continue;
        json_text(j, NULL, (*plugin)->class_name);
    }
}

static bool has_message(const struct connect_problem_list *list, const char *name) {
    for (int i = 0; i < list->n; i++)
        if (!strcmp(list->at[i].name, name)) return true;
    return false;
}

static void show_messages(struct json *j, const char *member, const struct connect_problem_list *list,
                          const char *name) {
    json_open_member(j, member, '[');
    for (int i = 0; i < list->n; i++)
        if (!strcmp(list->at[i].name, name)) json_text(j, NULL, list->at[i].text);
    json_close(j, ']');
}

static void show_value(struct json *j, struct entries *entries, const struct entry *entry,
                       const struct connect_check *check) {
    struct connect_setting given = {entry->name,
                                    connect_settings_get(check->settings.at, check->settings.n, entry->name)};

    /* An unknown key may be a password's, mistyped. */
    const char *value = NULL;
    if (entry->key)
        value = given.value ? connect_shown_value(&check->layout, &given) : entry->key->default_value;

    json_open_member(j, "value", '{');
    json_text(j, "name", entry->name);
    json_text(j, "value", value);
    json_open_member(j, "recommended_values", '[');
    if (entry->key) show_recommendations(j, entries, entry);
    json_close(j, ']');

    bool has_warning = has_message(&check->problems.warnings, entry->name);
    show_messages(j, "errors", &check->problems.all, entry->name);
    if (has_warning) show_messages(j, "warnings", &check->problems.warnings, entry->name);

    bool is_hidden = entry->key && is_only_for_compatibility(entry->key);
    json_bool(j, "visible", given.value || has_warning || !is_hidden);
    json_close(j, '}');
}

static void show_validation(struct json *j, const char *class_name, const struct connect_check *check) {
    struct entries entries = {0};

    arena_init(&entries.arena, SIZE_MAX);
    for (int i = 0; i < check->layout.sections.n; i++)
        if (check->layout.sections.at[i].role != SECTION_LEFTOVERS)
            add_section(&entries, &check->layout.sections.at[i]);
    for (int i = 0; i < check->settings.n; i++)
        add_name(&entries, &check->layout, check->settings.at[i].name);
    for (int i = 0; i < check->problems.all.n; i++)
        add_name(&entries, &check->layout, check->problems.all.at[i].name);
    for (int i = 0; i < check->problems.warnings.n; i++)
        add_name(&entries, &check->layout, check->problems.warnings.at[i].name);

    json_open(j, '{');
    json_text(j, "name", class_name);
    json_int(j, "error_count", check->problems.all.n);
    json_open_member(j, "groups", '[');
    vec_each (entry, &entries) {
        if (entry->group && place_in_group(&entries, entry) == 1) json_text(j, NULL, entry->group);
    }
    json_close(j, ']');

    json_open_member(j, "configs", '[');
    vec_each (entry, &entries) {
        json_open(j, '{');
        json_key(j, "definition");
        if (entry->key)
            show_definition(j, &entries, entry);
        else
            json_nil(j, NULL);
        show_value(j, &entries, entry, check);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
    free_entries(&entries);
}

/* A form that edits a connector sends its masks back. */
static bool restore_secrets(struct web_request *q, struct kc_settings settings) {
    const char *name = connect_settings_get(settings.at, settings.n, "name");
    struct connect_stored stored;
    struct connect_error error;

    bool has_mask = false;
    for (int i = 0; i < settings.n; i++) has_mask |= kstr_is(kstr_of(settings.at[i].value), CONNECT_MASK);
    if (!name || !has_mask) return true;

    int err = connect_service_get(q->services->connect, name, CONNECT_WITHOUT_STATUS, &q->admin.arena,
                                  &stored, &error);
    if (!err) connect_unmask(settings.at, settings.n, stored.settings, stored.settings_n);
    return err == OE_NOTFOUND || kc_succeeded(q, err, &error);
}

void kc_validate(struct web_request *q) {
    struct kc_settings settings;
    struct connect_check check;
    const struct jvalue *body = kc_may_change(q) ? web_records_body(q) : NULL;
    if (!body || !kc_read_settings(q, body, &settings) || !restore_secrets(q, settings)) return;

    const char *class_name = connect_settings_get(settings.at, settings.n, "connector.class");
    connect_check_init(&check, connect_service_policy(q->services->connect), settings.at, settings.n);
    if (!check.layout.plugin) {
        web_refuse(q, 400, 0, "%s", check.problems.all.at[0].text);
    } else if (!connect_plugin_is_called(check.layout.plugin, q->args[0].s)) {
        web_refuse(q, 400, 0, "Included connector type %s does not match request type %.600s", class_name,
                   q->args[0].s);
    } else if (kc_may_use_topics(q, &check)) {
        /* A form leaves this out while its user types, lest half a password go to half a host. */
        if (kc_query_bool(q, "target", true)) connect_check_target(&check);
        show_validation(&q->json, class_name, &check);
    }
    connect_check_free(&check);
}
