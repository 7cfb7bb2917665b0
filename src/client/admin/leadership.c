#include "client/admin/leadership.h"

#include "base/sort.h"
#include "client/admin/send.h"
#include "kafka/config/leadership.h"

enum { TIMEOUT_MS = 2000 }; /* for a broker that may be down */

bool leadership_try_node(struct admin *a, int32_t node, int32_t handover_of,
                         struct leadership_answer *answer) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.wants_leadership = q.wants_racks = true;
    q.handover_of = handover_of;

    int err = node < 0 ? admin_send(a, API_DESCRIBE_CAUSES, &q, &r)
                       : admin_send_node(a, node, TIMEOUT_MS, API_DESCRIBE_CAUSES, &q, &r);
    *answer = (struct leadership_answer){0};
    if (!err) *answer = (struct leadership_answer){r.leadership, r.node_id, r.partial};
    return answer->told.is_known;
}

bool leadership_try(struct admin *a, int32_t handover_of, struct leadership_answer *answer) {
    if (leadership_try_node(a, -1, handover_of, answer)) return true;

    const int32_t *nodes;
    int n;
    if (admin_try_nodes(a, &nodes, &n)) return false;
    for (int i = 0; i < n && !answer->is_denied; i++)
        if (leadership_try_node(a, nodes[i], handover_of, answer)) return true;
    return false;
}

int64_t leadership_maintenance_ms(const leadership *l, int32_t broker) {
    const struct describe_causes_response_maintenance *found =
        sorted_find(l->maintenance, l->maintenance_n, broker, broker);
    return found ? found->since_ms : -1;
}

struct slow_mark leadership_slow_mark(const leadership *l, int32_t broker) {
    const struct describe_causes_response_slow_broker *s = sorted_find(l->slow, l->slow_n, broker, broker);
    if (!s) return (struct slow_mark){0};

    struct slow_evidence evidence = {(enum slow_cause)s->cause, s->delay_ms, s->usual_ms};
    return (struct slow_mark){(enum slow_state)s->state, evidence, s->since_ms, s->relapses};
}

struct kstr leadership_racks(const leadership *l, struct kstr topic) {
    const struct describe_causes_response_topic_racks *found =
        sorted_find(l->topic_racks, l->topic_racks_n, topic, topic);
    if (!found) found = sorted_find(l->topic_racks, l->topic_racks_n, topic, KSTR(""));
    return found ? found->racks : KSTR_NULL;
}

int32_t leadership_rank(const leadership *l, struct kstr racks, int32_t broker) {
    const struct describe_causes_response_broker_rack *found =
        sorted_find(l->broker_racks, l->broker_racks_n, broker, broker);
    unsigned demotions = 0;
    if (leadership_maintenance_ms(l, broker) >= 0) demotions |= DEMOTED_FOR_MAINTENANCE;
    if (leadership_slow_mark(l, broker).state != SLOW_NOT) demotions |= DEMOTED_AS_SLOW;
    return leader_rank(demotions, found ? found->rack : KSTR_NULL, racks);
}

int32_t leadership_preferred(const leadership *l, struct kstr racks, const int32_t *replicas, int32_t n) {
    int32_t best = -1, best_rank = INT32_MAX;
    for (int32_t i = 0; i < n && best_rank > 0; i++) {
        int32_t rank = leadership_rank(l, racks, replicas[i]);
        if (rank >= best_rank) continue;
        best = replicas[i];
        best_rank = rank;
    }
    return best;
}
