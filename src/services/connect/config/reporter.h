/* The keys of Confluent's reporter, which stores a target's responses in two topics. A sink has a reporter if
 * it has these keys. The check of rights, the rules and the task all get the topics from here. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONFIG_REPORTER_H
#define OTTLA_SERVICES_CONNECT_CONFIG_REPORTER_H

#include "services/connect/config/key.h"

enum connect_report_kind { CONNECT_REPORT_RESULT, CONNECT_REPORT_ERROR, CONNECT_REPORT_KINDS };

/* A response may repeat a secret of its request, so the keys that say where it is stored are targets. */
/* clang-format off */
#define CONNECT_REPORTER_TOPIC_KEYS(prefix, default_name, documentation) \
    {prefix "name", CONNECT_KEY_STRING, CONNECT_TARGET, default_name, documentation}, \
    {prefix "partitions", CONNECT_KEY_INT, 0, "1", "For creating the topic.", NULL, 1, INT32_MAX}, \
    {prefix "replication.factor", CONNECT_KEY_INT, 0, "-1", \
     "For creating the topic; -1 is the cluster's default.", NULL, -1, INT16_MAX}, \
    {prefix "value.format", CONNECT_KEY_STRING, 0, "json", \
     "A report is a JSON string, or plain text.", "json,string"}, \
    {prefix "value.format.schemas.enable", CONNECT_KEY_BOOLEAN, 0, "false", \
     "A JSON report is in an envelope with its schema."}, \
    CONNECT_TUNING_PREFIX(prefix "value.format."), \
    CONNECT_UNUSED_PREFIX(prefix "key.format", "A report has its record's key, unchanged.")

#define CONNECT_REPORTER_KEYS \
    {"reporter.bootstrap.servers", CONNECT_KEY_STRING, CONNECT_TARGET, "", \
     "With any value, reports also go to the topics that are not named. They are always in this cluster."}, \
    CONNECT_REPORTER_TOPIC_KEYS("reporter.result.topic.", "${connector}-success", \
                                "The topic for the responses to delivered records; empty for none."), \
    CONNECT_REPORTER_TOPIC_KEYS("reporter.error.topic.", "${connector}-error", \
                                "The topic for failures; empty for none."), \
    {"report.errors.as", CONNECT_KEY_STRING, 0, "error_string", \
     "A failure is reported as a sentence, or as the response's body.", "error_string,http_response"}, \
    CONNECT_UNUSED_PREFIX("reporter.admin.", "Reports are written with the task's own connection."), \
    CONNECT_UNUSED_PREFIX("reporter.producer.", "Reports are written with the task's own connection.")
/* clang-format on */

/* Results may be in the arena, which has no limit. */

/* "reporter.result.topic.REST" or "reporter.error.topic.REST". */
const char *connect_reporter_key(enum connect_report_kind kind, const char *rest, struct arena *arena);
/* config: any sink's own. connector: its name. "": there are no such reports. The name is not checked. */
const char *connect_reporter_topic(const struct connect_config *config, enum connect_report_kind kind,
                                   const char *connector, struct arena *arena);

#endif
