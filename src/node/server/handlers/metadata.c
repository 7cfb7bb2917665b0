/* Metadata: brokers, and topics by name, by id, or all. A topic that does not exist is created when the
 * client and auto.create.topics.enable allow it; this answer still says UNKNOWN_TOPIC_OR_PARTITION, as the
 * reference's does, and the client asks again. KafkaApis.handleTopicMetadataRequest, KRaftMetadataCache,
 * DefaultAutoTopicCreationManager. */
#include "kafka/config/topic_name.h"
#include "node/server/handlers/handlers.h"

#include <string.h>

#include "api/create_topics.h"
#include "api/metadata.h"
#include "base/hashmap.h"
#include "client/state/topic.h"
#include "kafka/security/own_names.h"
#include "node/server/control/auto_create.h"
#include "node/server/control/node_dirs.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/security/rights.h"
#include "node/server/observe/clients/arrivals.h"
#include "node/server/observe/clients/lost_route.h"

enum { FIRST_VERSION_WITH_IDS = 12, FIRST_VERSION_WITH_LISTENER_ERROR = 6, FIRST_VERSION_WITH_ERROR = 13 };
enum { MANY_TOPICS = 1000, MANY_PARTITIONS = 4000 }; /* listing them would hold up the loop */

struct query {
    struct request *request;
    const struct metadata_request *in;
    struct metadata_response *out;
    const struct image *image;
    struct auto_create *create; /* topics that do not exist yet */
    int64_t partitions;         /* how many the topics in the answer have in all */
    bool all;                   /* topics are asked for */
    bool fits;                  /* the answer, into the request's memory */
};

static void list_brokers(struct query *q) {
    int32_t n = image_brokers_n(q->image);
    q->out->brokers = request_array(q->request, (size_t)n, sizeof *q->out->brokers);
    for (int32_t i = 0; q->out->brokers && i < n; i++) {
        const struct broker *b = image_broker_at(q->image, i);
        const struct endpoint *e = b->fenced ? NULL : broker_endpoint(b, request_listener(q->request));
        if (!e) continue;
        struct metadata_response_metadata_response_broker *o = &q->out->brokers[q->out->brokers_n++];
        *o = (struct metadata_response_metadata_response_broker){
            .node_id = b->id, .host = kstr_of(e->host), .port = e->port, .rack = kstr_of(b->rack)};
        if (b->id == q->request->node->id) q->out->controller_id = b->id;
    }
    if (q->out->controller_id < 0 && q->out->brokers_n) q->out->controller_id = q->out->brokers[0].node_id;
}

/* Is the broker there for clients of this listener? */
static bool alive(const struct query *q, int32_t id) {
    const struct broker *b = image_broker(q->image, id);
    return b && !b->fenced && broker_endpoint(b, request_listener(q->request));
}

static void list_offline(struct query *q, const struct partition *p,
                         struct metadata_response_metadata_response_partition *o) {
    for (int32_t i = 0; i < p->replicas_n; i++) {
        if (!replica_is_offline(q->image, p, i, request_listener(q->request))) continue;
        if (!o->offline_replicas)
            o->offline_replicas = request_array(q->request, (size_t)p->replicas_n, sizeof(int32_t));
        if (o->offline_replicas) o->offline_replicas[o->offline_replicas_n++] = p->replicas[i];
    }
}

/* Removes the brokers that the answer does not list. False: no memory. */
static bool keep_alive_brokers(struct query *q, int32_t **ids, int32_t *n) {
    int32_t *kept = request_array(q->request, (size_t)*n, sizeof *kept), kept_n = 0;
    if (!kept) return false;

    for (int32_t i = 0; i < *n; i++)
        if (alive(q, (*ids)[i])) kept[kept_n++] = (*ids)[i];
    *ids = kept;
    *n = kept_n;
    return true;
}

/* Clients of version 0 look up each replica among the brokers, and fail on one that is not there. False: no
 * memory. */
static bool hide_absent_replicas(struct query *q, struct metadata_response_metadata_response_partition *o) {
    int32_t assigned = o->replica_nodes_n;
    if (!keep_alive_brokers(q, &o->replica_nodes, &o->replica_nodes_n) ||
        !keep_alive_brokers(q, &o->isr_nodes, &o->isr_nodes_n))
        return false;

    if (!o->error_code && o->replica_nodes_n < assigned) o->error_code = KERR_REPLICA_NOT_AVAILABLE;
    return true;
}

static void answer_partition(struct query *q, int32_t index, const struct partition *p,
                             struct metadata_response_metadata_response_partition *o) {
    metadata_response_metadata_response_partition_init(o);
    o->partition_index = index;
    o->leader_id = p->leader;
    o->leader_epoch = p->leader_epoch;
    o->replica_nodes = (int32_t *)(uintptr_t)p->replicas; /* the encoder only reads */
    o->replica_nodes_n = p->replicas_n;
    o->isr_nodes = (int32_t *)(uintptr_t)p->isr;
    o->isr_nodes_n = p->isr_n;
    list_offline(q, p, o);
    if (p->leader == NO_LEADER)
        o->error_code = KERR_LEADER_NOT_AVAILABLE;
    else if (!alive(q, p->leader)) {
        const struct broker *b = image_broker(q->image, p->leader);
        bool listener = b && !b->fenced && q->request->version >= FIRST_VERSION_WITH_LISTENER_ERROR;
        o->error_code = listener ? KERR_LISTENER_NOT_FOUND : KERR_LEADER_NOT_AVAILABLE;
        o->leader_id = NO_LEADER;
    }
}

/* Its partitions follow in list_partitions. */
static void answer_topic(struct query *q, const struct topic *t) {
    struct metadata_response_metadata_response_topic *o = &q->out->topics[q->out->topics_n++];
    metadata_response_metadata_response_topic_init(o);
    o->name = (struct kstr){t->name, t->name_len};
    o->topic_id = t->id;
    o->is_internal = topic_name_is_internal(t->name, (size_t)t->name_len);
    if (q->in->include_topic_authorized_operations)
        o->topic_authorized_operations = access_operations(q->request, ACL_TOPIC, o->name);
    q->partitions += t->partitions_n;
}

/* False: no memory. */
static bool list_partitions(struct query *q) {
    for (int32_t k = 0; k < q->out->topics_n; k++) {
        struct metadata_response_metadata_response_topic *o = &q->out->topics[k];
        if (o->error_code) continue;

        const struct topic *t = image_topic_by_id(q->image, &o->topic_id);
        o->partitions = request_array(q->request, (size_t)t->partitions_n, sizeof *o->partitions);
        if (!o->partitions) return false;

        for (int32_t i = 0; i < t->partitions_n; i++) {
            const struct partition *p = topic_partition(t, i);
            if (!p) continue;

            struct metadata_response_metadata_response_partition *answer = &o->partitions[o->partitions_n++];
            answer_partition(q, i, p, answer);
            if (q->request->version == 0 && !hide_absent_replicas(q, answer)) return false;
        }
    }
    return true;
}

/* The answer does not reveal whether it exists: by name, the id is missing; by id, the name. */
static void answer_denied(struct query *q, const struct metadata_request_metadata_request_topic *asked,
                          bool by_id) {
    struct metadata_response_metadata_response_topic *o = &q->out->topics[q->out->topics_n++];
    metadata_response_metadata_response_topic_init(o);
    o->name = by_id ? KSTR_NULL : asked->name;
    if (by_id) o->topic_id = asked->topic_id;
    o->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
}

static void answer_missing(struct query *q, struct kstr name, const struct uuid *id, int16_t error) {
    struct metadata_response_metadata_response_topic *o = &q->out->topics[q->out->topics_n++];
    metadata_response_metadata_response_topic_init(o);
    o->name = name;
    if (id) o->topic_id = *id;
    o->error_code = error;
    if (name.len > 0) o->is_internal = topic_name_is_internal(name.s, (size_t)name.len);
    bool denied = error == KERR_UNKNOWN_TOPIC_ID || error == KERR_TOPIC_AUTHORIZATION_FAILED;
    if (q->in->include_topic_authorized_operations && !denied)
        o->topic_authorized_operations = access_operations(q->request, ACL_TOPIC, name);
}

/* With the defaults for topics, a restore of _schemas would lose its records to retention, and a client that
 * merely looks at the topic could leave it with one replica. */
static void create_own_topic(struct query *q, struct kstr name) {
    static const struct state_topic unlisted = {0};
    const struct state_topic *topic = state_topic_find(name);

    struct state_creation creation;
    state_topic_plan(topic ? topic : &unlisted, image_brokers_n(q->image), &creation);
    creation.topic.name = name;
    auto_create_add_topic(q->create, &creation.topic, 0);
}

static int16_t missing_error(struct query *q, struct kstr name) {
    if (q->create && !access_may_create_topic(q->request, name)) return KERR_TOPIC_AUTHORIZATION_FAILED;
    if (!topic_name_valid(name.s, (size_t)name.len)) return KERR_INVALID_TOPIC_EXCEPTION;

    if (q->create && topic_is_own(name.s, name.len))
        create_own_topic(q, name);
    else if (q->create)
        auto_create_add(q->create, name);
    return KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

static bool all_topics(struct query *q) {
    size_t n = 0;
    const struct topic **topics = image_topics_sorted(q->image, &q->request->arena, &n);
    q->out->topics = request_array(q->request, n, sizeof *q->out->topics);
    if ((!topics && n) || !q->out->topics) return false;
    for (size_t i = 0; i < n; i++) {
        struct kstr name = {topics[i]->name, topics[i]->name_len};
        if (access_allowed_quietly(q->request, ACL_DESCRIBE, ACL_TOPIC, name)) answer_topic(q, topics[i]);
    }
    return true;
}

/* Topics that are asked for twice are answered once. */
static bool seen_before(struct hashmap *seen, const struct metadata_request_metadata_request_topic *asked,
                        bool by_id) {
    const void *key = by_id ? asked->topic_id.b : (const void *)(asked->name.s ? asked->name.s : "");
    return hashmap_put(seen, key, by_id ? sizeof asked->topic_id.b : (size_t)asked->name.len, seen) != NULL;
}

static void named_topic(struct query *q, const struct metadata_request_metadata_request_topic *asked,
                        bool by_id) {
    const struct topic *t = by_id ? image_topic_by_id(q->image, &asked->topic_id)
                                  : image_topic_by_name(q->image, asked->name.s, (size_t)asked->name.len);
    int16_t error =
        rights_on_topic(q->request, ACL_DESCRIBE, by_id ? &asked->topic_id : NULL, asked->name, 1);
    if (t && !error)
        answer_topic(q, t);
    else if (error == KERR_TOPIC_AUTHORIZATION_FAILED)
        answer_denied(q, asked, by_id);
    else if (by_id)
        answer_missing(q, KSTR_NULL, &asked->topic_id, KERR_UNKNOWN_TOPIC_ID);
    else
        answer_missing(q, asked->name, NULL, missing_error(q, asked->name));
}

static bool any_id(const struct metadata_request *in) {
    for (int32_t i = 0; i < in->topics_n; i++)
        if (!uuid_is_zero(&in->topics[i].topic_id)) return true;
    return false;
}

static bool named_topics(struct query *q) {
    bool by_id = any_id(q->in);
    struct hashmap seen;
    q->out->topics = request_array(q->request, (size_t)q->in->topics_n, sizeof *q->out->topics);
    bool ok = q->out->topics != NULL;
    hashmap_init(&seen, q->request->node->seed);
    for (int32_t i = 0; ok && i < q->in->topics_n; i++) {
        const struct metadata_request_metadata_request_topic *asked = &q->in->topics[i];
        if (by_id && uuid_is_zero(&asked->topic_id)) continue;
        if (!seen_before(&seen, asked, by_id)) named_topic(q, asked, by_id);
    }
    hashmap_free(&seen);
    return ok;
}

static bool nameless(const struct metadata_request *in) {
    for (int32_t i = 0; i < in->topics_n; i++)
        if (in->topics[i].name.len < 0) return true;
    return false;
}

/* Names must be there before version 12, and ids must not. Later either one will do; that the reference fails
 * without both has no other reason than an exception. */
static int16_t problem(const struct request *r, const struct metadata_request *in) {
    if (r->version < FIRST_VERSION_WITH_IDS) return nameless(in) || any_id(in) ? KERR_INVALID_REQUEST : 0;
    return nameless(in) && !any_id(in) ? KERR_UNKNOWN_SERVER_ERROR : 0;
}

/* MetadataRequest.getErrorResponse: the topics with the error, and nothing else. */
static bool reject_topics(struct query *q, int16_t error) {
    q->out->topics = request_array(q->request, (size_t)q->in->topics_n, sizeof *q->out->topics);
    for (int32_t i = 0; q->out->topics && i < q->in->topics_n; i++) {
        const struct metadata_request_metadata_request_topic *asked = &q->in->topics[i];
        struct metadata_response_metadata_response_topic *o = &q->out->topics[q->out->topics_n++];
        metadata_response_metadata_response_topic_init(o);
        o->name = asked->name.len < 0 ? KSTR("") : asked->name;
        o->topic_id = asked->topic_id;
        o->error_code = error;
    }
    if (q->request->version >= FIRST_VERSION_WITH_ERROR) q->out->error_code = error;
    return q->out->topics != NULL;
}

/* Admin clients, which may want nothing from the leaders, do not allow topics to be created. But neither do
 * the consumers of librdkafka. */
static bool wants_leaders(const struct query *q) {
    const struct connection *c = q->request->conn;
    if (q->in->allow_auto_topic_creation) return true;
    return c->software_name &&
           (strstr(c->software_name, "rdkafka") || strstr(c->software_version, "rdkafka"));
}

static void watch_arrival(const struct query *q) {
    if (!q->request->conn || !wants_leaders(q)) return;

    struct destinations to = {0};
    bool has_errors = false;
    for (int32_t t = 0; t < q->out->topics_n; t++) {
        has_errors |= q->out->topics[t].error_code != KERR_NONE;
        for (int32_t i = 0; i < q->out->topics[t].partitions_n; i++)
            if (q->out->topics[t].partitions[i].leader_id == NO_LEADER)
                has_errors = true;
            else
                destinations_add(&to, q->out->topics[t].partitions[i].leader_id);
    }

    if (arrivals_are_watched(q->request)) arrivals_sent(q->request, &to);
    if (!has_errors) lost_route_note_lookup(q->request, &to);
}

static void add_topics(struct query *q) { q->fits = q->all ? all_topics(q) : named_topics(q); }

static void add_partitions(struct request *r) {
    struct query *q = r->state;
    q->fits = q->fits && list_partitions(q);
}

static void add_topics_and_partitions(struct request *r) {
    add_topics(r->state);
    add_partitions(r);
}

static void finish(struct request *r) {
    struct query *q = r->state;
    if (q->fits && !q->all) watch_arrival(q);
    if (q->create) auto_create_submit_for(q->create, r);
    request_finish_or_fail(r, q->fits ? q->out : NULL,
                           "the response exceeds the memory limit for one request");
}

void handle_metadata(struct request *r, const struct metadata_request *in) {
    /* Clients prefer a broker that they are connected to, and this one would keep naming itself as leader. */
    if (node_dirs_hang_with_metadata(r->node) && image_brokers_n(request_image(r)) > 1) {
        request_fail(r, "the disk of the metadata hangs, so the client must ask another broker");
        return;
    }

    struct metadata_response *out = request_alloc(r, sizeof *out);
    metadata_response_init(out);
    struct query *q = r->state = request_alloc(r, sizeof *q);
    *q = (struct query){.request = r, .in = in, .out = out, .image = request_image(r)};
    q->all = in->topics_n < 0 || (r->version == 0 && in->topics_n == 0);

    int16_t error = q->all ? 0 : problem(r, in);
    if (error) {
        request_finish_or_fail(r, reject_topics(q, error) ? out : NULL,
                               "the response exceeds the memory limit for one request");
        return;
    }

    if (in->allow_auto_topic_creation && auto_create_enabled(r->node)) q->create = auto_create_begin(r);
    out->cluster_id = kstr_of(r->node->cluster_id);
    if (in->include_cluster_authorized_operations)
        out->cluster_authorized_operations = rights_cluster_operations(r);
    list_brokers(q);

    size_t topics = q->all ? image_topics_n(q->image) : (size_t)in->topics_n;
    if (topics >= MANY_TOPICS) {
        request_run_job(r, NULL, add_topics_and_partitions, finish);
        return;
    }

    add_topics(q);
    if (q->partitions >= MANY_PARTITIONS) {
        request_run_job(r, NULL, add_partitions, finish);
        return;
    }
    add_partitions(r);
    finish(r);
}
