/* The transactions that stay open, as their coordinators know them, and those that only a partition knows.
 * While there are none, that takes two requests to each broker. */
#include <stdlib.h>

#include "api/describe_transactions.h"
#include "api/list_transactions.h"
#include "base/io/clock.h"
#include "client/diagnosis/transaction_survey.h"
#include "services/health/survey/survey.h"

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

/* Those that the partitions know, and that have not just been written to. Apache Kafka lists none. */
static struct txn_finding ask_partitions(const struct surveyor *s, struct admin *a, struct survey *out) {
    struct describe_producers_request request = {.lists_open_transactions = true};
    struct txn_finding open = {0};
    int64_t now = clock_wall_ms();

    for (int i = 0; i < out->brokers_n; i++) {
        struct describe_producers_response r = {0};
        int32_t node = out->brokers[i].id;
        if (!out->brokers[i].up) continue;
        if (!survey_ask(s, a, node, API_DESCRIBE_PRODUCERS, 0, &request, &r)) {
            out->may_have_more_hanging = true;
            continue;
        }

        for (const typeof(*r.topics) *t = r.topics; t && t < r.topics + r.topics_n; t++) {
            out->may_have_more_hanging |= t->partitions_n == 1 && t->partitions->error_code;
            for (int32_t k = 0; t->partitions_n == 1 && k < t->partitions->active_producers_n; k++) {
                struct txn_found found = {t->name, t->partitions->partition_index, node,
                                          t->partitions->active_producers[k]};
                bool is_recent =
                    found.p.last_timestamp > now - SHORTEST_MS && found.p.last_timestamp < now + SHORTEST_MS;
                if (!is_recent && !txn_finding_add(a, &open, &found)) out->may_have_more_hanging = true;
            }
        }
    }
    return open;
}

static int compare_places(const void *a, const void *b) {
    const struct txn_found *x = a, *y = b;
    int64_t order = kstr_compare(x->topic, y->topic) ?: x->partition - y->partition;
    if (!order) order = x->p.current_txn_start_offset - y->p.current_txn_start_offset;
    return (order > 0) - (order < 0);
}

/* One hangs if it was open both before and after all coordinators have denied it. */
static void find_hanging(const struct surveyor *s, struct admin *a, struct txn_finding *suspects,
                         struct survey *out) {
    const char *doubt;
    typeof(a->fail) fail = a->fail;
    a->fail = admin_ignore_failure;
    bool is_proven = !txn_survey_keep_hanging(a, suspects, &doubt) && !doubt;
    a->fail = fail;
    out->may_have_more_hanging |= !is_proven;
    if (!is_proven || !suspects->n) return;

    struct txn_finding still = ask_partitions(s, a, out);
    out->hanging = arena_calloc(&a->arena, (size_t)suspects->n, sizeof *out->hanging);
    if (!out->hanging || !still.n) return;

    qsort(suspects->v, (size_t)suspects->n, sizeof *suspects->v, compare_places);
    qsort(still.v, (size_t)still.n, sizeof *still.v, compare_places);
    for (const struct txn_found *x = suspects->v; x < suspects->v + suspects->n; x++) {
        if (!bsearch(x, still.v, (size_t)still.n, sizeof *x, compare_places)) continue;

        if (out->hanging_n && kstr_is(x->topic, out->hanging[out->hanging_n - 1].topic))
            out->hanging[out->hanging_n - 1].others++;
        else
            out->hanging[out->hanging_n++] = (struct seen_hanging){
                admin_cstr(a, x->topic), x->partition, x->p.producer_id, x->p.current_txn_start_offset};
    }
}

/* False: the broker has not reported them. */
static bool ask_broker(const struct surveyor *s, struct admin *a, int32_t node, transaction_list *all,
                       struct txn_finding *suspects) {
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
        txn_finding_drop_known(suspects, t);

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
    for (int i = 0; i < out->topics_n; i++) /* a coordinator that is down lists none */
        if (!strcmp(out->topics[i].name, "__transaction_state") && out->topics[i].written < 0)
            out->has_all_transactions = false;

    struct txn_finding suspects = ask_partitions(s, a, out);
    for (int i = 0; i < out->brokers_n; i++)
        if (out->brokers[i].up && !ask_broker(s, a, out->brokers[i].id, &all, &suspects))
            out->has_all_transactions = false;
    if (out->has_all_transactions) find_hanging(s, a, &suspects, out);

    if (all.n) out->transactions = arena_memdup(&a->arena, all.at, (size_t)all.n * sizeof *all.at);
    if (out->transactions) out->transactions_n = all.n;
    vec_free(&all);
}
