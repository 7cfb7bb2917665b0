/* Rebuilds a node's server.properties from DescribeConfigs, and loads it as a starting node would. So the
 * report has the node's own refusals and warnings, and no second list of them.
 *
 * A start ends at its first refusal. To find all of them, each refused setting is taken out for another try.
 * Kafka hides passwords, and the values of keys that it does not know. */
#include <string.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/strbuf.h"
#include "cli/migration/survey.h"
#include "kafka/config/properties.h"
#include "kafka/config/remote.h"
#include "kafka/config/text.h"
#include "kafka/features/zookeeper.h"
#include "kafka/security/sasl.h"

enum { SENTENCE_MAX = 8 << 10 };

/* Gets the log's lines while a configuration is loaded. */
struct warning_sink {
    struct log_sink sink;
    struct migration_survey *survey; /* NULL: they are dropped */
    const struct properties *file;
};

/* A warning or a refusal begins with the name of its setting. NULL: the file has no such setting. */
static struct property *find_subject(const struct properties *file, const char *sentence) {
    struct kstr name = {sentence, (int32_t)strcspn(sentence, "= ")};
    for (int32_t i = 0; i < file->n; i++)
        if (kstr_is(name, file->items[i].name)) return &file->items[i];
    return NULL;
}

static void note_refusal(struct migration_survey *s, int err, const char *text) {
    survey_add_note(s, HEALTH_ERROR, err == OE_UNSUPPORTED ? "PlugIn" : "SettingRefused",
                    "ottla does not start with this setting: change it first", "%s", text);
}

static void flush_nothing(struct log_sink *sink) {}

/* line: "TIME LEVEL area: text\n". */
static void note_log_line(struct log_sink *sink, enum log_level level, const char *line, size_t n) {
    const struct warning_sink *warnings = container_of(sink, struct warning_sink, sink);
    struct migration_survey *s = warnings->survey;
    if (!s || level < LOG_WARN) return;

    const char *text = strstr(text_copy_n(&s->admin->arena, line, n - 1), ": ");
    ASSERT(text);
    text += 2;

    const struct property *setting = find_subject(warnings->file, text);
    if (!setting || !config_names_plugin(setting->name, setting->value))
        survey_add_note(s, HEALTH_WARNING, "SettingIgnored", "", "%s", text);
    else if (strstr(setting->name, "sasl."))
        survey_add_note(s, HEALTH_ERROR, "PlugIn",
                        "logins that rely on it would fail: move them to a built-in mechanism first", "%s",
                        text);
    else
        survey_add_note(s, HEALTH_WARNING, "PlugIn", "make sure that you can do without it", "%s", text);
}

/* ---- the file ---- */

/* What stands in for a hidden value. NULL: the setting is left out. */
static const char *replace_hidden_value(struct migration_survey *s, const char *name) {
    if (config_is_password(name)) return NULL;

    bool matters = config_find(name) >= 0 || strstr(name, "ottla.") == name ||
                   strstr(name, "rlmm.config.") == name || strstr(name, "config.providers") == name;
    if (!matters) return "";

    SURVEY_ADD_UNCHECKED(s, ADVICE_CHECK_FILE, "the node hides the value of %s", name);
    return strcmp(name, CONFIG_REMOTE_URL) ? NULL : "s3://hidden";
}

/* The setting's value in the file. NULL: it has no line there. */
static const char *value_for_file(struct migration_survey *s, const char *name,
                                  const described_setting *setting) {
    int id = config_find(name);
    const struct config_def *def = id < 0 ? NULL : config_def((enum cfg_id)id);
    if (setting->config_source == SOURCE_DEFAULT || (def && def->dynamic_only)) return NULL;
    if (setting->is_sensitive) return replace_hidden_value(s, name);
    if (setting->value.len < 0) return NULL; /* only a synonym is set */

    const char *value = admin_cstr(s->admin, setting->value);
    struct config_value parsed;
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    if (def && config_value_parse(def, value, &s->admin->arena, &parsed, &error)) {
        note_refusal(s, OE_INVALID, strbuf_str(&error));
        value = NULL;
    }
    strbuf_free(&error);
    return value;
}

/* ---- checks ---- */

static void check_mechanisms(struct migration_survey *s, const struct config *config) {
    const struct listeners *all = config_listeners(config);
    for (const struct listener *l = all->items; l < all->items + all->n; l++) {
        if (l->protocol != PROTOCOL_SASL_PLAINTEXT && l->protocol != PROTOCOL_SASL_SSL) continue;

        const char *enabled = config_for_listener(config, l->name, NULL, CFG_SASL_ENABLED_MECHANISMS);
        struct config_list names = text_list(&s->admin->arena, enabled);
        for (int32_t i = 0; i < names.n; i++)
            if (!sasl_mechanism(kstr_of(names.items[i])))
                note_refusal(
                    s, OE_UNSUPPORTED,
                    text_format(&s->admin->arena,
                                "sasl.enabled.mechanisms: %s needs a plug-in that ottla does not have",
                                names.items[i]));
    }
}

static void try_starts(struct migration_survey *s, struct properties *file) {
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    struct warning_sink warnings = {{note_log_line, flush_nothing}, s, file};
    log_set_sink(&warnings.sink);

    for (bool again = true; again;) {
        strbuf_reset(&error);
        struct config *config = config_load(file, NULL, 0, NULL, &error);
        warnings.survey = NULL; /* later tries would warn of what only the removed settings have used */
        if (config) check_mechanisms(s, config);

        int err = config ? config_check_served(config, &error) : OE_INVALID;
        if (err) note_refusal(s, err, strbuf_str(&error));

        struct property *refused = err && config ? find_subject(file, strbuf_str(&error)) : NULL;
        if (refused) *refused = file->items[--file->n];
        again = refused != NULL;
        if (err && !again)
            SURVEY_ADD_UNCHECKED(s, "correct that, and run this command again",
                                 "a refused setting prevents the check of the others");
        config_unref(config);
    }

    log_set_sink(NULL);
    strbuf_free(&error);
}

static bool is_set(const described_settings *all, const char *name) {
    for (int32_t i = 0; i < all->configs_n; i++)
        if (kstr_is(all->configs[i].name, name)) return all->configs[i].config_source != SOURCE_DEFAULT;
    return false;
}

/* What works with a broker of Kafka 3, and not with the same file under Kafka 4 or ottla. */
static void check_changes_of_kafka_4(struct migration_survey *s, const described_settings *all) {
    bool is_kafka_3 = *survey_setting(s, all, "log.message.format.version");
    if (!is_kafka_3 || !strstr(survey_setting(s, all, "process.roles"), "broker")) return;

    if (!is_set(all, "log.message.timestamp.after.max.ms"))
        survey_add_note(s, HEALTH_WARNING, "DefaultDiffers",
                        "if producers send such records, set log.message.timestamp.after.max.ms",
                        "like Apache Kafka 4, ottla rejects records whose timestamp is over an hour ahead");

    if (strstr(survey_setting(s, all, "group.coordinator.rebalance.protocols"), "consumer"))
        survey_add_note(
            s, HEALTH_ERROR, "PreviewFeature",
            "move those consumers to group.protocol=classic and turn the preview off, or " ADVICE_USE_LINK,
            "group.coordinator.rebalance.protocols enables the preview of the consumer protocol, which ottla "
            "serves only from group.version 1 on");
}

void survey_node_settings(struct migration_survey *s, const described_settings *all) {
    if (!*survey_setting(s, all, "process.roles")) {
        SURVEY_ADD_UNCHECKED(s, "if it is a hosted service, " ADVICE_USE_LINK,
                             "it shows only some of its settings");
        return;
    }

    struct properties file = {.path = "server.properties"};
    file.items = text_alloc(&s->admin->arena, (size_t)all->configs_n * sizeof *file.items);
    for (int32_t i = 0; i < all->configs_n; i++) {
        const char *name = admin_cstr(s->admin, all->configs[i].name);
        const char *value = value_for_file(s, name, &all->configs[i]);
        if (value) file.items[file.n++] = (struct property){.name = name, .value = value};
    }

    check_changes_of_kafka_4(s, all);
    try_starts(s, &file);
    s->nodes_read++;
}
