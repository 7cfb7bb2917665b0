/* ConsumerGroupDescribe, ShareGroupDescribe, StreamsGroupDescribe: groups of KIP-848, KIP-932 and KIP-1071.
 * Their messages have one shape; the group coordinator fills in what each kind of group has.
 * KafkaApis.handleConsumerGroupDescribe and its kin. */
#include "node/server/handlers/handlers.h"

#include "api/group_describe.h"
#include "kafka/config/def.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/group_protocols.h"
#include "node/server/network/security/access.h"

enum { DESCRIPTION_NOT_STORED = 1 }; /* see streams_group_topology_description_update.c */

struct describe {
    struct group_describe_response out;
    const struct group_describe_request *in;
};

/* What the coordinator is asked; enabled: this broker serves such groups. */
static int ask_of(struct request *r, bool *enabled) {
    switch (r->handler->key) {
    case API_CONSUMER_GROUP_DESCRIBE:
        *enabled = group_protocol_enabled(r, "consumer", GROUP_VERSION);
        return GROUP_API_CONSUMER_DESCRIBE;
    case API_STREAMS_GROUP_DESCRIBE:
        *enabled = group_protocol_enabled(r, "streams", STREAMS_VERSION);
        return GROUP_API_STREAMS_DESCRIBE;
    default: *enabled = image_feature(request_image(r), SHARE_VERSION) >= 1; return GROUP_API_SHARE_DESCRIBE;
    }
}

/* ---- topics that the client may not see ---- */

static bool sees(struct request *r, struct kstr topic) {
    return access_allowed_needed(r, ACL_DESCRIBE, ACL_TOPIC, topic);
}

static bool sees_assignment(struct request *r, const struct group_describe_response_assignment *a) {
    for (int32_t i = 0; i < a->topic_partitions_n; i++)
        if (!sees(r, a->topic_partitions[i].topic_name)) return false;
    return true;
}

static bool sees_subtopology(struct request *r, const struct group_describe_response_subtopology *s) {
    bool all = true;
    for (int32_t i = 0; all && i < s->source_topics_n; i++) all = sees(r, s->source_topics[i]);
    for (int32_t i = 0; all && i < s->repartition_sink_topics_n; i++)
        all = sees(r, s->repartition_sink_topics[i]);
    for (int32_t i = 0; all && i < s->repartition_source_topics_n; i++)
        all = sees(r, s->repartition_source_topics[i].name);
    for (int32_t i = 0; all && i < s->state_changelog_topics_n; i++)
        all = sees(r, s->state_changelog_topics[i].name);
    return all;
}

/* Groups of streams have a topology; the members of others have topics. */
static bool sees_group(struct request *r, const struct group_describe_response_described_group *g) {
    bool all = true;
    if (!access_on(r->node)) return true;
    for (int32_t i = 0; all && i < g->members_n; i++)
        all = sees_assignment(r, &g->members[i].assignment) &&
              sees_assignment(r, &g->members[i].target_assignment);
    for (int32_t i = 0; all && g->topology && i < g->topology->subtopologies_n; i++)
        all = sees_subtopology(r, &g->topology->subtopologies[i]);
    return all;
}

static void hide(struct group_describe_response_described_group *g) {
    static const char streams[] =
        "The described group uses topics that the client is not authorized to describe.";
    static const char others[] =
        "The group has described topic(s) that the client is not authorized to describe.";
    struct kstr id = g->group_id, why = kstr_of(g->topology ? streams : others);
    group_describe_response_described_group_init(g);
    g->group_id = id;
    g->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
    g->error_message = why;
}

/* ---- the answer ---- */

/* Adds what only StreamsGroupDescribe has. */
static void answer(struct request *r, struct describe *d) {
    for (int32_t i = 0; r->handler->key == API_STREAMS_GROUP_DESCRIBE && i < d->out.groups_n; i++) {
        struct group_describe_response_described_group *g = &d->out.groups[i];
        g->assignor_name = g->error_code ? KSTR_NULL : KSTR(STREAMS_ASSIGNOR);
        if (d->in->include_topology_description && !g->error_code)
            g->topology_description_status = DESCRIPTION_NOT_STORED;
    }
    request_finish(r, &d->out);
}

static void finish(struct request *r) {
    struct coord_call *call = r->state;
    struct describe *d = call->context;
    for (int32_t i = 0; i < call->n; i++) {
        const struct group_describe_response_described_group *g = call->ops[i].response;
        if (!g) {
            request_fail(r, "out of memory");
            return;
        }
        d->out.groups[i] = *g;
        if (d->in->include_authorized_operations && !g->error_code)
            d->out.groups[i].authorized_operations = access_operations(r, ACL_GROUP, g->group_id);
        if (g->error_code == KERR_GROUP_AUTHORIZATION_FAILED) d->out.groups[i].error_message = KSTR_NULL;
        if (!sees_group(r, g)) hide(&d->out.groups[i]);
    }
    d->out.groups_n = call->n;
    answer(r, d);
}

/* The same error for all. */
static void reject_groups(struct request *r, struct describe *d, int16_t error) {
    for (int32_t i = 0; i < d->in->group_ids_n; i++) {
        group_describe_response_described_group_init(&d->out.groups[i]);
        d->out.groups[i].group_id = d->in->group_ids[i];
        d->out.groups[i].error_code = error;
    }
    d->out.groups_n = d->in->group_ids_n;
    answer(r, d);
}

void handle_group_describe(struct request *r, const struct group_describe_request *in) {
    bool enabled;
    int api = ask_of(r, &enabled);
    struct describe *d = request_alloc(r, sizeof *d);
    group_describe_response_init(&d->out);
    d->in = in;
    d->out.groups = request_array(r, (size_t)in->group_ids_n, sizeof *d->out.groups);
    if (!d->out.groups) {
        request_fail(r, "out of memory");
        return;
    }
    if (!enabled) {
        reject_groups(r, d, KERR_UNSUPPORTED_VERSION);
        return;
    }
    if (in->group_ids_n == 0) {
        request_finish(r, &d->out);
        return;
    }
    struct coord_call *call = coord_call_begin(r, COORDINATOR_GROUP, in->group_ids_n);
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }
    call->context = d;
    for (int32_t i = 0; i < in->group_ids_n; i++) {
        call->ops[i].api = api;
        call->ops[i].request = &in->group_ids[i];
        coord_call_may(call, i, ACL_DESCRIBE);
    }
    coord_call_send(call, finish);
}
