#include "cli/records/limits.h"

#include <stdio.h>

#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/records/kafka.h"
#include "client/admin/configs.h"
#include "client/admin/send.h"
#include "kafka/security/authorizer.h"

enum { TIMEOUT_MS = 5000, SET_ON_TOPIC = 1 };

#define FOR_BATCHES "; it applies to a whole batch, which -X batch.size=BYTES keeps smaller"
#define SEE_REPLICAS "; `ottla cluster health` shows which replicas are missing"

static const struct topic_limit {
    rd_kafka_resp_err_t error;
    const char *of_topic, *of_broker, *advice;
} topic_limits[] = {
    {RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, "max.message.bytes", "message.max.bytes", FOR_BATCHES},
    {RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE, "segment.bytes", "log.segment.bytes", FOR_BATCHES},
    {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, "min.insync.replicas", "min.insync.replicas", SEE_REPLICAS},
    {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND, "min.insync.replicas", "min.insync.replicas",
     SEE_REPLICAS},
};

/* Most producers may not, and the attempt would be logged as denied. */
static bool may_read_settings(struct admin *a, struct kstr topic) {
    struct metadata_request_metadata_request_topic name = {.name = topic};
    struct metadata_request q = {.topics = &name, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response r;
    return !admin_send_within(a, TIMEOUT_MS, API_METADATA, &q, &r) && r.topics_n == 1 &&
           (r.topics->topic_authorized_operations & 1 << ACL_DESCRIBE_CONFIGS);
}

/* In the admin's arena; NULL: the value is not known. */
static const char *describe_setting(struct admin *a, struct kstr topic, const struct topic_limit *limit) {
    struct describe_configs_response r;
    if (!may_read_settings(a, topic) || config_try(a, CONFIG_TOPIC, &topic, 1, false, &r) || r.results_n != 1)
        return NULL;

    for (int32_t i = 0; i < r.results->configs_n; i++) {
        const struct describe_configs_response_describe_configs_resource_result *row = &r.results->configs[i];
        if (!kstr_is(row->name, limit->of_topic)) continue;

        const char *value = admin_cstr(a, row->value);
        if (row->config_source == SET_ON_TOPIC)
            return arena_printf(&a->arena, "the topic's %s=%s", limit->of_topic, value);
        return arena_printf(&a->arena, "the broker's %s=%s, as the topic sets no %s", limit->of_broker, value,
                            limit->of_topic);
    }
    return NULL;
}

static void explain_topic_limit(struct limit_text *kept, struct cli *c, const char *topic,
                                const struct topic_limit *limit) {
    struct admin a;
    bool can_ask = kafka_can_check(c) && !kafka_interrupted();
    const char *setting = can_ask && !admin_begin(c, &a) ? describe_setting(&a, kstr_of(topic), limit) : NULL;

    const char *error = rdk()->err2str(limit->error);
    if (setting)
        snprintf(kept->text, sizeof kept->text, "%s: the limit is %s%s", error, setting, limit->advice);
    else
        snprintf(kept->text, sizeof kept->text, "%s: the limit is the topic's %s, or else the broker's %s%s",
                 error, limit->of_topic, limit->of_broker, limit->advice);
    if (can_ask) admin_end(&a);
}

static void explain_timeout(struct limit_text *kept, struct cli *c, const char *topic) {
    const char *set = client_config_get(c->client_config, "message.timeout.ms")
                          ?: client_config_get(c->client_config, "delivery.timeout.ms");
    const char *value = set ?: cli_get(c, "timeout-ms") ?: "30000";
    snprintf(kept->text, sizeof kept->text,
             "%s: this command gave up after its own %s%s; `ottla why topic %s` and `ottla why client` show "
             "whether replicas or a quota held the record",
             rdk()->err2str(kept->error), set ? "message.timeout.ms=" : "--timeout-ms ", value, topic);
}

const char *limit_of_delivery(struct limit_text *kept, struct cli *c, const char *topic,
                              rd_kafka_resp_err_t error) {
    if (kept->error == error) return kept->text;
    kept->error = error;

    snprintf(kept->text, sizeof kept->text, "%s", rdk()->err2str(error));
    if (error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT) explain_timeout(kept, c, topic);
    for (size_t i = 0; i < sizeof topic_limits / sizeof *topic_limits; i++)
        if (topic_limits[i].error == error) explain_topic_limit(kept, c, topic, &topic_limits[i]);
    return kept->text;
}

const char *limit_of_own_size(struct limit_text *kept, const struct cli *c) {
    kept->error = RD_KAFKA_RESP_ERR_NO_ERROR;
    snprintf(kept->text, sizeof kept->text,
             "the record is too large for this command's own limit, message.max.bytes=%s, and no broker has "
             "seen it; raise the limit with -X message.max.bytes=BYTES",
             client_config_get(c->client_config, "message.max.bytes") ?: "1000000");
    return kept->text;
}
