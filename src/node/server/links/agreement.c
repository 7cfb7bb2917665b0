/* A broker that is cut off from its cluster keeps the metadata that it had, and keeps leading its
 * partitions as far as it knows. It would give a promotion log ends that the real leaders have long passed.
 * So the metadata that a promotion relies on is compared with that of every broker which it lists. The
 * result holds only for that moment, so a step that depends on later writes must compare again. */
#include "node/server/links/verb.h"

enum { TIMEOUT_MS = 5000, BROKERS_AT_ONCE = 8 /* each answer lists all topics */ };

/* Grows with every election and with every new partition. */
static int64_t age_of(const source_topic *topic) {
    int64_t age = 0;
    for (int32_t i = 0; i < topic->partitions_n; i++) age += (int64_t)topic->partitions[i].leader_epoch + 2;
    return age;
}

static bool matters(const struct verb *v, const source_topic *topic) {
    if (kstr_is(topic->name, SOURCE_OFFSETS_TOPIC)) return true;

    const struct linked_topic *t = work_topic(&v->work, topic->name);
    return t ? verb_concerns(v, t) : !v->named.count && topics_chooses(&v->work, topic);
}

static bool agrees(struct verb *v, int32_t broker, const struct broker_call *call) {
    struct work *w = &v->work;
    const struct metadata_response *r = call->response;
    if (!r)
        return work_fail(w, KERR_BROKER_NOT_AVAILABLE, "Broker %d of the source cannot be reached: %s.",
                         broker, call->why);

    bool sees_coordinators = work_source_topic(w, KSTR(SOURCE_OFFSETS_TOPIC));
    for (const source_topic *theirs = r->topics; theirs < r->topics + r->topics_n; theirs++) {
        const source_topic *known = work_source_topic(w, theirs->name);
        bool is_same = known && uuid_equal(&known->topic_id, &theirs->topic_id);
        if (!matters(v, theirs) || (is_same && age_of(theirs) == age_of(known))) continue;

        /* Only leaders are asked for records. But every broker is asked for commits, and one that is behind
         * would report old ones for groups that it no longer coordinates. */
        bool is_behind = is_same && age_of(theirs) < age_of(known);
        if (is_behind && sees_coordinators && !kstr_is(theirs->name, SOURCE_OFFSETS_TOPIC)) continue;

        return work_fail(w, KERR_REQUEST_TIMED_OUT,
                         "The brokers of the source disagree about '%.*s': broker %d has %s metadata.",
                         theirs->name.len, theirs->name.s, broker, is_behind ? "older" : "different");
    }
    return true;
}

static bool all_agree(struct verb *v) {
    struct work *w = &v->work;
    const struct metadata_request all = {.topics_n = -1};
    const struct metadata_response *known = w->metadata;
    bool agree = true;

    for (int32_t first = 0; agree && first < known->brokers_n; first += BROKERS_AT_ONCE) {
        struct broker_call calls[BROKERS_AT_ONCE];
        int32_t n = known->brokers_n - first < BROKERS_AT_ONCE ? known->brokers_n - first : BROKERS_AT_ONCE;
        arena_reset(&w->scratch);

        for (int32_t i = 0; i < n; i++) {
            calls[i] = (struct broker_call){.key = API_METADATA, .request = &all, .arena = &w->scratch};
            link_brokers_send(w->source, known->brokers[first + i].node_id, &calls[i],
                              work_timeout(w, TIMEOUT_MS));
        }
        link_brokers_await(w->source, calls, n);
        for (int32_t i = 0; i < n; i++) agree &= agrees(v, known->brokers[first + i].node_id, &calls[i]);
    }
    return agree;
}

bool agreement_await(struct verb *v) {
    struct work *w = &v->work;
    while (!all_agree(v)) {
        link_brokers_move_on(w->source);
        if (!work_retry(w) || !verb_read_source(v)) return false;
    }
    return true;
}
