/* StreamsGroupHeartbeat: KafkaApis.handleStreamsGroupHeartbeat. The coordinator reports which internal topics
 * are missing. They are created in the background; the next heartbeats find them, or return the reason why
 * they could not be created. */
#include "kafka/config/topic_name.h"
#include "node/server/handlers/handlers.h"

#include "api/streams_group_heartbeat.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/strbuf.h"
#include "node/coordinator/group/streams/streams_result.h"
#include "node/coordinator/group/streams/topology.h"
#include "node/server/control/auto_create.h"
#include "node/server/control/topic_errors.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/group_protocols.h"

enum { TEXT_MAX = 64 << 10, ERRORS_NAMED = 3 };

/* ---- the names in a topology ---- */

/* Names that are bad, each once, in the order in which they come. */
struct bad_names {
    struct request *request;
    struct strbuf text;
    bool (*bad)(struct request *r, struct kstr name);
    struct hashmap seen;
};

static bool is_internal(struct request *r, struct kstr name) {
    (void)r;
    return topic_name_is_internal(name.s, (size_t)name.len);
}
static bool is_invalid(struct request *r, struct kstr name) {
    (void)r;
    return !topic_name_valid(name.s, (size_t)name.len);
}
static bool is_hidden(struct request *r, struct kstr name) {
    return !access_allowed(r, ACL_DESCRIBE, ACL_TOPIC, name);
}

static void check_name(struct bad_names *b, struct kstr name) {
    if (!b->bad(b->request, name)) return;
    if (hashmap_put(&b->seen, name.s, (size_t)name.len, b)) return;
    strbuf_addf(&b->text, "%s%.*s", b->seen.count > 1 ? "," : "", name.len, name.s);
}

static void look_at_all(struct bad_names *b, const struct streams_group_heartbeat_request_topology *t) {
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        const struct streams_group_heartbeat_request_subtopology *s = &t->subtopologies[i];
        for (int32_t k = 0; k < s->source_topics_n; k++) check_name(b, s->source_topics[k]);
        for (int32_t k = 0; k < s->repartition_sink_topics_n; k++)
            check_name(b, s->repartition_sink_topics[k]);
        for (int32_t k = 0; k < s->repartition_source_topics_n; k++)
            check_name(b, s->repartition_source_topics[k].name);
        for (int32_t k = 0; k < s->state_changelog_topics_n; k++)
            check_name(b, s->state_changelog_topics[k].name);
    }
}

/* The bad names as a text, or NULL: there are none. */
static const char *bad_names(struct request *r, const struct streams_group_heartbeat_request_topology *t,
                             bool (*bad)(struct request *r, struct kstr name)) {
    struct bad_names b = {.request = r, .bad = bad};
    const char *text = NULL;
    strbuf_init(&b.text, TEXT_MAX);
    hashmap_init(&b.seen, r->node->seed);
    look_at_all(&b, t);
    if (b.seen.count) text = arena_strndup(&r->arena, strbuf_str(&b.text), b.text.len);
    hashmap_free(&b.seen);
    strbuf_free(&b.text);
    return text;
}

/* ---- the topics that are missing ---- */

static void create_topics(struct request *r, const struct streams_heartbeat_result *result) {
    struct topic_errors *errors = r->node->topic_errors;
    struct auto_create *c = auto_create_begin(r);
    int64_t now = clock_mono_ms();
    for (int32_t i = 0; i < result->topics_n; i++)
        if (topic_errors_begin(errors, result->topics[i].name, now))
            auto_create_add_topic(c, &result->topics[i], 2 * (int64_t)result->heartbeat_interval_ms);
    auto_create_submit_for(c, r);
}

static struct streams_group_heartbeat_response_status *missing_status(
    struct streams_heartbeat_result *result) {
    for (int32_t i = 0; i < result->response.status_n; i++)
        if (result->response.status[i].status_code == STREAMS_MISSING_INTERNAL_TOPICS)
            return &result->response.status[i];
    return NULL;
}

/* Appends the reason why they could not be created to the coordinator's status. */
static void add_errors(struct request *r, struct streams_heartbeat_result *result) {
    struct streams_group_heartbeat_response_status *status = missing_status(result);
    int32_t n = 0;
    int64_t now = clock_mono_ms();
    struct strbuf b;
    strbuf_init(&b, TEXT_MAX);
    for (int32_t i = 0; status && i < result->topics_n; i++) {
        struct kstr name = result->topics[i].name;
        const char *why = topic_errors_get(r->node->topic_errors, name, now, &r->arena);
        if (why && ++n <= ERRORS_NAMED)
            strbuf_addf(&b, "%s%.*s (%s)", n > 1 ? ", " : "", name.len, name.s, why);
    }
    if (n > ERRORS_NAMED) strbuf_addf(&b, " and %d more", n - ERRORS_NAMED);
    if (n) {
        const char *detail = arena_printf(&r->arena, "%.*s; Creation failed: %s.", status->status_detail.len,
                                          status->status_detail.s, strbuf_str(&b));
        if (detail) status->status_detail = kstr_of(detail);
    }
    strbuf_free(&b);
}

/* Without the right to create one of them, none is, and the status says so. */
static bool may_create(struct request *r, struct streams_heartbeat_result *result) {
    struct streams_group_heartbeat_response_status *status = missing_status(result);
    struct strbuf b;
    strbuf_init(&b, TEXT_MAX);
    for (int32_t i = 0; i < result->topics_n; i++) {
        struct kstr name = result->topics[i].name;
        if (!access_may_create_topic(r, name)) strbuf_addf(&b, "%s%.*s", b.len ? ", " : "", name.len, name.s);
    }
    bool all = !b.len;
    const char *detail =
        all || !status ? NULL
                       : arena_printf(&r->arena, "%.*s; Unauthorized to CREATE on topics %s.",
                                      status->status_detail.len, status->status_detail.s, strbuf_str(&b));
    if (detail) status->status_detail = kstr_of(detail);
    strbuf_free(&b);
    return all;
}

static void finish(struct request *r) {
    struct streams_heartbeat_result *result = coord_call_response(r);
    if (!result) return;
    if (result->topics_n && may_create(r, result)) {
        /* These errors are from earlier attempts. The next heartbeat reports those of this one. */
        add_errors(r, result);
        create_topics(r, result);
    }
    request_finish(r, &result->response);
}

void handle_streams_group_heartbeat(struct request *r, const struct streams_group_heartbeat_request *in) {
    if (!group_protocol_enabled(r, "streams", STREAMS_VERSION)) {
        request_reject(r, KERR_UNSUPPORTED_VERSION, NULL);
        return;
    }
    if (!access_allowed(r, ACL_READ, ACL_GROUP, in->group_id)) {
        request_reject(r, KERR_GROUP_AUTHORIZATION_FAILED, NULL);
        return;
    }
    const char *bad = in->topology ? bad_names(r, in->topology, is_internal) : NULL;
    if (bad) {
        request_reject(
            r, KERR_STREAMS_INVALID_TOPOLOGY,
            arena_printf(&r->arena,
                         "Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", bad));
        return;
    }
    bad = in->topology ? bad_names(r, in->topology, is_invalid) : NULL;
    if (bad) {
        request_reject(r, KERR_STREAMS_INVALID_TOPOLOGY,
                       arena_printf(&r->arena, "Topic names %s are not valid topic names.", bad));
        return;
    }
    if (in->topology && access_on(r->node) && bad_names(r, in->topology, is_hidden))
        request_reject(r, KERR_TOPIC_AUTHORIZATION_FAILED, NULL);
    else
        coord_call_one(r, COORDINATOR_GROUP, GROUP_API_STREAMS_HEARTBEAT, in, NULL, finish);
}
