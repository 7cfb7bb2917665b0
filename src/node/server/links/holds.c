/* No request reveals whether a commit was part of a transaction, or where that has written. But
 * DescribeProducers reports which partitions of __consumer_offsets have transactional producers. A group of
 * such a partition goes through these states when its commits change; any other goes straight back:
 *
 *     HOLD_NONE ──► HOLD_UNSORTED ──► HOLD_WAITING ──► HOLD_NONE
 *
 * A waiting group's commits are not read again. In the next round, which knows the topics that are new by
 * then, the transactions behind them have all their markers, and the source's ends are noted. The commits are
 * written when every mirror has reached those. A mirror that has stopped does not count, nor a topic that
 * is refused one again and again: they would hold them forever, and a failover names them. */
#include "node/server/links/holds.h"

#include "api/describe_producers.h"
#include "api/list_transactions.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/java/jstring.h"
#include "node/server/links/groups.h"

enum {
    TIMEOUT_MS = 1000,
    IDLE_ROUNDS = 10,
    REFUSED_ROUNDS = 3,
    QUESTIONS = 8, /* to the coordinators, in one round */
    QUESTION_PAUSE_MS = 10,
    HASTE_MS = 5000,
};

enum use { USE_UNKNOWN, USE_PLAIN, USE_TRANSACTIONAL };

void holds_free(struct holds *holds) {
    vec_free(&holds->committers);
    vec_free(&holds->ends);
    arena_free(&holds->arena);
}

/* ---- which groups may commit in transactions ---- */

/* Without an answer, any group may, if the source has transactions at all. */
static enum use use_if_unknown(const struct work *w) {
    return work_source_topic(w, KSTR("__transaction_state")) ? USE_TRANSACTIONAL : USE_PLAIN;
}

static enum use take_producers(struct holds *holds, const struct work *w,
                               const struct describe_producers_response_partition_response *answer) {
    if (answer->error_code == KERR_TOPIC_AUTHORIZATION_FAILED) return use_if_unknown(w);
    if (answer->error_code) return USE_UNKNOWN;

    /* Only transactions write to that topic with a producer id. */
    for (int32_t i = 0; i < answer->active_producers_n && !holds->has_waiting; i++)
        vec_push(&holds->committers, answer->active_producers[i].producer_id);
    return answer->active_producers_n > 0 ? USE_TRANSACTIONAL : USE_PLAIN;
}

/* One broker's share of the question. */
struct producers_question {
    struct describe_producers_request_topic_request topic;
    struct describe_producers_request request;
    struct broker_call call;
};

static void take_answer(struct holds *holds, const struct work *w, const struct producers_question *q,
                        enum use *uses, int32_t uses_n) {
    for (int32_t i = 0; q->call.err == OE_UNSUPPORTED && i < q->topic.partition_indexes_n; i++)
        uses[q->topic.partition_indexes[i]] = use_if_unknown(w);

    const struct describe_producers_response *r = q->call.response;
    for (int32_t i = 0; r && r->topics_n == 1 && i < r->topics->partitions_n; i++) {
        const struct describe_producers_response_partition_response *answer = &r->topics->partitions[i];
        if (answer->partition_index >= 0 && answer->partition_index < uses_n)
            uses[answer->partition_index] = take_producers(holds, w, answer);
    }
}

static int32_t partition_of(const struct source_group *g, const source_topic *offsets) {
    return jstring_partition(g->id, (size_t)g->id_len, offsets->partitions_n);
}

/* By partition of __consumer_offsets, in `scratch`. Only those of unsorted groups are asked about. */
static enum use *ask_uses(struct holds *holds, struct work *w, const source_topic *offsets) {
    int32_t n = offsets->partitions_n, brokers_n = w->metadata->brokers_n;
    enum use *uses = work_array(&w->scratch, n, sizeof *uses);
    bool *is_wanted = work_array(&w->scratch, n, sizeof *is_wanted);
    hashmap_each (const struct source_group, g, &w->groups->by_id)
        is_wanted[partition_of(g, offsets)] |= g->hold == HOLD_UNSORTED;

    struct producers_question *questions = work_array(&w->scratch, brokers_n, sizeof *questions);
    for (int32_t i = 0; i < brokers_n; i++) {
        struct producers_question *q = &questions[i];
        int32_t broker = w->metadata->brokers[i].node_id;
        q->topic.name = offsets->name;
        q->topic.partition_indexes = work_array(&w->scratch, n, sizeof(int32_t));
        for (int32_t k = 0; k < n; k++) {
            int32_t index = offsets->partitions[k].partition_index;
            if (offsets->partitions[k].leader_id == broker && index >= 0 && index < n && is_wanted[index])
                q->topic.partition_indexes[q->topic.partition_indexes_n++] = index;
        }

        q->request = (struct describe_producers_request){.topics = &q->topic, .topics_n = 1};
        q->call =
            (struct broker_call){.key = API_DESCRIBE_PRODUCERS, .request = &q->request, .arena = &w->scratch};
        if (q->topic.partition_indexes_n) link_brokers_send(w->source, broker, &q->call, TIMEOUT_MS);
    }

    for (int32_t i = 0; i < brokers_n; i++) {
        link_brokers_await(w->source, &questions[i].call, 1);
        take_answer(holds, w, &questions[i], uses, n);
    }
    return uses;
}

static bool has_group_in(const struct work *w, enum hold hold) {
    if (!w->groups) return false;
    hashmap_each (const struct source_group, g, &w->groups->by_id)
        if (g->hold == hold) return true;
    return false;
}

static bool is_rewinding(const struct work *w) {
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (t->mirror.state == MIRROR_REWINDING) return true;
    return false;
}

static void end_waiting(struct holds *holds, struct work *w, enum hold next) {
    hashmap_each (struct source_group, g, &w->groups->by_id)
        if (g->hold == HOLD_WAITING) g->hold = next;
    holds->has_waiting = false;
}

void holds_sort_groups(struct holds *holds, struct work *w, int64_t read_ms) {
    /* A rewinding mirror reaches no end, and a reversal needs the newest commits of all groups to finish. */
    bool rewinds = is_rewinding(w);
    if (rewinds) end_waiting(holds, w, HOLD_UNSORTED);
    if (!has_group_in(w, HOLD_UNSORTED)) return;

    /* The topic may be newer than the metadata. If it is missing again, it is hidden from the link. */
    const source_topic *offsets = work_source_topic(w, KSTR(SOURCE_OFFSETS_TOPIC));
    if (offsets && offsets->partitions_n <= 0) return;
    if (!offsets && !holds->has_missed_offsets_topic) {
        holds->has_missed_offsets_topic = true;
        return;
    }

    bool may_join = !holds->has_waiting && !rewinds;
    if (may_join) {
        holds->committers.n = 0;
        holds->has_ends = false;
    }
    const enum use *uses = offsets ? ask_uses(holds, w, offsets) : NULL;

    hashmap_each (struct source_group, g, &w->groups->by_id) {
        if (g->hold != HOLD_UNSORTED) continue;
        enum use use = uses ? uses[partition_of(g, offsets)] : use_if_unknown(w);
        if (use != USE_UNKNOWN) g->is_transactional = use == USE_TRANSACTIONAL;
        if (use == USE_PLAIN) g->hold = HOLD_NONE;
        if (use != USE_TRANSACTIONAL || !may_join) continue;

        g->hold = HOLD_WAITING;
        holds->has_waiting = true;
        holds->frozen_ms = read_ms;
    }

    /* The release of the others must not count for a group that could not be sorted. */
    if (may_join && has_group_in(w, HOLD_UNSORTED)) holds->frozen_ms = holds->released_ms;
}

/* ---- what they wait for ---- */

/* Leaves those committers that are writing markers. A coordinator that does not report that has had a round's
 * time. False: one cannot answer now. */
static bool ask_coordinators(struct holds *holds, struct work *w) {
    struct kstr state = KSTR("PrepareCommit");
    struct list_transactions_request request;
    list_transactions_request_init(&request);
    request.state_filters = &state;
    request.state_filters_n = 1;
    request.producer_id_filters = holds->committers.at;
    request.producer_id_filters_n = holds->committers.n;

    const struct broker_call *calls = work_ask_all(w, API_LIST_TRANSACTIONS, &request, TIMEOUT_MS);
    const struct broker_call *end = calls + w->metadata->brokers_n;
    for (const struct broker_call *call = calls; call < end; call++) {
        const struct list_transactions_response *r = call->response;
        if (r ? r->error_code != KERR_NONE : call->err != OE_UNSUPPORTED) return false;
    }

    holds->committers.n = 0;
    for (const struct broker_call *call = calls; call < end; call++) {
        const struct list_transactions_response *r = call->response;
        for (int32_t i = 0; r && i < r->transaction_states_n; i++)
            vec_push(&holds->committers, r->transaction_states[i].producer_id);
    }
    return true;
}

/* Among many busy producers, some are writing the markers of a later transaction at any moment. With one
 * question in each round, it would take many rounds to see each of them do something else. */
static void await_committers(struct holds *holds, struct work *w) {
    for (int asked = 0; holds->committers.n && asked < QUESTIONS; asked++)
        if ((asked && !task_sleep(w->task, QUESTION_PAUSE_MS)) || !ask_coordinators(holds, w)) return;
}

static bool is_left(struct left_topics *left, struct kstr name) {
    vec_each (t, left)
        if (kstr_is(name, t->name)) return true;
    return false;
}

/* False: a topic is yet to get its mirror. */
static bool list_partitions(struct holds *holds, const struct work *w, struct left_topics *left) {
    hashmap_each (const source_topic, source, &w->source_topics) {
        const struct linked_topic *t = work_topic(w, source->name);
        bool is_here = image_topic_by_name(w->image, source->name.s, (size_t)source->name.len);
        bool lacks_mirror = !is_here && topics_chooses(w, source);
        if (lacks_mirror && (holds->refused_rounds < REFUSED_ROUNDS || !is_left(left, source->name)))
            return false;

        if (t && mirror_state_is_mirror(t->mirror.state) && t->mirror.state != MIRROR_STOPPED)
            source_partitions_append(&holds->ends, work_text(&holds->arena, source->name),
                                     source->partitions_n);
    }
    return true;
}

void holds_note_ends(struct holds *holds, struct work *w, struct left_topics *left) {
    bool is_refused = false;
    vec_each (t, left) is_refused |= !t->is_own;
    if (!is_refused) holds->refused_rounds = 0;
    if (is_refused && holds->refused_rounds < REFUSED_ROUNDS) holds->refused_rounds++;

    if (!holds->has_waiting || holds->has_ends) return;
    await_committers(holds, w);
    if (holds->committers.n) return;

    holds->ends.n = 0;
    arena_reset(&holds->arena);
    holds->has_ends = list_partitions(holds, w, left) &&
                      source_partitions_try(w, &holds->ends, SOURCE_HIGH_WATERMARK, TIMEOUT_MS);
}

static bool has_reached_ends(struct holds *holds, const struct work *w) {
    vec_each (p, &holds->ends) {
        const struct linked_topic *t = work_topic(w, kstr_of(p->topic));
        if (!t || !mirror_state_is_mirror(t->mirror.state) || t->mirror.state == MIRROR_STOPPED) continue;

        const partition_report *report = progress_of(w, t, p->index);
        bool has_end = report->committed_offset >= p->offsets[SOURCE_HIGH_WATERMARK];
        if (has_end && t->mirror.state == MIRROR_FOLLOWING) continue;

        /* A source that has lost its tail may never get there again, so its ends are noted again. */
        bool is_idle = report->lag_records == 0;
        holds->idle_rounds = is_idle ? holds->idle_rounds + 1 : 0;
        if (holds->idle_rounds >= IDLE_ROUNDS) {
            holds->idle_rounds = 0;
            holds->has_ends = false;
        }
        return false;
    }
    return true;
}

bool holds_release(struct holds *holds, struct work *w) {
    /* New settings make the driver forget all groups. */
    holds->has_waiting &= has_group_in(w, HOLD_WAITING);

    if (holds->has_waiting && holds->has_ends && has_reached_ends(holds, w)) {
        end_waiting(holds, w, HOLD_NONE);
        holds->released_ms = holds->frozen_ms;
    }
    return holds->has_waiting || has_group_in(w, HOLD_UNSORTED);
}

bool holds_want_haste(const struct holds *holds) {
    return holds->frozen_ms && clock_mono_ms() - holds->frozen_ms < HASTE_MS;
}
