/* A whole connector's configuration, checked and split into those of its plug-ins. The API's validation and
 * the start of a task use the same code, so what the first accepts the second can run.
 *
 * The providers' variables are replaced here, so a connector holds secrets. It does not change once it is
 * read, and any thread may use it. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_CONNECTOR_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_CONNECTOR_H

#include "services/connect/config/policy.h"
#include "services/connect/interfaces/converter.h"
#include "services/connect/interfaces/sink.h"
#include "services/connect/interfaces/source.h"
#include "services/connect/interfaces/transform.h"

enum { CONNECT_CONVERTER_PARTS = CONVERTS_HEADERS + 1 };

struct connect_stage {
    const char *alias;
    const struct connect_transform *transform;
    struct connect_config config;
    const struct connect_predicate *predicate; /* NULL: the stage applies to every record */
    struct connect_config predicate_config;
    bool is_negated;
};

struct connect_connector {
    const char *name;
    const struct connect_plugin *plugin;
    const struct connect_source *source; /* one of these two is NULL */
    const struct connect_sink *sink;
    struct connect_config config;        /* for that plug-in */
    const struct connect_guards *guards; /* for its tasks; they live as long as the policy */
    /* The keys that all sources or all sinks have (common.c): tasks.max, topics, errors.tolerance,
     * consumer.override.isolation.level and so on. */
    struct connect_config common;

    struct connect_conversion {
        const struct connect_converter *converter; /* the server's default, if the connector names none */
        struct connect_config config;
    } conversions[CONNECT_CONVERTER_PARTS]; /* by enum converter_part */

    const struct connect_stage *stages; /* in their order */
    int stages_n;
};

/* For a task. Copies the settings, and may block to read the providers' files. It makes every check but the
 * source's or sink's own `validate`, which would try the target. 0, or OE_INVALID with all that is wrong. */
int connect_connector_open(const struct connect_policy *policy, const struct connect_setting *settings, int n,
                           struct connect_connector **out, struct connect_error *error);
void connect_connector_close(struct connect_connector *connector); /* NULL is allowed */

/* Logs a line for each warning about the configuration, such as a key that has no effect. */
void connect_connector_log_warnings(const struct connect_connector *connector);

/* Takes the connector's secrets out of a message. Call it before a message of a plug-in goes into a status,
 * the log or a dead letter: a plug-in cannot know which of its values came from a provider. */
void connect_connector_redact(const struct connect_connector *connector, struct connect_error *error);
/* The same for a text of any length, which it appends to *out. */
void connect_connector_redact_text(const struct connect_connector *connector, const char *text,
                                   struct strbuf *out);

/* How a source's topic is created, by topic.creation.…. */
struct connect_new_topic {
    int32_t partitions, replication_factor; /* -1: the cluster's default */
    const struct connect_setting *configs;
    int configs_n;
};

/* It borrows from the connector. */
struct connect_new_topic connect_connector_new_topic(const struct connect_connector *connector,
                                                     const char *topic);

#endif
