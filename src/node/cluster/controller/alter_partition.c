/* AlterPartition: a leader asks for another in-sync set, or says that it has recovered
 * (ReplicationControlManager.alterPartition; KIP-497, KIP-704, KIP-841, KIP-903). Rules. */
#include "api/alter_partition.h"
#include "base/assert.h"
#include "base/id_list.h"
#include "node/cluster/controller/handovers.h"
#include "node/cluster/controller/partition_change.h"

struct work {
    struct controller *c;
    struct arena *arena;
    const struct alter_partition_request *request;
    struct record_list *records;
    int64_t mono_ms;
};

/* The in-sync set that is asked for, and the epochs of its brokers: NULL before version 3. */
struct proposal {
    struct broker_ids isr;
    const int64_t *epochs;
};

/* False: the arena is full. */
static bool read_proposal(const struct work *w, int16_t version,
                          const struct alter_partition_request_partition_data *q, struct proposal *to) {
    *to = (struct proposal){.isr = broker_ids_of(q->new_isr, q->new_isr_n)};
    if (version < 3) return true;

    int32_t n = q->new_isr_with_epochs_n;
    int32_t *ids = arena_alloc(w->arena, (size_t)n * sizeof *ids);
    int64_t *epochs = arena_alloc(w->arena, (size_t)n * sizeof *epochs);
    if (!ids || !epochs) return false;

    for (int32_t i = 0; i < n; i++) {
        ids[i] = q->new_isr_with_epochs[i].broker_id;
        epochs[i] = q->new_isr_with_epochs[i].broker_epoch;
    }
    *to = (struct proposal){broker_ids_of(ids, n), epochs};
    return true;
}

/* Not empty, and only replicas, each once. */
static bool is_valid_isr(const struct partition *p, struct broker_ids isr) {
    for (int32_t i = 0; i < isr.n; i++) {
        bool repeated = id_list_has(isr.v, i, isr.v[i]);
        if (repeated || !id_list_has(p->replicas, p->replicas_n, isr.v[i])) return false;
    }
    return isr.n > 0;
}

/* Each member must be registered and active, have its directory online, and have the broker epoch that the
 * leader names (-1: it names none). */
static bool are_eligible(const struct image *image, const struct partition *p,
                         const struct proposal *proposal) {
    for (int32_t i = 0; i < proposal->isr.n; i++) {
        const struct broker *b = image_broker(image, proposal->isr.v[i]);
        int64_t epoch = proposal->epochs ? proposal->epochs[i] : -1;
        if (!b || b->fenced || b->in_controlled_shutdown || (epoch != -1 && epoch != b->epoch)) return false;
        if (b->id != p->leader && !directory_online(image, p, b->id)) return false;
    }
    return true;
}

/* R-130, in its order. A request that has newer epochs than we do shows that this controller does not lead
 * any more. */
static int16_t check_proposal(const struct work *w, const struct partition *p,
                              const struct alter_partition_request_partition_data *q,
                              const struct proposal *proposal) {
    if (!p) return KERR_UNKNOWN_TOPIC_OR_PARTITION;

    /* It must come from the current leader, and be based on the current state. */
    if (q->leader_epoch > p->leader_epoch || q->partition_epoch > p->partition_epoch)
        return KERR_NOT_CONTROLLER;
    if (q->leader_epoch < p->leader_epoch) return KERR_FENCED_LEADER_EPOCH;
    if (w->request->broker_id != p->leader) return KERR_INVALID_REQUEST;
    if (q->partition_epoch < p->partition_epoch) return KERR_INVALID_UPDATE_VERSION;

    if (!is_valid_isr(p, proposal->isr) || !broker_ids_have(proposal->isr, p->leader))
        return KERR_INVALID_REQUEST;

    /* A recovering leader is alone in the ISR, and one that has recovered cannot go back (KIP-704). */
    if (q->leader_recovery_state != RECOVERED && q->leader_recovery_state != RECOVERING)
        return KERR_INVALID_REQUEST;
    if (q->leader_recovery_state == RECOVERING &&
        (proposal->isr.n > 1 || p->leader_recovery_state == RECOVERED))
        return KERR_INVALID_REQUEST;

    return are_eligible(w->c->image, p, proposal) ? 0 : KERR_INELIGIBLE_REPLICA;
}

/* The partition as it will be after the change, which may be NULL. Every change raises the partition epoch;
 * one that names a leader raises the leader epoch, too. */
static int16_t describe_result(const struct work *w, const struct partition *p,
                               const struct partition_change_record *change,
                               struct alter_partition_response_partition_data *to) {
    struct broker_ids isr = broker_ids_of(p->isr, p->isr_n);
    to->leader_id = p->leader;
    to->leader_epoch = p->leader_epoch;
    to->partition_epoch = p->partition_epoch;
    to->leader_recovery_state = p->leader_recovery_state;

    if (change) {
        to->partition_epoch++;
        if (change->leader != LEADER_STAYS) {
            to->leader_id = change->leader;
            to->leader_epoch++;
        }
        if (change->leader_recovery_state >= 0) to->leader_recovery_state = change->leader_recovery_state;
        if (change->isr_n >= 0) isr = broker_ids_of(change->isr, change->isr_n);
    }
    ASSERT(to->leader_id == w->request->broker_id); /* on success, the sender remains the leader */

    to->isr = arena_memdup(w->arena, isr.v, (size_t)isr.n * sizeof *isr.v);
    if (!to->isr) return KERR_UNKNOWN_SERVER_ERROR;
    to->isr_n = isr.n;
    return 0;
}

static int16_t alter_one_partition(struct work *w, const struct topic *t,
                                   const struct alter_partition_request_partition_data *q,
                                   const struct proposal *proposal,
                                   struct alter_partition_response_partition_data *to) {
    const struct partition *p = topic_partition(t, q->partition_index);
    int16_t code = check_proposal(w, p, q, proposal);
    if (code) return code;

    struct partition_change change;
    partition_change_init(&change, w->c, t, q->partition_index, w->records);
    change.isr = proposal->isr;
    change.recovery = q->leader_recovery_state;
    if (unclean_election_allowed(w->c, t)) change.election = ELECTION_UNCLEAN;
    if (!partition_change_add(&change, w->records)) return describe_result(w, p, NULL, to);

    /* the sender loses its leadership if this ends a reassignment that removes it, or if its directory
     * is offline. */
    int32_t leader = change.record.leader;
    if (leader != LEADER_STAYS && leader != w->request->broker_id) return KERR_NEW_LEADER_ELECTED;

    handovers_follow_isr(w->c, &change, w->mono_ms);
    return describe_result(w, p, &change.record, to);
}

/* False: the arena is full. */
static bool alter_topic(struct work *w, int16_t version, const struct alter_partition_request_topic_data *q,
                        struct alter_partition_response_topic_data *to) {
    const struct topic *t = image_topic_by_id(w->c->image, &q->topic_id);
    alter_partition_response_topic_data_init(to);
    to->topic_id = q->topic_id;
    to->partitions = arena_calloc(w->arena, (size_t)q->partitions_n, sizeof *to->partitions);
    if (!to->partitions) return false;

    for (int32_t i = 0; i < q->partitions_n; i++) {
        struct alter_partition_response_partition_data *p = &to->partitions[to->partitions_n++];
        struct proposal proposal;
        alter_partition_response_partition_data_init(p);
        p->partition_index = q->partitions[i].partition_index;

        if (!read_proposal(w, version, &q->partitions[i], &proposal)) return false;
        p->error_code =
            t ? alter_one_partition(w, t, &q->partitions[i], &proposal, p) : KERR_UNKNOWN_TOPIC_ID;
        if (p->error_code == KERR_UNKNOWN_SERVER_ERROR) return false;
    }
    return true;
}

void controller_alter_partition(struct controller *c, const struct controller_context *x, int16_t version,
                                const struct alter_partition_request *request,
                                struct alter_partition_response *response, struct record_list *records) {
    struct work w = {c, x->arena, request, records, x->mono_ms};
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

    /* Nothing is changed that the response cannot report. */
    record_list_truncate(records, 0);
    alter_partition_response_init(response);
    response->error_code = KERR_UNKNOWN_SERVER_ERROR;
}
