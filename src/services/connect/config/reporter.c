#include "services/connect/config/reporter.h"

#include "kafka/config/text.h"

#define VARIABLE "${connector}"

const char *connect_reporter_key(enum connect_report_kind kind, const char *rest, struct arena *arena) {
    return text_format(arena, "reporter.%s.topic.%s", kind == CONNECT_REPORT_RESULT ? "result" : "error",
                       rest);
}

const char *connect_reporter_topic(const struct connect_config *config, enum connect_report_kind kind,
                                   const char *connector, struct arena *arena) {
    const char *name = connect_reporter_key(kind, "name", arena);
    const struct connect_key *key = connect_key_find(config->keys, name);
    if (!key || key->flags & CONNECT_PREFIX) return "";

    /* A configuration without either key is from before the original had a reporter. */
    if (!connect_config_has(config, name) && !connect_config_has(config, "reporter.bootstrap.servers"))
        return "";

    const char *topic = connect_config_text(config, name), *variable = strstr(topic, VARIABLE);
    if (!variable) return topic;
    return text_format(arena, "%.*s%s%s", (int)(variable - topic), topic, connector,
                       variable + strlen(VARIABLE));
}
