/* DescribeProducers: what a partition remembers of its producers. KafkaApis.handleDescribeProducersRequest.
 */
#include "kafka/config/topic_name.h"
#include "node/server/handlers/handlers.h"

#include <stdlib.h>

#include "api/describe_producers.h"
#include "base/io/clock.h"
#include "base/vec.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/producers/open_txns.h"

enum { LOCKS_WAIT_MS = 250 }; /* for all busy logs together */

static int16_t fill(struct request *r, struct replica *p,
                    struct describe_producers_response_partition_response *o) {
    struct log_producer *all;
    int n = 0;
    int err = replica_open(p, loop_wall(r->net->loop));
    if (!err) err = log_producers(p->log, &r->arena, &all, &n);
    if (err) return kerr_of_storage(err);
    o->active_producers = request_array(r, (size_t)n, sizeof *o->active_producers);
    for (int i = 0; o->active_producers && i < n; i++)
        o->active_producers[o->active_producers_n++] = (struct describe_producers_response_producer_state){
            .producer_id = all[i].producer_id,
            .producer_epoch = all[i].epoch,
            .last_sequence = all[i].last_sequence,
            .last_timestamp = all[i].last_timestamp,
            .coordinator_epoch = all[i].coordinator_epoch,
            .current_txn_start_offset = all[i].txn_first_offset,
        };
    return o->active_producers ? KERR_NONE : KERR_UNKNOWN_SERVER_ERROR;
}

/* For all partitions of the topic; 0: none. */
static int16_t topic_error(struct request *r, struct kstr name) {
    if (!topic_name_valid(name.s ? name.s : "", (size_t)name.len)) return KERR_INVALID_TOPIC_EXCEPTION;
    if (!access_allowed(r, ACL_READ, ACL_TOPIC, name)) return KERR_TOPIC_AUTHORIZATION_FAILED;
    bool known = image_topic_by_name(request_image(r), name.s, (size_t)name.len);
    return known ? KERR_NONE : KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

static void describe(struct request *r, struct kstr topic, int32_t partition, int16_t error,
                     struct describe_producers_response_partition_response *o) {
    describe_producers_response_partition_response_init(o);
    o->partition_index = partition;
    if (error) {
        o->error_code = error;
        o->error_message = kstr_of(kerr_message(error));
        return;
    }
    struct replica *p = lookup_hold(r->node, topic, partition, &o->error_code);
    if (!p) return;
    log_lock(p->log);
    o->error_code = p->deleted ? replica_refusal(p) : fill(r, p, o);
    log_unlock(p->log);
    replica_unref(p);
}

/* ---- listsOpenTransactions, a field of ottla's own ---- */

/* A partition that has an open transaction, or that cannot say now. */
struct listed {
    struct replica *replica; /* a reference */
    bool is_busy;
};

static bool must_list(struct listed *one, int64_t deadline_ms) {
    struct replica *p = one->replica;
    if (replica_is_mirror(p)) return false;

    int64_t wait_ms = logdir_hangs(log_dir(p->log)) ? 0 : deadline_ms - clock_mono_ms();
    one->is_busy = replica_recovers(p) || !log_lock_within(p->log, wait_ms > 0 ? (int)wait_ms : 0);
    if (one->is_busy) return true;

    bool has_some = replica_leads(p) && log_may_have_open_txns(p->log) && !replica_open(p, clock_wall_ms()) &&
                    log_may_have_open_txns(p->log);
    log_unlock(p->log);
    return has_some;
}

/* Each partition is a topic of its own in the response, and has only the producers with a transaction. A busy
 * one has an error, so that the client does not take its transaction for ended. */
static void add_open(struct request *r, struct listed one, struct describe_producers_response *out) {
    const struct replica *p = one.replica;
    const struct topic *topic = image_topic_by_id(request_image(r), &p->topic->id);
    const struct partition *assigned = topic ? topic_partition(topic, p->index) : NULL;
    if (!assigned || assigned->leader != r->node->id) return;

    struct kstr name = {topic->name, topic->name_len};
    bool may_see = access_allowed_quietly(r, ACL_DESCRIBE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME))
                       ? access_allowed_quietly(r, ACL_DESCRIBE, ACL_TOPIC, name)
                       : access_allowed_quietly(r, ACL_READ, ACL_TOPIC, name);
    struct describe_producers_response_partition_response *o =
        may_see ? request_array(r, 1, sizeof *o) : NULL;
    if (!o) return;

    describe(r, name, p->index, one.is_busy ? KERR_REQUEST_TIMED_OUT : 0, o);
    int32_t n = o->active_producers_n;
    o->active_producers_n = 0;
    for (int32_t i = 0; i < n; i++)
        if (o->active_producers[i].current_txn_start_offset >= 0)
            o->active_producers[o->active_producers_n++] = o->active_producers[i];
    out->topics[out->topics_n++] = (struct describe_producers_response_topic_response){name, o, 1};
}

static void list_open(struct request *r, struct describe_producers_response *out) {
    size_t n;
    VEC(struct listed) listed = {0};
    int64_t deadline_ms = clock_mono_ms() + LOCKS_WAIT_MS;
    struct replica **all = replicas_all(r->node->partitions->replicas, &n);
    for (size_t i = 0; i < n; i++) {
        struct listed one = {all[i]};
        if (must_list(&one, deadline_ms))
            vec_push(&listed, one);
        else
            replica_unref(all[i]);
    }
    free(all);

    out->topics = request_array(r, (size_t)listed.n + 1, sizeof *out->topics);
    vec_each (one, &listed) {
        if (out->topics) add_open(r, *one, out);
        replica_unref(one->replica);
    }
    vec_free(&listed);
    request_finish_or_fail(r, out->topics ? out : NULL, "out of memory");
}

void handle_describe_producers(struct request *r, const struct describe_producers_request *in) {
    struct describe_producers_response *out = request_alloc(r, sizeof *out);
    describe_producers_response_init(out);
    if (in->lists_open_transactions) {
        list_open(r, out);
        return;
    }

    out->topics = request_array(r, (size_t)in->topics_n, sizeof *out->topics);
    for (int32_t t = 0; out->topics && t < in->topics_n; t++) {
        const struct describe_producers_request_topic_request *asked = &in->topics[t];
        struct describe_producers_response_topic_response *o = &out->topics[out->topics_n++];
        o->name = asked->name;
        o->partitions = request_array(r, (size_t)asked->partition_indexes_n, sizeof *o->partitions);
        if (!o->partitions) break;
        int16_t error = topic_error(r, asked->name);
        for (int32_t i = 0; i < asked->partition_indexes_n; i++)
            describe(r, asked->name, asked->partition_indexes[i], error, &o->partitions[o->partitions_n++]);
    }
    if (out->topics)
        request_finish(r, out);
    else
        request_fail(r, "out of memory");
}
