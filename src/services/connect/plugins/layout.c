#include "services/connect/plugins/layout.h"

#include "kafka/config/text.h"
#include "services/connect/plugins/common.h"
#include "services/connect/plugins/find.h"

const char *const connect_converter_names[CONNECT_CONVERTER_PARTS] = {
    [CONVERTS_KEYS] = "key.converter",
    [CONVERTS_VALUES] = "value.converter",
    [CONVERTS_HEADERS] = "header.converter",
};

/* With these, a wrong class is one problem, and not one for each of its keys. */
static const struct connect_key any_keys[] = {{"", CONNECT_KEY_STRING, CONNECT_PREFIX | CONNECT_IGNORED},
                                              {0}};
static const struct connect_key no_keys[] = {{0}};

struct builder {
    struct connect_layout *layout;
    const struct connect_setting *settings;
    int settings_n;
};

/* ---- building ---- */

static const char *trimmed_value(const struct builder *builder, const char *name) {
    const char *value = connect_settings_get(builder->settings, builder->settings_n, name);
    return text_trim(&builder->layout->arena, value ? value : "");
}

static void add_keys(const struct builder *builder, enum section_role role, const char *prefix,
                     const char *alias, const struct connect_key *keys) {
    vec_push(&builder->layout->sections, (struct connect_section){role, prefix, alias, NULL, keys});
}

static void add_plugin(const struct builder *builder, enum section_role role, const char *prefix,
                       const char *alias, const struct connect_plugin *plugin) {
    const struct connect_key *keys = any_keys;
    if (plugin) keys = plugin->keys ? plugin->keys : no_keys;
    vec_push(&builder->layout->sections, (struct connect_section){role, prefix, alias, plugin, keys});
}

static void add_converters(const struct builder *builder) {
    for (int part = 0; part < CONNECT_CONVERTER_PARTS; part++) {
        const char *name = connect_converter_names[part];
        const char *prefix = text_format(&builder->layout->arena, "%s.", name);
        const struct connect_plugin *plugin =
            connect_plugin_find(trimmed_value(builder, name), 1 << CONNECT_CONVERTER);

        add_plugin(builder, SECTION_CONVERTER, prefix, name, plugin);
        add_keys(builder, SECTION_LEFTOVERS, prefix, name, connect_conversion_keys);
    }
}

/* role: SECTION_STAGE, SECTION_CONDITION or SECTION_TOPIC_GROUP. */
static void add_alias(const struct builder *builder, enum section_role role, const char *family,
                      const char *alias) {
    struct arena *arena = &builder->layout->arena;
    if (!*alias || connect_layout_section(builder->layout, role, alias)) return;

    const char *prefix = text_format(arena, "%s.%s.", family, alias);
    const char *type = trimmed_value(builder, text_format(arena, "%stype", prefix));
    if (role == SECTION_STAGE) {
        add_keys(builder, role, prefix, alias, connect_stage_keys);
        add_plugin(builder, SECTION_TRANSFORM, prefix, alias,
                   connect_plugin_find(type, 1 << CONNECT_TRANSFORM));
    } else if (role == SECTION_CONDITION) {
        add_keys(builder, role, prefix, alias, connect_predicate_keys);
        add_plugin(builder, SECTION_PREDICATE, prefix, alias,
                   connect_plugin_find(type, 1 << CONNECT_PREDICATE));
    } else {
        add_keys(builder, role, prefix, alias, connect_topic_group_keys);
    }
}

static void add_aliases(const struct builder *builder, enum section_role role, const char *family,
                        const char *list_key) {
    struct config_list aliases = text_list(&builder->layout->arena, trimmed_value(builder, list_key));
    for (int32_t i = 0; i < aliases.n && i < CONNECT_ALIASES_MAX; i++)
        add_alias(builder, role, family, aliases.items[i]);
}

void connect_layout_init(struct connect_layout *layout, const struct connect_setting *settings, int n) {
    struct builder builder = {layout, settings, n};

    *layout = (struct connect_layout){.plugin = connect_plugin_of(settings, n)};
    arena_init(&layout->arena, SIZE_MAX);
    if (!layout->plugin) return;

    bool is_source = layout->plugin->kind == CONNECT_SOURCE;
    add_keys(&builder, SECTION_COMMON, "", NULL, is_source ? connect_source_keys : connect_sink_keys);
    add_plugin(&builder, SECTION_CONNECTOR, "", NULL, layout->plugin);
    add_converters(&builder);
    add_aliases(&builder, SECTION_STAGE, "transforms", "transforms");
    add_aliases(&builder, SECTION_CONDITION, "predicates", "predicates");
    if (!is_source) return;

    add_alias(&builder, SECTION_TOPIC_GROUP, "topic.creation", "default");
    add_aliases(&builder, SECTION_TOPIC_GROUP, "topic.creation", "topic.creation.groups");
}

void connect_layout_free(struct connect_layout *layout) {
    vec_each (section, &layout->sections) vec_free(&section->settings);
    vec_free(&layout->sections);
    arena_free(&layout->arena);
}

/* ---- looking up ---- */

struct connect_section *connect_layout_section(const struct connect_layout *layout, enum section_role role,
                                               const char *alias) {
    for (int i = 0; i < layout->sections.n; i++) {
        struct connect_section *section = &layout->sections.at[i];
        if (section->role == role && (!alias || !strcmp(section->alias, alias))) return section;
    }
    return NULL;
}

struct connect_config connect_section_config(const struct connect_section *section) {
    return (struct connect_config){section->keys, section->settings.at, section->settings.n};
}

/* How many bytes of the name the section knows; 0: it is none of its keys. */
static size_t known_bytes(const struct connect_section *section, const char *name,
                          const struct connect_key **key) {
    const char *rest = connect_name_after(name, section->prefix);
    *key = rest && *rest ? connect_key_find(section->keys, rest) : NULL;
    return *key ? strlen(section->prefix) + strlen((*key)->name) : 0;
}

bool connect_layout_next_owner(const struct connect_layout *layout, const char *name,
                               struct connect_owner *owner) {
    const struct connect_key *key;
    size_t best = 0;

    for (int i = 0; i < layout->sections.n; i++) {
        const struct connect_section *section = &layout->sections.at[i];
        size_t known = known_bytes(section, name, &key);
        if (known > best) best = known;
    }

    for (int i = 0; i < layout->sections.n; i++) {
        struct connect_section *section = &layout->sections.at[i];
        if (owner->section && section <= owner->section) continue;
        if (!best || known_bytes(section, name, &key) != best) continue;
        *owner = (struct connect_owner){section, key};
        return true;
    }
    return false;
}
