/* Finds out whether the transactions that are open at the source may be aborted here. A coordinator
 * acknowledges a commit before it writes the markers, so a partition's log does not show it. Two questions
 * do:
 *
 *     DescribeProducers, to the leaders   who writes to the partitions that have an open transaction
 *     ListTransactions, to all brokers    what the coordinators have decided for those producers
 *
 * A producer is *cleared* once its coordinator has been seen in another state than PrepareCommit: every
 * commit that it had acknowledged until then has its markers. Silence clears nobody who has a transaction
 * open, because a broker leaves out the ids that the link may not describe. Kafka has both requests from 3.0
 * on. Without an answer, the only safe thing is to wait until the transaction ends. */
#include "api/describe_producers.h"
#include "api/list_transactions.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "node/server/links/verb.h"
#include "node/server/node.h"

enum {
    TIMEOUT_MS = 5000,
    POLL_MS = 100,
    LAST_MS = 700, /* before the deadline: time for one more check, whose result the user gets */
};

struct producer {
    int64_t id;
    bool cleared;

    /* What the current check has found. */
    bool asked, listed;
    const struct source_partition *open_in; /* NULL: its last marker is in the log, but may not stay there */
    const char *committing;                 /* its transactional id, if that is in PrepareCommit */
};

struct inquiry {
    struct verb *verb;
    struct source_partitions *partitions;
    struct hashmap producers; /* struct producer by id, in the verb's arena */
    VEC(int64_t) asked;       /* the ids of the current check */
};

static bool is_unstable(const struct source_partition *p) { return p->offsets[SOURCE_STABLE] < p->goal; }

static const struct source_partition *first_unstable(struct source_partitions *all) {
    vec_each (p, all)
        if (is_unstable(p)) return p;
    return NULL;
}

static bool fail_unknown(struct work *w, const struct source_partition *p, const char *why) {
    return work_fail(
        w, KERR_REQUEST_TIMED_OUT,
        "A transaction is open in partition %d of '%s', and the source does not report whether it is "
        "committed: %s. Try again when it has ended or timed out. A failover would abort it.",
        p->index, p->topic, why);
}

static const char *explain_call(const struct broker_call *call) {
    return call->err == OE_UNSUPPORTED ? "it is from before Kafka 3.0" : call->why;
}

/* ---- who writes ---- */

static void note_producer(struct inquiry *q, const struct source_partition *p,
                          const struct describe_producers_response_producer_state *state) {
    struct producer *producer = hashmap_get(&q->producers, &state->producer_id, sizeof state->producer_id);
    if (!producer) {
        producer = work_array(&q->verb->arena, 1, sizeof *producer);
        producer->id = state->producer_id;
        hashmap_put(&q->producers, &producer->id, sizeof producer->id, producer);
    }
    if (producer->cleared) return;

    if (!producer->asked) vec_push(&q->asked, producer->id);
    producer->asked = true;
    if (state->current_txn_start_offset >= 0 && state->current_txn_start_offset < p->goal)
        producer->open_in = p;
}

static int32_t leader_of(const struct work *w, const struct source_partition *p) {
    const source_topic *topic = work_source_topic(w, kstr_of(p->topic));
    for (int32_t i = 0; topic && i < topic->partitions_n; i++)
        if (topic->partitions[i].partition_index == p->index) return topic->partitions[i].leader_id;
    return -1;
}

/* One request for each partition; all are in flight at once. */
struct producers_question {
    const struct source_partition *partition;
    int32_t index;
    struct describe_producers_request_topic_request topic;
    struct describe_producers_request request;
    struct broker_call call;
};

static bool take_producers(struct inquiry *q, const struct producers_question *asked) {
    struct work *w = &q->verb->work;
    const struct describe_producers_response *r = asked->call.response;
    if (!r) return fail_unknown(w, asked->partition, explain_call(&asked->call));
    if (r->topics_n != 1 || r->topics->partitions_n != 1)
        return fail_unknown(w, asked->partition, "its answer is incomplete");

    const struct describe_producers_response_partition_response *answer = r->topics->partitions;
    if (answer->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
        return fail_unknown(w, asked->partition, "the link's user needs Read on that topic");
    if (answer->error_code) return fail_unknown(w, asked->partition, kerr_name(answer->error_code));

    for (int32_t i = 0; i < answer->active_producers_n; i++)
        note_producer(q, asked->partition, &answer->active_producers[i]);
    return true;
}

static bool ask_leaders(struct inquiry *q) {
    struct work *w = &q->verb->work;
    VEC(struct producers_question *) questions = {0};

    vec_each (p, q->partitions) {
        if (!is_unstable(p)) continue;

        struct producers_question *a = work_array(&w->scratch, 1, sizeof *a);
        *a = (struct producers_question){
            .partition = p,
            .index = p->index,
            .topic = {.name = kstr_of(p->topic), .partition_indexes = &a->index, .partition_indexes_n = 1},
            .request = {.topics = &a->topic, .topics_n = 1},
            .call = {.key = API_DESCRIBE_PRODUCERS, .request = &a->request, .arena = &w->scratch}};
        link_brokers_send(w->source, leader_of(w, p), &a->call, work_timeout(w, TIMEOUT_MS));
        vec_push(&questions, a);
    }

    bool complete = true;
    vec_each (a, &questions) {
        link_brokers_await(w->source, &(*a)->call, 1);
        complete &= take_producers(q, *a);
    }
    vec_free(&questions);
    return complete;
}

/* ---- what is decided ---- */

/* All brokers must answer: one that has been cut off may still take itself for the coordinator. */
static bool ask_coordinators(struct inquiry *q) {
    struct work *w = &q->verb->work;
    struct list_transactions_request request;
    list_transactions_request_init(&request);
    request.producer_id_filters = q->asked.at;
    request.producer_id_filters_n = q->asked.n;

    const struct broker_call *calls = work_ask_all(w, API_LIST_TRANSACTIONS, &request, TIMEOUT_MS);
    for (const struct broker_call *call = calls; call < calls + w->metadata->brokers_n; call++) {
        const struct list_transactions_response *r = call->response;
        if (!r || r->error_code)
            return fail_unknown(w, first_unstable(q->partitions),
                                r ? kerr_name(r->error_code) : explain_call(call));

        for (int32_t i = 0; i < r->transaction_states_n; i++) {
            const struct list_transactions_response_transaction_state *state = &r->transaction_states[i];
            struct producer *producer = hashmap_get(&q->producers, &state->producer_id, sizeof producer->id);
            if (!producer) continue;

            producer->listed = true;
            if (kstr_is(state->transaction_state, "PrepareCommit"))
                producer->committing = work_text(&w->scratch, state->transactional_id);
        }
    }
    return true;
}

static bool clear_producer(struct work *w, struct producer *producer) {
    if (producer->committing)
        return work_fail(w, KERR_REQUEST_TIMED_OUT,
                         "The transaction '%.200s' is committed, but the source has not written all of its "
                         "markers yet. Try again when the source is healthy.",
                         producer->committing);
    if (producer->open_in && !producer->listed)
        return fail_unknown(w, producer->open_in,
                            arena_printf(&w->scratch,
                                         "no coordinator lists the producer %lld. The link's user needs "
                                         "Describe on transactional ids, or the transaction hangs",
                                         (long long)producer->id));
    producer->cleared = true;
    return true;
}

static bool clear_all(struct inquiry *q) {
    q->asked.n = 0;
    hashmap_each (struct producer, producer, &q->producers)
        *producer = (struct producer){.id = producer->id, .cleared = producer->cleared};
    if (!ask_leaders(q) || (q->asked.n && !ask_coordinators(q))) return false;

    bool all = true;
    hashmap_each (struct producer, producer, &q->producers)
        if (producer->asked) all &= clear_producer(&q->verb->work, producer);
    return all;
}

/* ---- waiting ---- */

static bool await_cleared(struct inquiry *q, struct source_partitions *all, int grace_ms) {
    struct work *w = &q->verb->work;
    int64_t began_ms = clock_mono_ms();

    while (source_partitions_ask(q->verb, all, SOURCE_STABLE)) {
        const struct source_partition *open = first_unstable(all);
        bool is_last = clock_mono_ms() >= w->deadline_ms - LAST_MS;
        if (!open) return true;

        bool asks = grace_ms != TRANSACTIONS_MUST_END && (is_last || clock_mono_ms() - began_ms >= grace_ms);
        if (asks && clear_all(q)) return true;
        if (is_last)
            return work_fail(w, KERR_REQUEST_TIMED_OUT,
                             "A transaction is still open in partition %d of '%s' at the source. Try again "
                             "when it has ended or timed out.",
                             open->index, open->topic);

        /* A broker that has not answered may have left the cluster by now. */
        work_clear(w);
        if (!task_sleep(w->task, POLL_MS) || (asks && !verb_reach_source(q->verb))) break;
    }
    return false;
}

bool transactions_await(struct verb *v, struct source_partitions *all, int grace_ms,
                        const struct source_partition **open) {
    struct inquiry q = {.verb = v, .partitions = all};
    hashmap_init(&q.producers, v->work.task->node->seed);
    bool done = source_partitions_note_ends(v, all) && await_cleared(&q, all, grace_ms);
    *open = done ? first_unstable(all) : NULL;

    hashmap_free(&q.producers);
    vec_free(&q.asked);
    return done;
}
