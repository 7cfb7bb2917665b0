/* Where Kafka Connect has the same rule, the message has its words (SinkConnectorConfig, ConnectorConfig). */
#include "services/connect/plugins/rules.h"

#include "base/java/regex.h"
#include "base/utf8.h"
#include "kafka/config/text.h"
#include "kafka/config/topic_name.h"
#include "services/connect/config/reporter.h"
#include "services/connect/connectors/scheduler/settings.h"
#include "services/connect/plugins/find.h"
#include "services/connect/plugins/lists.h"
#include "services/connect/plugins/unknown.h"

enum { MESSAGE_MAX = 2 << 10 };

#define DEAD_LETTERS "errors.deadletterqueue.topic.name"

/* NULL: it is not set, or has a problem already. */
static const char *value_in(const struct connect_section *section, const char *name) {
    return connect_settings_get(section->settings.at, section->settings.n, name);
}

static void refuse_value(struct connect_check *check, const struct connect_section *section, const char *name,
                         const char *why) {
    const char *whole = text_format(&check->arena, "%s%s", section->prefix, name);
    connect_problem_add(&check->problems, whole, "Invalid value %.200s for configuration %.200s: %s",
                        value_in(section, name), whole, why);
}

/* ---- names, classes and aliases ---- */

static bool has_control(const char *text) {
    const unsigned char *at = (const unsigned char *)text;

    for (size_t left = strlen(text); left;) {
        size_t len = *at < 0x80 ? 1 : utf8_sequence(at, left);
        if (!len || utf8_is_control(utf8_get(at, len))) return true;
        at += len;
        left -= len;
    }
    return false;
}

static void check_name(struct connect_check *check, const struct connect_section *common) {
    const char *name = value_in(common, "name");
    if (!name) return;

    if (has_control(name))
        connect_problem_add(&check->problems, "name", "The name may not contain control characters");
    else if (!strcmp(name, ".") || !strcmp(name, "..")) /* in a path, browsers would resolve it */
        connect_problem_add(&check->problems, "name", "The name may not be . or ..");
    else if (strlen(name) > CONNECT_NAME_BYTES)
        connect_problem_add(&check->problems, "name", "The name has more than %d bytes", CONNECT_NAME_BYTES);
}

/* `holder` has the key that names the class of `section`. */
static void check_class(struct connect_check *check, const struct connect_section *holder, const char *name,
                        const struct connect_section *section, enum connect_kind kind) {
    const char *class_name = value_in(holder, name);
    if (section->plugin || !class_name) return;

    struct strbuf why;
    strbuf_init(&why, MESSAGE_MAX);
    connect_explain_class(class_name, 1u << kind, &why);
    refuse_value(check, holder, name, strbuf_str(&why));
    strbuf_free(&why);
}

static void check_converter(struct connect_check *check, const struct connect_section *common,
                            const struct connect_section *section) {
    const struct connect_converter *converter = (const struct connect_converter *)section->plugin;
    bool is_for_headers = section->alias == connect_converter_names[CONVERTS_HEADERS];

    check_class(check, common, section->alias, section, CONNECT_CONVERTER);
    if (converter && is_for_headers && !converter->converts_headers)
        refuse_value(check, common, section->alias, "It cannot convert headers");
}

static void check_aliases(struct connect_check *check, const struct connect_section *common,
                          const char *name) {
    const char *text = value_in(common, name);
    struct config_list aliases = text_list(&check->arena, text ? text : "");

    if (aliases.n > CONNECT_ALIASES_MAX) {
        refuse_value(check, common, name,
                     text_format(&check->arena, "At most %d aliases", CONNECT_ALIASES_MAX));
        return;
    }
    for (int32_t i = 1; i < aliases.n; i++) {
        if (!text_list_has((struct config_list){aliases.items, i}, aliases.items[i])) continue;
        refuse_value(check, common, name, "Duplicate alias provided.");
        return;
    }
}

static void check_stage(struct connect_check *check, const struct connect_section *stage) {
    const char *predicate = value_in(stage, "predicate");
    const struct connect_section *own =
        connect_layout_section(&check->layout, SECTION_TRANSFORM, stage->alias);

    check_class(check, stage, "type", own, CONNECT_TRANSFORM);
    if (predicate && *predicate && !connect_layout_section(&check->layout, SECTION_PREDICATE, predicate))
        refuse_value(check, stage, "predicate", "It must be listed in predicates");
    if (value_in(stage, "negate") && !predicate)
        refuse_value(check, stage, "negate", "There is no predicate to be negated");
}

/* ---- topics ---- */

static void check_topic_names(struct connect_check *check, const struct connect_section *section,
                              const char *name, struct config_list topics) {
    for (int32_t i = 0; i < topics.n; i++) {
        if (!*topics.items[i] || topic_name_valid(topics.items[i], strlen(topics.items[i]))) continue;
        refuse_value(check, section, name,
                     "A topic's name must have 1 to 249 of the characters a-z A-Z 0-9 . _ -");
        return;
    }
}

static void check_written_topic(struct connect_check *check, const struct connect_section *section,
                                const char *name) {
    const char *topic = value_in(section, name);
    if (!topic || !*topic) return;

    if (connect_policy_may_write(check->policy, topic))
        check_topic_names(check, section, name, (struct config_list){&topic, 1});
    else
        refuse_value(check, section, name,
                     "No connector may write to a topic that holds the cluster's state");
}

/* A pattern may match them: the task leaves them out of its subscription. */
static void check_read_topics(struct connect_check *check, const struct connect_section *section,
                              struct config_list topics) {
    for (int32_t i = 0; i < topics.n; i++) {
        if (connect_policy_may_read(check->policy, topics.items[i])) continue;
        connect_problem_add(&check->problems, "topics",
                            "No connector may read %s, which holds the passwords of connectors",
                            topics.items[i]);
        return;
    }
    check_topic_names(check, section, "topics", topics);
}

/* NULL: a problem has been added. */
static struct regex *compile(struct connect_check *check, const struct connect_section *section,
                             const char *name, const char *pattern) {
    struct regex *regex;
    char why[REGEX_WHY] = "it is too long";
    if (!regex_compile(pattern, strlen(pattern), &regex, why)) return regex;

    refuse_value(check, section, name, text_format(&check->arena, "Invalid regex: %s", why));
    return NULL;
}

/* topics, regex: what the sink reads; the second may be NULL. */
static void check_report_topics(struct connect_check *check, const char *connector, struct config_list topics,
                                const struct regex *regex) {
    struct connect_config own =
        connect_section_config(connect_layout_section(&check->layout, SECTION_CONNECTOR, NULL));

    for (enum connect_report_kind kind = 0; kind < CONNECT_REPORT_KINDS; kind++) {
        const char *topic = connect_reporter_topic(&own, kind, connector, &check->arena), *why = NULL;
        if (!*topic) continue;

        if (!topic_name_valid(topic, strlen(topic)))
            why = "is not a valid name for a topic";
        else if (!connect_policy_may_write(check->policy, topic))
            why = "holds the cluster's state";
        else if (text_list_has(topics, topic) || (regex && regex_matches(regex, topic, strlen(topic))))
            why = "the connector reads";
        if (why)
            connect_problem_add(
                &check->problems, connect_reporter_key(kind, "name", &check->arena),
                "Reports cannot go to '%.300s', which %s. Name another topic, or set this to \"\".", topic,
                why);
    }
}

static void check_sink_topics(struct connect_check *check, const struct connect_section *section) {
    struct connect_config common = connect_section_config(section);
    const char *list = connect_config_text(&common, "topics");
    const char *pattern = connect_config_text(&common, "topics.regex");
    const char *dead_letters = connect_config_text(&common, DEAD_LETTERS);
    struct config_list topics = text_list(&check->arena, list);

    bool has_topics = list[strspn(list, ", \t")], has_pattern = *pattern;
    if (has_topics == has_pattern) {
        const char *text = has_topics
                               ? "topics and topics.regex are mutually exclusive options, but both are set."
                               : "Must configure one of topics or topics.regex";
        connect_problem_add(&check->problems, "topics", "%s", text);
        connect_problem_add(&check->problems, "topics.regex", "%s", text);
    }

    check_read_topics(check, section, topics);
    check_written_topic(check, section, DEAD_LETTERS);
    if (*dead_letters && text_list_has(topics, dead_letters))
        connect_problem_add(
            &check->problems, "topics",
            "The DLQ topic '%.300s' may not be included in the list of topics consumed by the "
            "connector",
            dead_letters);

    struct regex *regex = has_pattern ? compile(check, section, "topics.regex", pattern) : NULL;
    if (regex && *dead_letters && regex_matches(regex, dead_letters, strlen(dead_letters)))
        connect_problem_add(
            &check->problems, "topics.regex",
            "The DLQ topic '%.300s' may not be matched by the regex for the topics consumed by "
            "the connector",
            dead_letters);

    check_report_topics(check, value_in(section, "name") ?: "", topics, regex);
    regex_free(regex);
}

static void check_isolation(struct connect_check *check, const struct connect_section *common) {
    const char *key = "consumer.override.isolation.level";
    if (check->layout.plugin == &connect_iceberg_sink.plugin &&
        !strcasecmp(value_in(common, key) ?: "", "read_uncommitted"))
        connect_problem_add(&check->problems, key, "A table has only committed records: leave this out.");
}

static void check_scheduler_topics(struct connect_check *check) {
    const struct connect_section *own = connect_layout_section(&check->layout, SECTION_CONNECTOR, NULL);
    struct connect_config config = connect_section_config(own);
    struct scheduler_settings settings = scheduler_settings_read(&config, &check->arena);
    if (!topic_name_valid(settings.topics[SCHEDULER_TARGET], strlen(settings.topics[SCHEDULER_TARGET])))
        return;

    for (enum scheduler_topic i = 0; i < SCHEDULER_TARGET; i++) {
        const char *topic = settings.topics[i], *why = NULL;
        if (!topic_name_valid(topic, strlen(topic)))
            why = "is not a valid name for a topic";
        else if (!connect_policy_may_write(check->policy, topic))
            why = "holds the cluster's state";
        else if (!strcmp(topic, settings.topics[SCHEDULER_TARGET]))
            why = "must differ from its target";
        if (!why) continue;

        connect_problem_add(&check->problems, "input.topic",
                            "The scheduler would use '%.300s', which %s. Choose another input.topic.", topic,
                            why);
        return;
    }
}

static void check_scheduler(struct connect_check *check, const struct connect_section *common) {
    check_scheduler_topics(check);
    if (*(value_in(common, "transforms") ?: ""))
        refuse_value(check, common, "transforms", "A scheduler delivers records unchanged");
}

static void check_not_zero(struct connect_check *check, const struct connect_section *section,
                           const char *name) {
    struct connect_config config = connect_section_config(section);
    if (value_in(section, name) && !connect_config_number(&config, name))
        refuse_value(check, section, name, "It must be positive, or -1 to use the broker's default");
}

static void check_patterns(struct connect_check *check, const struct connect_section *group,
                           const char *name) {
    const char *text = value_in(group, name);
    struct config_list patterns = text_list(&check->arena, text ? text : "");

    for (int32_t i = 0; i < patterns.n; i++) {
        struct regex *regex = compile(check, group, name, patterns.items[i]);
        if (!regex) return;
        regex_free(regex);
    }
}

static void check_topic_group(struct connect_check *check, const struct connect_section *group) {
    check_not_zero(check, group, "partitions");
    check_not_zero(check, group, "replication.factor");
    check_patterns(check, group, "include");
    check_patterns(check, group, "exclude");

    for (int i = 0; i < group->settings.n; i++) {
        const struct connect_setting *setting = &group->settings.at[i];
        bool is_config = connect_key_find(group->keys, setting->name)->flags & CONNECT_PREFIX;
        if (!is_config || topic_config_find(setting->name) >= 0) continue;

        const char *name = text_format(&check->arena, "%s%s", group->prefix, setting->name);
        const char *guess = connect_guess_key(check, name);
        connect_problem_add(&check->problems, name, "Unknown configuration %.200s. %s", name,
                            guess ? text_format(&check->arena, "Did you mean %s?", guess)
                                  : "Topics have no such key.");
    }
}

static void warn_of_dropped_records(struct connect_check *check, const struct connect_section *common) {
    bool is_sink = check->layout.plugin->kind == CONNECT_SINK;
    if (strcasecmp(value_in(common, "errors.tolerance") ?: "", "all") != 0) return;
    if (is_sink && *(value_in(common, DEAD_LETTERS) ?: "")) return;

    connect_warning_add(
        &check->problems, "errors.tolerance", "With errors.tolerance=all, bad records are dropped. %s",
        is_sink ? "To keep them, set " DEAD_LETTERS "." : "A source has no dead-letter topic.");
}

void connect_check_rules(struct connect_check *check) {
    const struct connect_layout *layout = &check->layout;
    const struct connect_section *common = connect_layout_section(layout, SECTION_COMMON, NULL);

    check_name(check, common);
    check_aliases(check, common, "transforms");
    check_aliases(check, common, "predicates");
    check_aliases(check, common, "topic.creation.groups");
    warn_of_dropped_records(check, common);
    if (layout->plugin->kind == CONNECT_SINK) {
        check_sink_topics(check, common);
        check_isolation(check, common);
        check_not_zero(check, common, "errors.deadletterqueue.topic.replication.factor");
    } else {
        /* Under errors.tolerance=all, a wrong name would make every record a bad one. */
        check_written_topic(check, connect_layout_section(layout, SECTION_CONNECTOR, NULL), "topic");
        if (layout->plugin == &scheduler_source.plugin) check_scheduler(check, common);
    }

    for (int i = 0; i < layout->sections.n; i++) {
        const struct connect_section *section = &layout->sections.at[i];
        if (section->role == SECTION_CONVERTER) check_converter(check, common, section);
        if (section->role == SECTION_STAGE) check_stage(check, section);
        if (section->role == SECTION_TOPIC_GROUP) check_topic_group(check, section);
        if (section->role == SECTION_CONDITION)
            check_class(check, section, "type",
                        connect_layout_section(layout, SECTION_PREDICATE, section->alias), CONNECT_PREDICATE);
    }
}
