/* DescribeConfigs: the rows of kafka/config/describe.h for topics, this broker, all brokers, groups and
 * client metrics, and the log levels for BROKER_LOGGER. An unknown resource type fails the whole request.
 * ConfigHelper.
 *
 * A client may ask for 100,000 topics, each with dozens of rows. So the handler only finds out what cannot be
 * described; the rows of a resource are built when it is its turn to be written, and forgotten after it. */
#include "kafka/config/topic_name.h"
#include "node/server/handlers/handlers.h"

#include <string.h>

#include "api/describe_configs.h"
#include "base/err.h"
#include "base/log.h"
#include "kafka/config/describe.h"
#include "kafka/config/text.h"
#include "node/server/control/dynamic_config.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"

enum { MANY_RESOURCES = 50, LARGE_REQUEST = 64 << 10 }; /* describing them would hold up the loop */
enum { ROWS_LIMIT = 64 << 20 /* bytes for the rows of a resource */ };

/* One resource that is described. */
struct query {
    const struct request *request;
    const struct describe_configs_request *in;
    const struct describe_configs_request_describe_configs_resource *asked;
    struct describe_configs_response_describe_configs_result *to;
    const char *name; /* the name of the requested resource */
    struct config *config;
    struct arena *arena; /* for this resource */
    /* Most topics have few overrides or none, and there may be very many: these rows serve them all. Empty
     * until the first topic; in an arena that lasts. */
    struct arena *lasting;
    struct config_rows plain;
    bool full; /* an arena is */
};

/* ---- what cannot be described ---- */

static void reject_resource(struct query *q, int16_t error, const char *message) {
    q->to->error_code = error;
    q->to->error_message = kstr_of(message);
}

#define REFUSE(q, ...) reject_resource(q, KERR_INVALID_REQUEST, arena_printf((q)->arena, __VA_ARGS__))

static void check_topic(struct query *q, const struct image *image) {
    const char *problem = topic_name_problem(q->asked->resource_name, q->arena);
    if (problem)
        reject_resource(q, KERR_INVALID_TOPIC_EXCEPTION, problem);
    else if (!image_topic_by_name(image, q->name, strlen(q->name)))
        q->to->error_code = KERR_UNKNOWN_TOPIC_OR_PARTITION; /* without a message, as the reference */
}

/* Is the resource this broker? */
static void check_broker(struct query *q, const char *expected) {
    int64_t id;
    if (!text_integer(q->name, INT32_MIN, INT32_MAX, &id))
        REFUSE(q, "Broker id must be an integer, but it is: %s", q->name);
    else if (id != q->request->node->id)
        REFUSE(q, "Unexpected broker id, expected %d%s but received %s", q->request->node->id, expected,
               q->name);
}

static void check(struct query *q, const struct image *image) {
    static const char *const named[] = {
        [CONFIG_BROKER_LOGGER] = "Broker id",
        [CONFIG_CLIENT_METRICS] = "Client metrics subscription name",
        [CONFIG_GROUP] = "Group name",
    };
    int8_t type = q->asked->resource_type;
    if (type == CONFIG_TOPIC)
        check_topic(q, image);
    else if (!*q->name && type != CONFIG_BROKER)
        REFUSE(q, "%s must not be empty", named[type]);
    else if (type == CONFIG_BROKER_LOGGER)
        check_broker(q, "");
    else if (type == CONFIG_BROKER && *q->name)
        check_broker(q, " or empty string,");
}

/* ---- rows ---- */

static bool wanted(const struct query *q, const char *name) {
    if (q->asked->configuration_keys_n <= 0) return true;
    for (int32_t i = 0; i < q->asked->configuration_keys_n; i++)
        if (kstr_is(q->asked->configuration_keys[i], name)) return true;
    return false;
}

/* The synonyms as the answer has them; they stay with the row. */
static void show_synonyms(struct query *q, struct config_row *row, struct arena *a) {
    struct describe_configs_response_describe_configs_synonym *shown = row->shown;
    if (shown || !q->in->include_synonyms) return;
    row->shown = shown = arena_calloc(a, (size_t)row->synonyms_n, sizeof *shown);
    q->full |= !shown;
    for (int32_t i = 0; shown && i < row->synonyms_n; i++)
        shown[i] = (struct describe_configs_response_describe_configs_synonym){
            .name = kstr_of(row->synonyms[i].name),
            .value = kstr_of(row->synonyms[i].value),
            .source = (int8_t)row->synonyms[i].source};
}

static void fill(struct query *q, const struct config_rows *rows) {
    q->to->configs = arena_calloc(q->arena, (size_t)rows->n, sizeof *q->to->configs);
    if (!q->to->configs) q->full = true;
    for (int32_t i = 0; !q->full && i < rows->n; i++) {
        struct config_row *row = &rows->rows[i];
        if (!wanted(q, row->name)) continue;
        show_synonyms(q, row, q->arena);
        q->to->configs[q->to->configs_n++] =
            (struct describe_configs_response_describe_configs_resource_result){
                .name = kstr_of(row->name),
                .value = kstr_of(row->value),
                .read_only = row->read_only,
                .is_sensitive = row->sensitive,
                .config_source = (int8_t)row->source,
                .config_type = (int8_t)row->type,
                .documentation = q->in->include_documentation ? kstr_of(row->doc) : KSTR_NULL,
                .synonyms = row->shown,
                .synonyms_n = row->shown ? row->synonyms_n : 0};
    }
}

/* The dynamic values of the resource; NULL: no memory. */
static const struct config_pair *overrides(struct query *q, int32_t *n) {
    enum config_resource type = (enum config_resource)q->asked->resource_type;
    size_t len = (size_t)q->asked->resource_name.len; /* the right was for all of it, also behind a NUL */
    const struct config_set *set = image_configs(q->request->image, type, q->name, len);
    const struct config_pair *pairs = config_set_pairs(set, q->arena, n);
    if (!pairs) q->full = true;
    return pairs;
}

static void describe_plain_topic(struct query *q) {
    if (config_describe_topic(q->config, NULL, 0, NULL, q->lasting, &q->plain)) q->full = true;
    for (int32_t i = 0; i < q->plain.n; i++) show_synonyms(q, &q->plain.rows[i], q->lasting);
}

static void describe_topic(struct query *q) {
    int32_t n;
    struct config_rows rows;
    const struct config_pair *pairs = overrides(q, &n);
    if (!q->plain.n) describe_plain_topic(q);
    if (q->full) return;
    if (n && config_describe_topic(q->config, pairs, n, &q->plain, q->arena, &rows)) q->full = true;
    if (!q->full) fill(q, n ? &rows : &q->plain);
}

static void describe_logger(struct query *q) {
    q->to->configs = arena_calloc(q->arena, (size_t)log_loggers(), sizeof *q->to->configs);
    if (!q->to->configs) {
        q->full = true;
        return;
    }
    for (int i = 0; i < log_loggers(); i++)
        if (wanted(q, log_logger_name(i)))
            q->to->configs[q->to->configs_n++] =
                (struct describe_configs_response_describe_configs_resource_result){
                    .name = kstr_of(log_logger_name(i)),
                    .value = kstr_of(log_level_name(log_logger_level(i))),
                    .config_source = SOURCE_LOGGER};
}

static void describe_other(struct query *q) {
    struct config_rows rows = {0};
    bool broker = q->asked->resource_type == CONFIG_BROKER;
    int32_t n = 0;
    const struct config_pair *pairs = broker ? NULL : overrides(q, &n);
    int err = broker && *q->name ? config_describe_broker(q->config, q->arena, &rows)
              : broker           ? config_describe_brokers(q->config, q->arena, &rows)
              : !pairs           ? OE_LIMIT
              : q->asked->resource_type == CONFIG_GROUP
                  ? config_describe_group(q->config, pairs, n, q->arena, &rows)
                  : config_describe_client_metrics(pairs, n, q->arena, &rows);
    if (err) q->full = true;
    fill(q, &rows);
}

static void describe(struct query *q) {
    switch (q->asked->resource_type) {
    case CONFIG_TOPIC: describe_topic(q); break;
    case CONFIG_BROKER_LOGGER: describe_logger(q); break;
    default: describe_other(q); break;
    }
}

/* ---- the answer ---- */

/* With its name as C has it. */
static void begin_resource(struct query *q, int32_t i,
                           struct describe_configs_response_describe_configs_result *to) {
    q->asked = &q->in->resources[i];
    q->to = to;
    q->name = arena_strndup(q->arena, q->asked->resource_name.s, (size_t)q->asked->resource_name.len);
    if (!q->name) q->full = true;
}

static int write_answer(const struct request *r, struct writer *w) {
    const struct describe_configs_response *out = r->out;
    bool flexible = r->version >= r->handler->flexible;
    struct arena arena, lasting;
    struct query q = {.request = r, .in = r->state, .arena = &arena, .lasting = &lasting};
    q.config = node_config(r->node);
    arena_init(&arena, ROWS_LIMIT);
    arena_init(&lasting, ROWS_LIMIT);
    write_i32(w, out->throttle_time_ms);
    write_length(w, out->results_n, flexible, false);
    for (int32_t i = 0; !q.full && !w->err && i < out->results_n; i++) {
        struct describe_configs_response_describe_configs_result one = out->results[i];
        begin_resource(&q, i, &one);
        if (!q.full && !one.error_code) describe(&q);
        if (!q.full) describe_configs_response_describe_configs_result_write(&one, w, r->version);
        arena_reset(&arena);
    }
    if (flexible) write_i8(w, 0);
    arena_free(&arena);
    arena_free(&lasting);
    config_unref(q.config);
    return q.full ? OE_LIMIT : w->err;
}

static bool all_known(const struct describe_configs_request *in) {
    for (int32_t i = 0; i < in->resources_n; i++)
        if (!config_resource_is_known(in->resources[i].resource_type)) return false;
    return true;
}

/* 0, or the error without the right. */
static int16_t may_describe(struct request *r,
                            const struct describe_configs_request_describe_configs_resource *asked) {
    enum acl_operation op = ACL_DESCRIBE_CONFIGS;
    if (asked->resource_type == CONFIG_TOPIC)
        return access_allowed(r, op, ACL_TOPIC, asked->resource_name) ? 0 : KERR_TOPIC_AUTHORIZATION_FAILED;
    if (asked->resource_type == CONFIG_GROUP)
        return access_allowed(r, op, ACL_GROUP, asked->resource_name) ? 0 : KERR_GROUP_AUTHORIZATION_FAILED;
    return access_cluster(r, op) ? 0 : KERR_CLUSTER_AUTHORIZATION_FAILED;
}

void handle_describe_configs(struct request *r, const struct describe_configs_request *in) {
    r->encodes_long = in->resources_n >= MANY_RESOURCES || r->arena.used >= LARGE_REQUEST;
    if (r->encodes_long && request_move_to_job(r)) return;

    struct describe_configs_response *out = request_alloc(r, sizeof *out);
    bool known = all_known(in);
    struct image *image = request_image(r);
    describe_configs_response_init(out);
    out->results = request_array(r, (size_t)in->resources_n, sizeof *out->results);
    struct query q = {.request = r, .in = in, .arena = &r->arena, .full = !out->results};
    for (int32_t i = 0; !q.full && i < in->resources_n; i++) {
        struct describe_configs_response_describe_configs_result *to = &out->results[out->results_n++];
        describe_configs_response_describe_configs_result_init(to);
        to->resource_type = in->resources[i].resource_type;
        to->resource_name = in->resources[i].resource_name;
        begin_resource(&q, i, to);
        int16_t denied = known && access_on(r->node) ? may_describe(r, q.asked) : 0;
        if (denied)
            reject_resource(&q, denied, kerr_message(denied));
        else if (!q.full && known)
            check(&q, image);
        else
            reject_resource(&q, KERR_INVALID_REQUEST, kerr_message(KERR_INVALID_REQUEST));
    }
    r->state = (void *)(uintptr_t)in;
    r->write = write_answer;
    if (q.full)
        request_fail(r, "the response exceeds the memory limit for one request");
    else
        request_finish(r, out);
}
