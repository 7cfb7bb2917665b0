/* The transactions that stay open, as their coordinators know them. While none does, that takes one request
 * to each broker. */
#include "api/describe_transactions.h"
#include "api/list_transactions.h"
#include "base/io/clock.h"
#include "services/alerts/survey.h"

enum { SHORTEST_MS = 1000 }; /* most transactions are over by then */

typedef VEC(struct seen_transaction) transaction_list;

static void keep_oldest(transaction_list *all, struct seen_transaction found) {
    vec_each (known, all) {
        if (strcmp(known->topic, found.topic)) continue;
        if (found.open_ms > known->open_ms) *known = found;
        return;
    }
    vec_push(all, found);
}

/* False: the broker has not told them. */
static bool ask_broker(const struct surveyor *s, struct admin *a, int32_t node, transaction_list *all) {
    struct kstr ongoing = KSTR("Ongoing");
    struct list_transactions_request list;
    struct list_transactions_response listed;
    list_transactions_request_init(&list);
    list.state_filters = &ongoing;
    list.state_filters_n = 1;
    list.duration_filter = SHORTEST_MS;
    if (!survey_ask(s, a, node, API_LIST_TRANSACTIONS, 0, &list, &listed) || listed.error_code) return false;
    if (listed.transaction_states_n <= 0) return true;

    struct describe_transactions_request q = {0};
    struct describe_transactions_response r;
    q.transactional_ids =
        arena_calloc(&a->arena, (size_t)listed.transaction_states_n, sizeof *q.transactional_ids);
    if (!q.transactional_ids) return false;
    for (int32_t i = 0; i < listed.transaction_states_n; i++)
        q.transactional_ids[q.transactional_ids_n++] = listed.transaction_states[i].transactional_id;
    if (!survey_ask(s, a, node, API_DESCRIBE_TRANSACTIONS, 0, &q, &r)) return false;

    int64_t now = clock_wall_ms();
    for (int32_t i = 0; i < r.transaction_states_n; i++) {
        const struct describe_transactions_response_transaction_state *t = &r.transaction_states[i];
        if (t->error_code || t->transaction_start_time_ms < 0) continue;

        for (int32_t k = 0; k < t->topics_n; k++) {
            const struct topic_past *topic =
                hashmap_get(&s->topics, t->topics[k].topic.s, (size_t)t->topics[k].topic.len);
            if (!topic || topic->internal) continue;
            keep_oldest(
                all, (struct seen_transaction){.topic = topic->name,
                                               .producer_id = t->producer_id,
                                               .id = s->is_single ? admin_cstr(a, t->transactional_id) : NULL,
                                               .open_ms = now - t->transaction_start_time_ms,
                                               .timeout_ms = t->transaction_timeout_ms});
        }
    }
    return true;
}

void survey_transactions(const struct surveyor *s, struct admin *a, struct survey *out) {
    transaction_list all = {0};
    out->has_all_transactions = true;
    for (int i = 0; i < out->topics_n; i++) /* a coordinator that is away lists none */
        if (!strcmp(out->topics[i].name, "__transaction_state") && out->topics[i].written < 0)
            out->has_all_transactions = false;

    for (int i = 0; i < out->brokers_n; i++)
        if (out->brokers[i].up && !ask_broker(s, a, out->brokers[i].id, &all))
            out->has_all_transactions = false;

    if (all.n) out->transactions = arena_memdup(&a->arena, all.at, (size_t)all.n * sizeof *all.at);
    if (out->transactions) out->transactions_n = all.n;
    vec_free(&all);
}
