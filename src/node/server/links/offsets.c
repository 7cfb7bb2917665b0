/* Asks the source's leaders for offsets, with one request to each. A request names the leader epoch of the
 * metadata, so a former leader cannot answer, provided that the metadata is current (agreement.c). */
#include "api/list_offsets.h"
#include "api/offset_for_leader_epoch.h"
#include "node/server/links/verb.h"
#include "node/server/node.h"

enum {
    TIMEOUT_MS = 5000,
    LATEST = -1,
    EARLIEST = -2,
    CONSUMER = -1,
    DEBUGGER = -2, /* a replica id that is given the end of the log */
    READ_COMMITTED = 1,
    LIST_OFFSETS_WITH_EPOCHS = 4,
};

/* The partitions that one broker is asked about. */
struct leader_question {
    int32_t broker;
    VEC(int) places; /* in the list of all */
    VEC(int32_t) epochs;
    struct broker_call call;
};

struct questions {
    VEC_OF(struct leader_question);
};

void source_partitions_add(struct verb *v, struct source_partitions *all, struct kstr topic, int32_t count) {
    source_partitions_append(all, work_text(&v->arena, topic), count);
}

void source_partitions_append(struct source_partitions *all, const char *topic, int32_t count) {
    struct source_partition p = {.topic = topic, .epoch = -1};
    for (int kind = 0; kind < SOURCE_OFFSET_KINDS; kind++) p.offsets[kind] = -1;
    for (; p.index < count; p.index++) vec_push(all, p);
}

static void add_to_question(struct questions *questions, int32_t broker, int place, int32_t leader_epoch) {
    struct leader_question *q = NULL;
    vec_each (other, questions)
        if (other->broker == broker) q = other;
    if (!q) {
        vec_push(questions, (struct leader_question){.broker = broker});
        q = &questions->at[questions->n - 1];
    }
    vec_push(&q->places, place);
    vec_push(&q->epochs, leader_epoch);
}

static void sort_by_leader(struct work *w, const struct source_partitions *all, const bool *answered,
                           struct questions *questions) {
    for (int first = 0, end; first < all->n; first = end) {
        for (end = first; end < all->n && all->at[end].topic == all->at[first].topic;) end++;

        const source_topic *topic = work_source_topic(w, kstr_of(all->at[first].topic));
        for (int32_t i = 0; topic && i < topic->partitions_n; i++) {
            const struct metadata_response_metadata_response_partition *p = &topic->partitions[i];
            bool is_asked = p->partition_index >= 0 && p->partition_index < end - first;
            if (is_asked && !answered[first + p->partition_index] && p->leader_id >= 0)
                add_to_question(questions, p->leader_id, first + p->partition_index, p->leader_epoch);
        }
    }
}

static bool begins_topic(const struct source_partitions *all, const struct leader_question *q, int i) {
    return !i || all->at[q->places.at[i]].topic != all->at[q->places.at[i - 1]].topic;
}

static void ask_for_offsets(struct work *w, const struct source_partitions *all, struct leader_question *q,
                            enum source_offset_kind kind) {
    struct list_offsets_request *r = work_array(&w->scratch, 1, sizeof *r);
    struct list_offsets_request_list_offsets_partition *next =
        work_array(&w->scratch, q->places.n, sizeof *next);
    *r = (struct list_offsets_request){.replica_id = kind == SOURCE_LOG_END ? DEBUGGER : CONSUMER,
                                       .isolation_level = kind == SOURCE_STABLE ? READ_COMMITTED : 0,
                                       .topics = work_array(&w->scratch, q->places.n, sizeof *r->topics),
                                       .timeout_ms = TIMEOUT_MS};

    for (int i = 0; i < q->places.n; i++, next++) {
        const struct source_partition *p = &all->at[q->places.at[i]];
        if (begins_topic(all, q, i))
            r->topics[r->topics_n++] = (struct list_offsets_request_list_offsets_topic){
                .name = kstr_of(p->topic), .partitions = next};
        r->topics[r->topics_n - 1].partitions_n++;
        next->partition_index = p->index;
        next->current_leader_epoch = q->epochs.at[i];
        next->timestamp = kind == SOURCE_START ? EARLIEST : LATEST;
    }
    q->call =
        (struct broker_call){.key = API_LIST_OFFSETS, .at_least = LIST_OFFSETS_WITH_EPOCHS, .request = r};
}

static void ask_for_epoch_ends(struct work *w, const struct source_partitions *all,
                               struct leader_question *q) {
    struct offset_for_leader_epoch_request *r = work_array(&w->scratch, 1, sizeof *r);
    struct offset_for_leader_epoch_request_offset_for_leader_partition *next =
        work_array(&w->scratch, q->places.n, sizeof *next);
    r->replica_id = CONSUMER;
    r->topics = work_array(&w->scratch, q->places.n, sizeof *r->topics);

    for (int i = 0; i < q->places.n; i++, next++) {
        const struct source_partition *p = &all->at[q->places.at[i]];
        if (begins_topic(all, q, i))
            r->topics[r->topics_n++] = (struct offset_for_leader_epoch_request_offset_for_leader_topic){
                .topic = kstr_of(p->topic), .partitions = next};
        r->topics[r->topics_n - 1].partitions_n++;
        next->partition = p->index;
        next->current_leader_epoch = q->epochs.at[i];
        next->leader_epoch = p->epoch;
    }
    q->call = (struct broker_call){.key = API_OFFSET_FOR_LEADER_EPOCH, .request = r};
}

/* Where the answers go. */
struct answers {
    struct work *work;
    struct source_partitions *all;
    enum source_offset_kind kind;
    struct hashmap first_of; /* a topic's name → its first source_partition */
    bool *answered;
};

static void take_offset(struct answers *a, struct kstr topic, int32_t index, int16_t error, int64_t offset) {
    struct source_partition *first =
        topic.len > 0 ? hashmap_get(&a->first_of, topic.s, (size_t)topic.len) : NULL;
    if (!first || index < 0 || index >= a->all->at + a->all->n - first || first[index].topic != first->topic)
        return;

    if (!error && offset < 0 && a->kind != SOURCE_EPOCH_END) error = KERR_OFFSET_NOT_AVAILABLE;
    if (error) {
        work_fail(a->work, error, "The source does not return the offsets of partition %d of '%s': %s.",
                  index, first->topic, kerr_name(error));
        return;
    }
    first[index].offsets[a->kind] = offset;
    a->answered[first + index - a->all->at] = true;
}

static void take_answer(struct answers *a, const struct broker_call *call) {
    if (!call->response) {
        work_fail(a->work, KERR_BROKER_NOT_AVAILABLE, "A leader at the source cannot be reached: %s.",
                  call->why);
    } else if (a->kind == SOURCE_EPOCH_END) {
        const struct offset_for_leader_epoch_response *r = call->response;
        for (int32_t t = 0; t < r->topics_n; t++)
            for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
                const struct offset_for_leader_epoch_response_epoch_end_offset *p =
                    &r->topics[t].partitions[i];
                take_offset(a, r->topics[t].topic, p->partition, p->error_code, p->end_offset);
            }
    } else {
        const struct list_offsets_response *r = call->response;
        for (int32_t t = 0; t < r->topics_n; t++)
            for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
                const struct list_offsets_response_list_offsets_partition_response *p =
                    &r->topics[t].partitions[i];
                take_offset(a, r->topics[t].name, p->partition_index, p->error_code, p->offset);
            }
    }
}

static bool ask_once(struct answers *a, int most_ms) {
    struct work *w = a->work;
    struct questions questions = {0};
    sort_by_leader(w, a->all, a->answered, &questions);

    vec_each (q, &questions) {
        if (a->kind == SOURCE_EPOCH_END)
            ask_for_epoch_ends(w, a->all, q);
        else
            ask_for_offsets(w, a->all, q, a->kind);
        q->call.arena = &w->scratch;
        link_brokers_send(w->source, q->broker, &q->call, work_timeout(w, most_ms));
    }

    vec_each (q, &questions) {
        link_brokers_await(w->source, &q->call, 1);
        take_answer(a, &q->call);
        vec_free(&q->places);
        vec_free(&q->epochs);
    }
    vec_free(&questions);

    for (int i = 0; i < a->all->n; i++)
        if (!a->answered[i])
            return work_fail(w, KERR_LEADER_NOT_AVAILABLE,
                             "Partition %d of '%s' has no leader at the source.", a->all->at[i].index,
                             a->all->at[i].topic);
    return true;
}

/* The caller frees first_of. */
static struct answers expect_answers(struct work *w, struct source_partitions *all,
                                     enum source_offset_kind kind, struct arena *arena) {
    struct answers a = {
        .work = w, .all = all, .kind = kind, .answered = work_array(arena, all->n, sizeof(bool))};
    hashmap_init(&a.first_of, w->task->node->seed);
    vec_each (p, all) {
        if (!p->index) hashmap_put(&a.first_of, p->topic, strlen(p->topic), p);
        a.answered[p - all->at] = kind == SOURCE_EPOCH_END && p->epoch < 0;
    }
    return a;
}

bool source_partitions_try(struct work *w, struct source_partitions *all, enum source_offset_kind kind,
                           int most_ms) {
    struct answers a = expect_answers(w, all, kind, &w->scratch);
    bool done = ask_once(&a, most_ms);
    hashmap_free(&a.first_of);
    return done;
}

bool source_partitions_ask(struct verb *v, struct source_partitions *all, enum source_offset_kind kind) {
    struct work *w = &v->work;
    struct answers a = expect_answers(w, all, kind, &v->arena);

    bool done;
    do {
        arena_reset(&w->scratch);
        done = ask_once(&a, TIMEOUT_MS);
    } while (!done && w->error != KERR_TOPIC_AUTHORIZATION_FAILED && work_retry(w) && verb_reach_source(v));

    hashmap_free(&a.first_of);
    return done;
}

bool source_partitions_note_ends(struct verb *v, struct source_partitions *all) {
    if (!source_partitions_ask(v, all, SOURCE_LOG_END)) return false;
    vec_each (p, all) p->goal = p->offsets[SOURCE_LOG_END];
    return true;
}
