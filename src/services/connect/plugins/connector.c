/* A connector is a view of a check that has found nothing (check.h). */
#include "services/connect/plugins/connector.h"

#include "base/container_of.h"
#include "base/java/regex.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/text.h"
#include "services/connect/plugins/check.h"

enum { MESSAGE_MAX = 64 << 10 };

struct topic_group {
    struct config_list include, exclude;
    struct connect_new_topic topic;
};

struct whole_connector {
    struct connect_connector connector;
    struct connect_check check;
    VEC(struct connect_stage) stages;
    VEC(struct topic_group) groups; /* a source's; the first is the default */
};

static const struct whole_connector *whole_of(const struct connect_connector *connector) {
    return container_of(connector, const struct whole_connector, connector);
}

/* ---- opening ---- */

static void add_stage(struct whole_connector *whole, const struct connect_section *section) {
    const struct connect_layout *layout = &whole->check.layout;
    const struct connect_section *own = connect_layout_section(layout, SECTION_TRANSFORM, section->alias);
    struct connect_config config = connect_section_config(section);
    struct connect_stage stage = {.alias = section->alias,
                                  .transform = (const struct connect_transform *)own->plugin,
                                  .config = connect_section_config(own),
                                  .is_negated = connect_config_bool(&config, "negate")};

    const char *alias = connect_config_text(&config, "predicate");
    if (alias && *alias) {
        const struct connect_section *predicate = connect_layout_section(layout, SECTION_PREDICATE, alias);
        stage.predicate = (const struct connect_predicate *)predicate->plugin;
        stage.predicate_config = connect_section_config(predicate);
    }
    vec_push(&whole->stages, stage);
}

static void add_topic_group(struct whole_connector *whole, const struct connect_section *section) {
    struct arena *arena = &whole->check.arena;
    struct connect_config config = connect_section_config(section);
    struct topic_group group = {text_list(arena, connect_config_text(&config, "include")),
                                text_list(arena, connect_config_text(&config, "exclude")),
                                {-1, -1}};

    /* A group inherits these two from the default one, but not the topics' configurations. */
    if (whole->groups.n) group.topic = whole->groups.at[0].topic;
    if (connect_config_text(&config, "partitions"))
        group.topic.partitions = (int32_t)connect_config_number(&config, "partitions");
    if (connect_config_text(&config, "replication.factor"))
        group.topic.replication_factor = (int32_t)connect_config_number(&config, "replication.factor");

    struct connect_setting *configs = text_alloc(arena, ((size_t)config.settings_n + 1) * sizeof *configs);
    group.topic.configs = configs;
    group.topic.configs_n = 0;
    for (int i = 0; i < section->settings.n; i++) {
        const struct connect_setting *setting = &section->settings.at[i];
        if (connect_key_find(section->keys, setting->name)->flags & CONNECT_PREFIX)
            configs[group.topic.configs_n++] = *setting;
    }
    vec_push(&whole->groups, group);
}

static void fill_connector(struct whole_connector *whole) {
    struct connect_connector *connector = &whole->connector;
    const struct connect_layout *layout = &whole->check.layout;

    connector->plugin = layout->plugin;
    connector->guards = whole->check.guards;
    if (layout->plugin->kind == CONNECT_SOURCE)
        connector->source = (const struct connect_source *)layout->plugin;
    else
        connector->sink = (const struct connect_sink *)layout->plugin;
    connector->config = connect_section_config(connect_layout_section(layout, SECTION_CONNECTOR, NULL));
    connector->common = connect_section_config(connect_layout_section(layout, SECTION_COMMON, NULL));
    connector->name = connect_config_text(&connector->common, "name");

    for (int part = 0; part < CONNECT_CONVERTER_PARTS; part++) {
        const struct connect_section *section =
            connect_layout_section(layout, SECTION_CONVERTER, connect_converter_names[part]);
        connector->conversions[part] = (struct connect_conversion){
            (const struct connect_converter *)section->plugin, connect_section_config(section)};
    }

    for (int i = 0; i < layout->sections.n; i++) {
        const struct connect_section *section = &layout->sections.at[i];
        if (section->role == SECTION_STAGE) add_stage(whole, section);
        if (section->role == SECTION_TOPIC_GROUP) add_topic_group(whole, section);
    }
    connector->stages = whole->stages.at;
    connector->stages_n = whole->stages.n;
}

static int fail_with_problems(const struct connect_check *check, struct connect_error *error) {
    struct strbuf text;

    strbuf_init(&text, MESSAGE_MAX);
    for (int i = 0; i < check->problems.all.n; i++) {
        const struct connect_problem *problem = &check->problems.all.at[i];
        if (text.len) strbuf_adds(&text, "\n");
        connect_problem_print(problem, &text);
    }
    int err = connect_fail(error, OE_INVALID, "%s", strbuf_str(&text));
    strbuf_free(&text);
    return err;
}

int connect_connector_open(const struct connect_policy *policy, const struct connect_setting *settings, int n,
                           struct connect_connector **out, struct connect_error *error) {
    struct whole_connector *whole = xcalloc(1, sizeof *whole);

    *out = NULL;
    connect_check_init(&whole->check, policy, settings, n);
    if (whole->check.problems.all.n) {
        int err = fail_with_problems(&whole->check, error);
        connect_connector_close(&whole->connector);
        return err;
    }

    fill_connector(whole);
    *out = &whole->connector;
    return 0;
}

void connect_connector_close(struct connect_connector *connector) {
    if (!connector) return;

    struct whole_connector *whole = container_of(connector, struct whole_connector, connector);
    vec_free(&whole->stages);
    vec_free(&whole->groups);
    connect_check_free(&whole->check);
    free(whole);
}

/* ---- using ---- */

void connect_connector_log_warnings(const struct connect_connector *connector) {
    const struct connect_problem_list *warnings = &whole_of(connector)->check.problems.warnings;
    struct strbuf text;

    strbuf_init(&text, MESSAGE_MAX);
    for (int i = 0; i < warnings->n; i++) {
        strbuf_reset(&text);
        connect_problem_print(&warnings->at[i], &text);
        LOG_WARN("connect", "connector %s: %s", connector->name, strbuf_str(&text));
    }
    strbuf_free(&text);
}

void connect_connector_redact(const struct connect_connector *connector, struct connect_error *error) {
    const struct connect_check *check = &whole_of(connector)->check;
    struct strbuf text;
    if (!check->secrets.n) return;

    strbuf_init(&text, MESSAGE_MAX);
    connect_check_redact(check, error->message, &text);
    connect_fail(error, OE_INVALID, "%s", strbuf_str(&text));
    strbuf_free(&text);
}

void connect_connector_redact_text(const struct connect_connector *connector, const char *text,
                                   struct strbuf *out) {
    connect_check_redact(&whole_of(connector)->check, text, out);
}

/* Topics are created rarely, so the patterns are not kept compiled. */
static bool matches_any(struct config_list patterns, const char *topic) {
    bool matches = false;

    for (int32_t i = 0; i < patterns.n && !matches; i++) {
        struct regex *regex;
        if (regex_compile(patterns.items[i], strlen(patterns.items[i]), &regex, NULL)) continue;
        matches = regex_matches(regex, topic, strlen(topic));
        regex_free(regex);
    }
    return matches;
}

struct connect_new_topic connect_connector_new_topic(const struct connect_connector *connector,
                                                     const char *topic) {
    const struct whole_connector *whole = whole_of(connector);
    if (!whole->groups.n) return (struct connect_new_topic){-1, -1};

    for (int i = 1; i < whole->groups.n; i++) {
        const struct topic_group *group = &whole->groups.at[i];
        if (matches_any(group->include, topic) && !matches_any(group->exclude, topic)) return group->topic;
    }
    return whole->groups.at[0].topic;
}
