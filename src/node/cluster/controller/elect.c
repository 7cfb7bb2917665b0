/* Elections: by the coming and going of brokers (ReplicationControlManager.generateLeaderAndIsrUpdates), and
 * by request (electLeaders). What becomes of a partition is in partition_change.c. */
#include "api/elect_leaders.h"
#include "base/assert.h"
#include "base/id_list.h"
#include "kafka/features/version.h"
#include "node/cluster/controller/partition_change.h"

enum { MAX_LOOKS = 20000 }; /* partitions that a sweep looks at in one tick */

static bool is_in_sync(const struct partition *p, int32_t broker) {
    return id_list_has(p->isr, p->isr_n, broker);
}

/* Changes a partition because a broker leaves (remove), is unfenced (add), or has returned from a crash
 * (unclean). The other two are NO_LEADER. The election is unclean if it must be and the topic allows it. */
static void change_for_broker(struct controller *c, const struct topic *t, int32_t index, int32_t remove,
                              int32_t add, int32_t unclean, struct record_list *records) {
    struct partition_change x;
    partition_change_init(&x, c, t, index, records);
    x.remove = remove;
    x.add = add;
    x.unclean = unclean;
    if (unclean_election_allowed(c, t)) x.election = ELECTION_UNCLEAN;

    int32_t gone = remove != NO_LEADER ? remove : unclean;
    if (broker_ids_have(x.isr, gone)) x.isr = broker_ids_without(x.arena, x.isr, broker_ids_of(&gone, 1));
    partition_change_add(&x, records);
}

/* Iterates over one list of the index (isr_index.h). Each refs_next sets t, p and index. */
struct refs {
    const struct image *image;
    const struct partition_ref *v;
    int32_t n, at, index;
    const struct topic *t;
    const struct partition *p;
};

static struct refs refs_of(struct controller *c, int64_t broker) {
    struct refs r = {.image = c->image};
    r.v = isr_index_get(&c->isrs, broker, &r.n);
    return r;
}

static bool refs_next(struct refs *r) {
    if (r->at == r->n) return false;

    const struct partition_ref *ref = &r->v[r->at++];
    if (!r->t || !uuid_equal(&r->t->id, &ref->topic)) r->t = image_topic_by_id(r->image, &ref->topic);
    ASSERT(r->t);
    r->index = ref->index;
    r->p = topic_partition(r->t, ref->index);
    ASSERT(r->p); /* the index matches the image */
    return true;
}

void elections_add(struct controller *c, int32_t remove, int32_t add, int32_t unclean,
                   struct record_list *records) {
    ASSERT((remove != NO_LEADER) + (add != NO_LEADER) + (unclean != NO_LEADER) == 1);

    /* A broker that is unfenced matters only to partitions without a leader. */
    int64_t list = remove != NO_LEADER ? remove : unclean;
    if (add != NO_LEADER) list = leaderless_on(add);

    /* A broker that is fenced or stops remains eligible; one that has crashed does not. */
    bool only_in_sync =
        remove != NO_LEADER || (unclean != NO_LEADER && image_feature(c->image, ELR_VERSION) == 0);
    for (struct refs r = refs_of(c, list); refs_next(&r);) {
        if (only_in_sync && !is_in_sync(r.p, (int32_t)list)) continue;
        change_for_broker(c, r.t, r.index, remove, add, unclean, records);
    }
}

/* Takes all lost brokers out of one partition, unless that was done for one with a lower id than `broker`. */
static void change_for_lost(struct controller *c, const struct refs *r, struct broker_ids lost,
                            int32_t broker, struct record_list *records) {
    struct partition_change x;
    partition_change_init(&x, c, r->t, r->index, records);
    x.lost = lost;
    if (unclean_election_allowed(c, r->t)) x.election = ELECTION_UNCLEAN;

    x.isr = broker_ids_of(arena_calloc(x.arena, (size_t)r->p->isr_n, sizeof(int32_t)), 0);
    ASSERT(x.isr.v);
    for (int32_t i = 0; i < r->p->isr_n; i++) {
        int32_t id = r->p->isr[i];
        if (!partition_change_loses(&x, id))
            x.isr.v[x.isr.n++] = id;
        else if (id < broker)
            return;
    }

    /* Without eligible replicas one stays in sync: the leader, as if it had been fenced last. */
    if (x.isr.n == 0 && !x.elr_on)
        x.isr.v[x.isr.n++] = is_in_sync(r->p, r->p->leader) ? r->p->leader : broker;
    partition_change_add(&x, records);
}

int32_t elections_add_lost(struct controller *c, const int32_t *brokers, int32_t n,
                           struct record_list *records) {
    int32_t done = 0;
    for (; done < n && records->n < MAX_RECORDS_PER_OP; done++)
        for (struct refs r = refs_of(c, brokers[done]); refs_next(&r);)
            if (is_in_sync(r.p, brokers[done]))
                change_for_lost(c, &r, broker_ids_of(brokers, n), brokers[done], records);
    return done;
}

void elections_add_restarted(struct controller *c, const struct broker *b, struct record_list *records) {
    for (struct refs r = refs_of(c, b->id); refs_next(&r);) {
        for (int32_t i = 0; i < r.p->replicas_n; i++) {
            if (r.p->replicas[i] != b->id) continue;

            /* A clean stop says nothing about a replica whose directory has not come back. */
            if (!broker_has_dir(b, &partition_directories(r.p)[i]))
                change_for_broker(c, r.t, r.index, NO_LEADER, NO_LEADER, b->id, records);
            else if (is_in_sync(r.p, b->id))
                election_add(c, r.t, r.index, b->id, records);
        }
    }
}

void election_add(struct controller *c, const struct topic *t, int32_t index, int32_t remove,
                  struct record_list *records) {
    ASSERT(remove != NO_LEADER);
    change_for_broker(c, t, index, remove, NO_LEADER, NO_LEADER, records);
}

void election_retry(struct controller *c, const struct topic *t, int32_t index, struct record_list *records) {
    change_for_broker(c, t, index, NO_LEADER, NO_LEADER, NO_LEADER, records);
}

void elections_add_offline(struct controller *c, int32_t broker, const struct uuid *dirs, int32_t n,
                           struct record_list *records) {
    for (struct refs r = refs_of(c, broker); refs_next(&r);) {
        if (!is_in_sync(r.p, broker)) continue;

        for (int32_t i = 0; i < r.p->replicas_n; i++)
            if (r.p->replicas[i] == broker && uuids_have(dirs, n, &partition_directories(r.p)[i]))
                election_add(c, r.t, r.index, broker, records);
    }
}

/* False: it changes nothing. */
static bool run_election(struct controller *c, const struct topic *t, int32_t index, enum election election,
                         struct record_list *records) {
    struct partition_change x;
    partition_change_init(&x, c, t, index, records);
    x.election = election;
    return partition_change_add(&x, records);
}

void sweep_end(struct sweep *s) {
    vec_free(&s->refs);
    s->at = 0;
}

/* A sweep works on a copy of the index's list: reading that costs its whole length after each change. */
static void sweep_begin(struct sweep *s, struct controller *c, int32_t list) {
    struct refs r = refs_of(c, list);
    vec_reserve(&s->refs, r.n);
    for (int32_t i = 0; i < r.n; i++) s->refs.at[s->refs.n++] = r.v[i];
}

static bool has_unfenced(const struct image *image, const int32_t *ids, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        const struct broker *b = image_broker(image, ids[i]);
        if (b && !b->fenced) return true;
    }
    return false;
}

static bool is_swept(struct controller *c, const struct topic *t, const struct partition *p,
                     enum election election) {
    if (election == ELECTION_PREFERRED) return true;
    if (p->leader != NO_LEADER) return false;
    if (election == ELECTION_UNCLEAN) return unclean_election_allowed(c, t);
    return has_unfenced(c->image, p->isr, p->isr_n) || has_unfenced(c->image, partition_elr(p), p->elr_n);
}

static int32_t sweep_on(struct sweep *s, struct controller *c, enum election election,
                        struct record_list *records) {
    int32_t before = records->n;
    for (int looked = 0; s->at < s->refs.n && looked < MAX_LOOKS; looked++) {
        if (records->n - before == MAX_ELECTIONS) break;

        const struct partition_ref *ref = &s->refs.at[s->at++];
        const struct topic *t = image_topic_by_id(c->image, &ref->topic);
        const struct partition *p = t ? topic_partition(t, ref->index) : NULL;
        if (!p) continue;
        if (is_swept(c, t, p, election)) run_election(c, t, ref->index, election, records);
    }

    if (s->at == s->refs.n) sweep_end(s);
    return records->n - before;
}

int32_t elections_add_preferred(struct controller *c, struct record_list *records) {
    if (c->balance.refs.n == 0) sweep_begin(&c->balance, c, OTHER_LEADS);
    return sweep_on(&c->balance, c, ELECTION_PREFERRED, records);
}

int32_t elections_add_handovers(struct controller *c, struct record_list *records) {
    return sweep_on(&c->handovers.sweep, c, ELECTION_PREFERRED, records);
}

int32_t elections_add_unclean(struct controller *c, struct record_list *records) {
    if (c->unclean.refs.n == 0) sweep_begin(&c->unclean, c, NO_LEADER);
    return sweep_on(&c->unclean, c, ELECTION_UNCLEAN, records);
}

int32_t elections_add_leaderless(struct controller *c, struct record_list *records) {
    if (c->leaderless.refs.n == 0) sweep_begin(&c->leaderless, c, NO_LEADER);
    return sweep_on(&c->leaderless, c, ELECTION_ONLINE, records);
}

/* While too few replicas are in sync, the high watermark rests, and the replicas that have left have
 * everything below it. If there is no leader, and one replica in sync is enough, only one of them is kept: as
 * soon as it leads, the others fall behind, and not every controller would handle that. */
void eligible_keep(struct controller *c, const struct topic *t, int32_t index, int32_t min_isr,
                   struct record_list *records) {
    const struct partition *p = topic_partition(t, index);
    struct broker_ids elr = broker_ids_of(partition_elr(p), p->elr_n);
    if (p->elr_n + p->last_known_elr_n == 0) return;
    int32_t enough = min_isr < p->replicas_n ? min_isr : p->replicas_n;
    if (p->isr_n > 0 && p->isr_n >= enough) return;

    if (min_isr <= 1 && elr.n > 1) {
        bool last = p->last_known_elr_n > 0 && broker_ids_have(elr, partition_last_known_elr(p)[0]);
        elr = broker_ids_one(&records->arena, last ? partition_last_known_elr(p)[0] : elr.v[0]);
    }

    struct partition_change_record rec;
    partition_change_record_init(&rec);
    rec.topic_id = t->id;
    rec.partition_id = index;
    rec.eligible_leader_replicas = elr.v;
    rec.eligible_leader_replicas_n = elr.n;
    rec.last_known_elr = (int32_t *)(uintptr_t)partition_last_known_elr(p);
    rec.last_known_elr_n = p->last_known_elr_n;
    record_add_partition_change(records, mv_partition_version(c->image->metadata_version), &rec);
}

int16_t controller_recovered(struct controller *c, int32_t broker, int64_t epoch,
                             struct record_list *records) {
    int16_t code = broker_check_epoch(c->image, broker, epoch);
    if (code) return code;
    records->atomic = false;

    for (struct refs r = refs_of(c, broker); refs_next(&r);) {
        if (r.p->leader != broker || r.p->leader_recovery_state != RECOVERING) continue;

        struct partition_change_record rec;
        partition_change_record_init(&rec);
        rec.topic_id = r.t->id;
        rec.partition_id = r.index;
        rec.leader_recovery_state = RECOVERED;
        record_add_partition_change(records, mv_partition_version(c->image->metadata_version), &rec);
    }
    return 0;
}

/* ---- by request ---- */

enum { PREFERRED = 0, UNCLEAN = 1 }; /* ElectionType */

struct work {
    struct controller *c;
    const struct controller_context *x;
    struct arena *arena;
    struct elect_leaders_response *response;
    struct record_list *records;
    int8_t type;
};

static struct api_error elect_partition(struct work *w, struct kstr name, int32_t index) {
    const struct topic *t = image_topic_by_name(w->c->image, name.s, (size_t)name.len);
    const struct partition *p = t ? topic_partition(t, index) : NULL;
    if (!t)
        return api_error_printf(w->arena, KERR_UNKNOWN_TOPIC_OR_PARTITION, "No such topic as %.*s",
                                (int)name.len, name.s);
    if (!p)
        return api_error_printf(w->arena, KERR_UNKNOWN_TOPIC_OR_PARTITION, "No such partition as %s-%d",
                                t->name, index);

    if (w->type == PREFERRED) {
        struct ranking ranking = ranking_of_topic(w->c->image, t);
        if (p->leader == ranking_best(&ranking, p->replicas, p->replicas_n))
            return api_error_of(KERR_ELECTION_NOT_NEEDED);
        if (run_election(w->c, t, index, ELECTION_PREFERRED, w->records)) return API_OK;
        return api_error_of(KERR_PREFERRED_LEADER_NOT_AVAILABLE);
    }

    if (p->leader != NO_LEADER) return api_error_of(KERR_ELECTION_NOT_NEEDED);
    if (recovery_asks_replicas(w->c, p)) return recovery_force(w->c, w->x, t, index, w->records);
    if (run_election(w->c, t, index, ELECTION_UNCLEAN, w->records)) return API_OK;
    return api_error_of(KERR_ELIGIBLE_LEADERS_NOT_AVAILABLE);
}

/* The results of one topic; false: no memory. quiet: those that need no election are left out. */
static bool elect_topic(struct work *w, struct kstr name, const int32_t *partitions, int32_t n, bool quiet) {
    struct elect_leaders_response_replica_election_result *to =
        &w->response->replica_election_results[w->response->replica_election_results_n];
    elect_leaders_response_replica_election_result_init(to);
    to->topic = name;
    to->partition_result = arena_calloc(w->arena, (size_t)n, sizeof *to->partition_result);
    if (!to->partition_result) return false;
    w->response->replica_election_results_n++;

    for (int32_t i = 0; i < n; i++) {
        int32_t index = partitions ? partitions[i] : i;
        struct api_error e = elect_partition(w, name, index);
        if (quiet && e.code == KERR_ELECTION_NOT_NEEDED) continue;

        struct elect_leaders_response_partition_result *p = &to->partition_result[to->partition_result_n++];
        elect_leaders_response_partition_result_init(p);
        p->partition_id = index;
        p->error_code = e.code;
        p->error_message = kstr_of(e.message);
    }
    return true;
}

static bool alloc_results(struct work *w, size_t n) {
    struct elect_leaders_response *out = w->response;
    out->replica_election_results = arena_calloc(w->arena, n, sizeof *out->replica_election_results);
    return out->replica_election_results != NULL;
}

static bool elect_all(struct work *w) {
    if (!alloc_results(w, image_topics_n(w->c->image))) return false;

    pmap_each (const struct topic, t, &w->c->image->topics_by_id) {
        struct kstr name = {arena_strndup(w->arena, t->name, (size_t)t->name_len), t->name_len};
        if (!name.s || !elect_topic(w, name, NULL, t->partitions_n, true)) return false;
    }
    return true;
}

static bool elect_named(struct work *w, const struct elect_leaders_request *request) {
    if (!alloc_results(w, (size_t)request->topic_partitions_n)) return false;
    for (int32_t i = 0; i < request->topic_partitions_n; i++) {
        const struct elect_leaders_request_topic_partitions *t = &request->topic_partitions[i];
        if (!elect_topic(w, t->topic, t->partitions, t->partitions_n, false)) return false;
    }
    return true;
}

/* Drops the records, and answers every partition of the request with the same error. */
static void fail_all(struct work *w, const struct elect_leaders_request *request, struct api_error e) {
    record_list_truncate(w->records, 0);
    elect_leaders_response_init(w->response);
    w->response->error_code = e.code;
    if (request->topic_partitions_n <= 0 || !alloc_results(w, (size_t)request->topic_partitions_n)) return;

    for (int32_t i = 0; i < request->topic_partitions_n; i++) {
        const struct elect_leaders_request_topic_partitions *t = &request->topic_partitions[i];
        struct elect_leaders_response_replica_election_result *to =
            &w->response->replica_election_results[w->response->replica_election_results_n++];
        elect_leaders_response_replica_election_result_init(to);
        to->topic = t->topic;
        to->partition_result = arena_calloc(w->arena, (size_t)t->partitions_n, sizeof *to->partition_result);
        for (int32_t k = 0; to->partition_result && k < t->partitions_n; k++)
            to->partition_result[to->partition_result_n++] = (struct elect_leaders_response_partition_result){
                t->partitions[k], e.code, kstr_of(e.message)};
    }
}

static bool expects_report(struct controller *c, const struct controller_context *x, const struct topic *t,
                           int32_t index) {
    const struct partition *p = t ? topic_partition(t, index) : NULL;
    return p && p->leader == NO_LEADER && recovery_asks_replicas(c, p) &&
           recovery_expects_report(c, x, t, index);
}

bool controller_expects_reports(struct controller *c, const struct controller_context *x,
                                const struct elect_leaders_request *request) {
    if (request->election_type != UNCLEAN) return false;

    if (request->topic_partitions_n < 0)
        for (struct refs r = refs_of(c, NO_LEADER); refs_next(&r);)
            if (expects_report(c, x, r.t, r.index)) return true;

    for (int32_t i = 0; i < request->topic_partitions_n; i++) {
        const struct elect_leaders_request_topic_partitions *named = &request->topic_partitions[i];
        const struct topic *t = image_topic_by_name(c->image, named->topic.s, (size_t)named->topic.len);
        for (int32_t k = 0; k < named->partitions_n; k++)
            if (expects_report(c, x, t, named->partitions[k])) return true;
    }
    return false;
}

void controller_elect_leaders(struct controller *c, const struct controller_context *x,
                              const struct elect_leaders_request *request,
                              struct elect_leaders_response *response, struct record_list *records) {
    struct work w = {c, x, x->arena, response, records, request->election_type};
    elect_leaders_response_init(response);
    if (request->topic_partitions_n == 0) return;
    if (w.type != PREFERRED && w.type != UNCLEAN) {
        fail_all(&w, request,
                 api_error_printf(x->arena, KERR_INVALID_REQUEST, "Unknown election type %d", w.type));
        return;
    }

    /* A null list means every partition. */
    bool ok = request->topic_partitions_n < 0 ? elect_all(&w) : elect_named(&w, request);
    if (!ok)
        fail_all(&w, request, api_error_of(KERR_UNKNOWN_SERVER_ERROR));
    else if (records->n > MAX_RECORDS_PER_OP)
        fail_all(&w, request, api_error_of(KERR_POLICY_VIOLATION));
    records->atomic = false;
}
