/* AlterPartition: a leader asks for another in-sync set, or says that it has recovered
 * (ReplicationControlManager.alterPartition; KIP-497, KIP-704, KIP-841, KIP-903). Rules. */
#include "api/alter_partition.h"
#include "base/assert.h"
#include "node/cluster/controller/partition_change.h"

struct work {
    struct controller *c;
    struct arena *arena;
    const struct alter_partition_request *request;
    struct record_list *records;
};

/* The in-sync set that is asked for, and the epochs of its brokers: NULL before version 3. */
struct wish {
    struct broker_ids isr;
    const int64_t *epochs;
};

static bool read_wish(const struct work *w, int16_t version,
                      const struct alter_partition_request_partition_data *q, struct wish *to) {
    *to = (struct wish){.isr = broker_ids_of(q->new_isr, q->new_isr_n)};
    if (version < 3) return true;
    int32_t n = q->new_isr_with_epochs_n;
    int32_t *ids = arena_alloc(w->arena, (size_t)n * sizeof *ids);
    int64_t *epochs = arena_alloc(w->arena, (size_t)n * sizeof *epochs);
    if (!ids || !epochs) return false;
    for (int32_t i = 0; i < n; i++) {
        ids[i] = q->new_isr_with_epochs[i].broker_id;
        epochs[i] = q->new_isr_with_epochs[i].broker_epoch;
    }
    *to = (struct wish){broker_ids_of(ids, n), epochs};
    return true;
}

/* Replicas only, each once. */
static bool valid_isr(const struct partition *p, struct broker_ids isr) {
    for (int32_t i = 0; i < isr.n; i++)
        if (!broker_ids_have(broker_ids_of(p->replicas, p->replicas_n), isr.v[i]) ||
            broker_ids_have(broker_ids_of(isr.v, i), isr.v[i]))
            return false;
    return isr.n > 0;
}

/* Each one registered, at work with its directory online, and the incarnation that the leader means (-1: it
 * does not say). */
static bool eligible(const struct image *image, const struct partition *p, const struct wish *wish) {
    for (int32_t i = 0; i < wish->isr.n; i++) {
        const struct broker *b = image_broker(image, wish->isr.v[i]);
        int64_t epoch = wish->epochs ? wish->epochs[i] : -1;
        if (!b || b->fenced || b->in_controlled_shutdown || (epoch != -1 && epoch != b->epoch)) return false;
        if (b->id != p->leader && !directory_online(image, p, b->id)) return false;
    }
    return true;
}

/* R-130, in its order. A request that has newer epochs than we do shows that this controller does not lead
 * any more. */
static int16_t check(const struct work *w, const struct partition *p,
                     const struct alter_partition_request_partition_data *q, const struct wish *wish) {
    if (!p) return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (q->leader_epoch > p->leader_epoch || q->partition_epoch > p->partition_epoch)
        return KERR_NOT_CONTROLLER;
    if (q->leader_epoch < p->leader_epoch) return KERR_FENCED_LEADER_EPOCH;
    if (w->request->broker_id != p->leader) return KERR_INVALID_REQUEST;
    if (q->partition_epoch < p->partition_epoch) return KERR_INVALID_UPDATE_VERSION;
    if (!valid_isr(p, wish->isr) || !broker_ids_have(wish->isr, p->leader)) return KERR_INVALID_REQUEST;
    if (q->leader_recovery_state != RECOVERED && q->leader_recovery_state != RECOVERING)
        return KERR_INVALID_REQUEST;
    if (q->leader_recovery_state == RECOVERING && (wish->isr.n > 1 || p->leader_recovery_state == RECOVERED))
        return KERR_INVALID_REQUEST;
    return eligible(w->c->image, p, wish) ? 0 : KERR_INELIGIBLE_REPLICA;
}

/* The partition as it is after the record: each change raises its epoch, a leader in it the leader's.
 */
static int16_t answer(const struct work *w, const struct partition *p,
                      const struct partition_change_record *change,
                      struct alter_partition_response_partition_data *to) {
    bool leader = change && change->leader != LEADER_STAYS;
    bool recovery = change && change->leader_recovery_state >= 0;
    struct broker_ids isr = broker_ids_of(p->isr, p->isr_n);
    if (change && change->isr_n >= 0) isr = broker_ids_of(change->isr, change->isr_n);
    to->leader_id = leader ? change->leader : p->leader;
    to->leader_epoch = p->leader_epoch + leader;
    to->partition_epoch = p->partition_epoch + (change != NULL);
    to->leader_recovery_state = recovery ? change->leader_recovery_state : p->leader_recovery_state;
    to->isr = arena_memdup(w->arena, isr.v, (size_t)isr.n * sizeof *isr.v);
    to->isr_n = to->isr ? isr.n : 0;
    return to->isr ? 0 : KERR_UNKNOWN_SERVER_ERROR;
}

static int16_t alter(struct work *w, const struct topic *t,
                     const struct alter_partition_request_partition_data *q, const struct wish *wish,
                     struct alter_partition_response_partition_data *to) {
    const struct partition *p = topic_partition(t, q->partition_index);
    int16_t code = check(w, p, q, wish);
    if (code) return code;
    struct partition_change x;
    partition_change_init(&x, w->c, t, q->partition_index, w->records);
    x.isr = wish->isr;
    x.recovery = q->leader_recovery_state;
    if (unclean_election_allowed(w->c, t)) x.election = ELECTION_UNCLEAN;
    bool changed = partition_change_add(&x, w->records);
    /* It has ended its own leadership: by the end of a reassignment, or with its directory offline.
     */
    if (changed && x.record.leader != LEADER_STAYS && x.record.leader != w->request->broker_id)
        return KERR_NEW_LEADER_ELECTED;
    return answer(w, p, changed ? &x.record : NULL, to);
}

static bool alter_topic(struct work *w, int16_t version, const struct alter_partition_request_topic_data *q,
                        struct alter_partition_response_topic_data *to) {
    const struct topic *t = image_topic_by_id(w->c->image, &q->topic_id);
    alter_partition_response_topic_data_init(to);
    to->topic_id = q->topic_id;
    to->partitions = arena_calloc(w->arena, (size_t)q->partitions_n, sizeof *to->partitions);
    if (!to->partitions) return false;
    for (int32_t i = 0; i < q->partitions_n; i++) {
        struct alter_partition_response_partition_data *p = &to->partitions[to->partitions_n++];
        struct wish wish;
        alter_partition_response_partition_data_init(p);
        p->partition_index = q->partitions[i].partition_index;
        if (!read_wish(w, version, &q->partitions[i], &wish)) return false;
        p->error_code = t ? alter(w, t, &q->partitions[i], &wish, p) : KERR_UNKNOWN_TOPIC_ID;
        if (p->error_code == KERR_UNKNOWN_SERVER_ERROR) return false;
    }
    return true;
}

void controller_alter_partition(struct controller *c, const struct controller_context *x, int16_t version,
                                const struct alter_partition_request *request,
                                struct alter_partition_response *response, struct record_list *records) {
    struct work w = {c, x->arena, request, records};
    alter_partition_response_init(response);
    if (!request->topics_n) return; /* an empty request succeeds, whoever sends it */
    response->error_code = broker_check_epoch(c->image, request->broker_id, request->broker_epoch);
    if (response->error_code) return;
    records->atomic = false;
    response->topics = arena_calloc(x->arena, (size_t)request->topics_n, sizeof *response->topics);
    bool ok = response->topics != NULL;
    for (int32_t i = 0; ok && i < request->topics_n; i++)
        ok = alter_topic(&w, version, &request->topics[i], &response->topics[response->topics_n++]);
    if (ok) return;
    record_list_truncate(records, 0);
    alter_partition_response_init(response);
    response->error_code = KERR_UNKNOWN_SERVER_ERROR;
}
