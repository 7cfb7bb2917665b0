/* The verb `reverse`: the source becomes the mirror of this cluster. Below, "there" is the old source.
 *
 *     1. check that it is ottla, and that it can reach this cluster; count what it would lose
 *     2. pause its connectors and queries, and make its topics read-only
 *     3. drain and end this link, if it runs
 *     4. create the link there, and give it those topics and their ACLs (acl_adoption.h)
 *
 * Every step can be repeated, so the same verb finishes a reversal that was interrupted. Tries may also run
 * at once, on any brokers. They meet at the controller there, which keeps each topic's *freeze*
 * (node/cluster/controller/mirrors.c). These rules keep both sides from taking records:
 *
 * 1. A try that fails makes the topics writable again only if it has not asked for the end of this link, and
 *    the controller there agrees only if no other try has asked for the freeze. So once a try has its
 *    answer in step 2, only that try itself or the operator can release the topics.
 * 2. A try names its freezes in all later requests, and the controller refuses one that is over. So the new
 *    link gets only topics that were read-only all the time, and none loses a record that was not counted. */
#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/secret.h"
#include "client/service_copy/service.h"
#include "kafka/config/properties.h"
#include "kafka/link/verbs.h"
#include "node/server/links/acl_adoption.h"
#include "node/server/node.h"

enum {
    CALL_MS = 30000,
    UNDO_MS = 10000,
    FOLLOW_MS = 30000,
    ACLS_MS = 10000,
    TRANSACTIONS_MS = 2000,
    LAST_CHECK_MS = 1000,
    BROKERS_GIVEN = 16
};

struct reversal {
    struct verb *verb;
    struct link_config link; /* the one there; its texts are the verb's */
    bool exists;             /* an earlier try has created it */
    bool was_read_only;      /* an earlier try has left topics there read-only */
    struct hashmap given;    /* a topic's name → its state in that link; in the verb's arena */
    struct hashmap freezes;  /* a topic's name → the id of its freeze; in the verb's arena */
    struct arena secrets;
    struct acl_adoption acls;
    struct service_list held; /* the connectors and queries that this try has paused there */
};

/* The state in which the link there has the topic; NULL: it has not got it yet. */
static const char *state_there(const struct reversal *r, const struct linked_topic *t) {
    return hashmap_get(&r->given, t->topic->name, (size_t)t->topic->name_len);
}

/* Somebody has promoted it there since, so its records there are newer than those here. */
static bool has_ended_there(const struct reversal *r, const struct linked_topic *t) {
    return kstr_is(kstr_of(state_there(r, t)), mirror_state_name(MIRROR_ENDED));
}

/* Has the topic there yet to become this one's mirror? Never if it was recreated, and so is another's. */
static bool is_to_give(const struct reversal *r, const struct linked_topic *t) {
    return work_source_of(&r->verb->work, t) && !state_there(r, t);
}

/* ---- the other side ---- */

static const struct describe_links_response *describe_there(struct work *w) {
    struct describe_links_request q = {.name = kstr_of(w->name), .own_only = true};
    const struct describe_links_response *r = work_ask_source(w, API_DESCRIBE_LINKS, &q);

    if (w->error == KERR_UNSUPPORTED_VERSION) {
        work_clear(w);
        work_fail(w, KERR_UNSUPPORTED_VERSION,
                  "The source is not ottla, so it cannot hold a mirror. Nothing was changed.");
    }
    if (r && r->error_code)
        work_fail(w, r->error_code, "The link's login needs DESCRIBE and ALTER on the source cluster: %s.",
                  kerr_name(r->error_code));
    return r && !r->error_code ? r : NULL;
}

/* The addresses of this cluster on the request's listener. *secured: it needs TLS or a login. */
static const char *own_addresses(struct verb *v, bool *secured) {
    const struct image *image = v->work.image;
    const char *list = "";

    for (int32_t i = 0, n = 0; i < image_brokers_n(image) && n < BROKERS_GIVEN; i++) {
        const struct endpoint *e = broker_endpoint(image_broker_at(image, i), v->listener);
        if (!e) continue;

        bool is_ipv6 = strchr(e->host, ':');
        list = arena_printf(&v->arena, "%s%s%s%s%s:%d", list, n++ ? "," : "", is_ipv6 ? "[" : "", e->host,
                            is_ipv6 ? "]" : "", e->port);
        *secured = e->security_protocol != PROTOCOL_PLAINTEXT;
    }
    return list;
}

static bool plan_link(struct reversal *r) {
    struct verb *v = r->verb;
    struct work *w = &v->work;
    bool secured = false;
    const char *addresses = own_addresses(v, &secured);
    const char *properties = secured ? w->link.properties : "";
    if (v->in->properties_n >= 0) properties = verb_properties(v);
    if (!properties || (secured && !verb_check_login_stays(v, addresses))) return false;

    r->link = (struct link_config){.name = w->name,
                                   .id = verb_new_id(v),
                                   .state = LINK_RUNNING,
                                   .source = v->in->source.len >= 0 ? work_text(&v->arena, v->in->source)
                                                                    : addresses,
                                   .source_cluster_id = w->task->node->cluster_id,
                                   .topics = work_text(&v->arena, kstr_of(w->link.topics)),
                                   .groups = work_text(&v->arena, kstr_of(w->link.groups)),
                                   .acls = w->link.acls,
                                   .throttle = w->link.throttle,
                                   .properties = work_text(&r->secrets, kstr_of(properties))};
    return true;
}

/* Lets the other side try the new link's settings, without creating it. */
static bool try_link_there(struct reversal *r) {
    struct work *w = &r->verb->work;
    struct alter_link_request q;
    alter_link_request_init(&q);
    q.name = kstr_of(w->name);
    q.verb = LINK_VERB_CREATE;
    q.validate_only = q.force = true;
    q.timeout_ms = work_timeout(w, CALL_MS) * 3 / 4;
    q.acls = r->link.acls;
    q.source = kstr_of(r->link.source);
    q.source_cluster_id = kstr_of(r->link.source_cluster_id);

    struct properties given;
    struct strbuf unshown;
    strbuf_init(&unshown, WORK_PROBLEM_MAX);
    properties_parse(&given, r->link.properties, strlen(r->link.properties), "", &unshown);
    strbuf_free(&unshown);
    q.properties = work_array(&w->scratch, given.n, sizeof *q.properties);
    for (q.properties_n = 0; q.properties_n < given.n; q.properties_n++)
        q.properties[q.properties_n] = (struct alter_link_request_property){
            kstr_of(given.items[q.properties_n].name), kstr_of(given.items[q.properties_n].value)};

    struct broker_call call = {.key = API_ALTER_LINK, .request = &q, .arena = &w->scratch};
    for (int32_t i = 0; !call.response && i < w->metadata->brokers_n; i++) {
        link_brokers_send(w->source, w->metadata->brokers[i].node_id, &call, work_timeout(w, CALL_MS));
        link_brokers_await(w->source, &call, 1);
    }
    properties_free(&given);

    const struct alter_link_response *answer = call.response;
    if (!answer)
        return work_fail(w, KERR_BROKER_NOT_AVAILABLE, "The source cannot be reached: %s.", call.why);
    if (!answer->error_code) return true;
    return work_fail(w, answer->error_code,
                     "Nothing was changed, because the other side cannot follow %.100s: %s", r->link.source,
                     work_text(&w->scratch, answer->error_message));
}

static bool check_other_side(struct reversal *r) {
    struct work *w = &r->verb->work;
    const struct describe_links_response *there = describe_there(w);
    if (!there || !plan_link(r)) return false;

    const struct describe_links_response_link *link = there->links_n ? there->links : NULL;
    r->was_read_only = there->read_only_topics_n > 0;
    r->exists = link && !kstr_is(link->state, link_state_name(LINK_ENDED)) &&
                kstr_is(link->source_cluster_id, r->link.source_cluster_id);

    /* The ACLs that an ended link has copied from here are the new one's, so that it can revoke them. */
    if (!r->exists && link && kstr_is(link->source_cluster_id, r->link.source_cluster_id))
        memcpy(r->link.id.b, link->link_id.b, LINK_MARK_BYTES);
    if (!r->exists) return try_link_there(r);

    for (const topic_report *t = link->topics; t < link->topics + link->topics_n; t++) {
        if (kstr_is(t->state, LINK_TOPIC_LEFT_ALONE)) continue;
        if (kstr_is(t->state, mirror_state_name(MIRROR_READ_ONLY))) continue;

        const char *name = work_text(&r->verb->arena, t->name);
        hashmap_put(&r->given, name, strlen(name), (void *)(uintptr_t)work_text(&r->verb->arena, t->state));
        if (kstr_is(t->state, mirror_state_name(MIRROR_STOPPED)))
            verb_warn(r->verb, "The mirror of '%s' on the other side is stopped. Describe the link there.",
                      name);
    }

    r->link.id = link->link_id;
    return w->link.state == LINK_ENDED ||
           work_fail(w, KERR_DUPLICATE_RESOURCE, "The other side has a link '%s' of its own.", w->name);
}

/* ---- what the other side loses ---- */

/* What it has beyond the point where this cluster's own era begins, or where the last common epoch ends
 * there. */
static int64_t count_cut(const partition_report *own, const struct source_partition *there) {
    int64_t common = there->offsets[SOURCE_START];
    if (own->epochs_n == 2) {
        int64_t end = own->epochs[1].start_offset, epoch_end = there->offsets[SOURCE_EPOCH_END];
        if (epoch_end >= 0 && epoch_end < end) end = epoch_end;
        if (end > common) common = end;
    }
    return there->offsets[SOURCE_LOG_END] > common ? there->offsets[SOURCE_LOG_END] - common : 0;
}

/* A failover may write a commit marker as the last batch of the old era (missing.c). The other side may have
 * a record at that offset, which count_cut leaves out. Its own marker comes later, and is counted
 * instead. So a transaction that still waits for its marker there counts, too. */
static int64_t count_lost(const partition_report *own, const struct source_partition *there) {
    int64_t cut = count_cut(own, there), stable = there->offsets[SOURCE_STABLE];
    bool awaits_marker = stable >= 0 && stable < there->offsets[SOURCE_HIGH_WATERMARK];
    return !cut && awaits_marker ? 1 : cut;
}

/* The records here that it has deleted since the link ended. A mirror grows only at its end, so they do not
 * come back, unless nothing is left there and the whole partition is copied again. */
static int64_t count_deleted_there(const partition_report *own, const struct source_partition *there) {
    int64_t start = there->offsets[SOURCE_START];
    bool keeps_records = start + count_cut(own, there) < there->offsets[SOURCE_LOG_END];
    return keeps_records && start > own->start_offset ? start - own->start_offset : 0;
}

static bool list_ended_partitions(struct reversal *r, struct source_partitions *all, int *first_of) {
    struct work *w = &r->verb->work;
    for (int32_t i = 0; i < w->topics_n; i++) {
        const struct linked_topic *t = &w->topics[i];
        const source_topic *source = work_source_of(w, t);
        bool counts = is_to_give(r, t) && t->mirror.state == MIRROR_ENDED;
        first_of[i] = counts ? all->n : -1;
        if (!counts) continue;

        if (source->partitions_n > t->topic->partitions_n)
            return work_fail(w, KERR_INVALID_PARTITIONS,
                             "'%s' has %d partitions on the other side. Add them here first.", t->topic->name,
                             source->partitions_n);

        source_partitions_add(r->verb, all, linked_name(t), source->partitions_n);
        for (int32_t p = 0; p < source->partitions_n; p++) {
            const partition_report *own = progress_of(w, t, p);
            if (own->end_offset < 0)
                return work_fail(w, KERR_LEADER_NOT_AVAILABLE,
                                 "Partition %d of '%s' is not available in this cluster.", p, t->topic->name);
            if (own->epochs_n == 2) all->at[first_of[i] + p].epoch = own->epochs[0].leader_epoch;
        }
    }
    return true;
}

/* A partition that lacks replicas may not report its high watermark, and must not hold up the reversal. */
static void look_for_open_transactions(struct work *w, struct source_partitions *all) {
    source_partitions_try(w, all, SOURCE_HIGH_WATERMARK, TRANSACTIONS_MS);
    source_partitions_try(w, all, SOURCE_STABLE, TRANSACTIONS_MS);
    work_clear(w);
}

/* Fills the response's topics. *total: the records that would be cut. */
static bool count_losses(struct reversal *r, int64_t *total) {
    struct verb *v = r->verb;
    struct work *w = &v->work;
    struct source_partitions all = {0};
    int *first_of = work_array(&v->arena, w->topics_n, sizeof *first_of);
    progress_gather(w, true);

    /* The ends come last, so that they include a marker that arrives meanwhile. */
    bool known = list_ended_partitions(r, &all, first_of) && source_partitions_ask(v, &all, SOURCE_START);
    if (known) look_for_open_transactions(w, &all);
    known = known && source_partitions_ask(v, &all, SOURCE_LOG_END) &&
            source_partitions_ask(v, &all, SOURCE_EPOCH_END);
    v->effects.n = 0;
    *total = 0;

    for (int32_t i = 0; known && i < w->topics_n; i++) {
        const struct linked_topic *t = &w->topics[i];
        struct alter_link_response_effect *effect = verb_add_effect(v, linked_name(t));
        effect->cut_records = 0;
        if (has_ended_there(r, t))
            effect->note = KSTR("left alone: its mirror has ended on the other side, so both are writable");
        else if (!work_source_of(w, t) && work_source_topic(w, linked_name(t)))
            effect->note =
                KSTR("left alone: the other side has another topic of this name, so both are writable");

        int64_t deleted = 0;
        for (int at = first_of[i]; at >= 0 && at < all.n && all.at[at].topic == all.at[first_of[i]].topic;
             at++) {
            const partition_report *own = progress_of(w, t, all.at[at].index);
            effect->cut_records += count_lost(own, &all.at[at]);
            deleted += count_deleted_there(own, &all.at[at]);
        }
        *total += effect->cut_records;

        if (deleted)
            effect->note =
                kstr_of(arena_printf(&v->arena,
                                     "the other side has deleted the oldest %lld record(s), and "
                                     "does not get them back unless you delete the topic there first",
                                     (long long)deleted));
    }

    vec_free(&all);
    return known;
}

static bool may_cut(struct reversal *r) {
    int64_t total;
    if (!count_losses(r, &total)) return false;
    if (!total || r->verb->in->force) return true;

    return verb_ask_for_force(r->verb,
                              arena_printf(&r->verb->arena,
                                           "The other side has %lld record(s) that this cluster lacks, and "
                                           "would lose them.",
                                           (long long)total));
}

/* ---- read-only ---- */

/* NULL: this try has not made the topic read-only. Zero: the controller there is too old to report it. */
static const struct uuid *freeze_of(const struct reversal *r, struct kstr topic) {
    return topic.len > 0 ? hashmap_get(&r->freezes, topic.s, (size_t)topic.len) : NULL;
}

static void remember_freezes(struct reversal *r, const struct alter_mirrors_response *answer) {
    struct verb *v = r->verb;
    struct uuid *ids = work_array(&v->arena, answer->topics_n, sizeof *ids);
    hashmap_free(&r->freezes);
    hashmap_init(&r->freezes, v->work.task->node->seed);

    for (int32_t i = 0; i < answer->topics_n; i++) {
        const char *name = work_text(&v->arena, answer->topics[i].name);
        ids[i] = answer->topics[i].freeze_id;
        hashmap_put(&r->freezes, name, strlen(name), &ids[i]);
    }
}

/* A request for the other side about all topics that it is to mirror. */
static struct alter_mirrors_request *change_there(struct reversal *r, enum mirrors_operation operation) {
    struct work *w = &r->verb->work;
    struct alter_mirrors_request *q = change_begin(w, operation, w->topics_n);
    q->link_id = r->link.id;

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        if (!is_to_give(r, t)) continue;
        struct alter_mirrors_request_topic *topic = change_add_name(q, linked_name(t));
        topic->topic_id = work_source_of(w, t)->topic_id;
        topic->source_topic_id = t->topic->id;

        const struct uuid *freeze = freeze_of(r, topic->name);
        if (freeze) topic->freeze_id = *freeze;
    }
    return q;
}

/* How many of this try's freezes a broker has. One that is behind may show an earlier freeze, and has yet to
 * take records after that one. An older broker reports only the names. */
static int32_t count_freezes(const struct reversal *r, const struct describe_links_response *broker) {
    int32_t n = 0;
    for (int32_t i = 0; i < broker->read_only_topics_n; i++) {
        const struct uuid *freeze = freeze_of(r, broker->read_only_topics[i]);
        if (!freeze) continue;

        bool is_comparable = i < broker->freeze_ids_n && !uuid_is_zero(freeze);
        n += !is_comparable || uuid_equal(freeze, &broker->freeze_ids[i]);
    }
    return n;
}

/* Each leader must know it before the end of its log is final. */
static bool is_read_only_everywhere(struct reversal *r, int32_t topics_n) {
    struct work *w = &r->verb->work;
    struct describe_links_request q = {.name = kstr_of(w->name), .own_only = true};
    const struct broker_call *calls = work_ask_all(w, API_DESCRIBE_LINKS, &q, UNDO_MS);

    for (int32_t i = 0; i < w->metadata->brokers_n; i++) {
        if (!calls[i].response || count_freezes(r, calls[i].response) < topics_n)
            return work_fail(w, KERR_REQUEST_TIMED_OUT,
                             "Broker %d of the source does not confirm that it is read-only.",
                             w->metadata->brokers[i].node_id);
    }
    return true;
}

/* Asks whether each topic can be a mirror, and still has the freeze that this try knows. Changes nothing. */
static bool check_topics_there(struct reversal *r) {
    struct work *w = &r->verb->work;
    struct alter_mirrors_request *q = change_there(r, MIRRORS_MAKE_READ_ONLY);
    q->validate_only = true;
    return change_succeeded(w, change_send_to_source(w, q));
}

static bool make_read_only(struct reversal *r) {
    struct work *w = &r->verb->work;
    struct alter_mirrors_request *q = change_there(r, MIRRORS_MAKE_READ_ONLY);
    int32_t n = q->topics_n;
    if (!n) return true;

    const struct alter_mirrors_response *answer = change_send_to_source(w, q);
    if (!change_succeeded(w, answer)) return false;
    remember_freezes(r, answer);

    while (!is_read_only_everywhere(r, n))
        if (!work_retry(w) || !verb_reach_source(r->verb)) return false;
    return verb_reach_source(r->verb);
}

/* Rule 1. `before`: the state of the link when the verb began. A promotion may have ended it since, and an
 * older controller there does not know whether a freeze is shared. So this try, too, looks for others. */
static void make_writable(struct reversal *r, enum link_state before) {
    struct work *w = &r->verb->work;
    bool may_undo = !r->was_read_only && !r->exists && work_refresh(w) &&
                    (w->link.state >= LINK_ENDING) == (before >= LINK_ENDING);

    struct alter_mirrors_request *q = change_begin(w, MIRRORS_MAKE_WRITABLE, -1);
    q->link_id = r->link.id;
    q->replace = true;

    w->deadline_ms = clock_mono_ms() + UNDO_MS;
    if (may_undo && change_send_to_source(w, q)) {
        services_restart_at_source(r->verb, &r->held);
        return;
    }
    verb_warn(r->verb,
              "Topics on the other side may be left read-only. Reverse again to finish, or delete the link "
              "'%s' there to undo it.",
              w->name);
}

/* Everything that can be undone. A topic that turns up meanwhile becomes read-only, too. */
static bool freeze_and_drain(struct reversal *r) {
    struct verb *v = r->verb;
    struct work *w = &v->work;
    bool runs = w->link.state == LINK_RUNNING;

    for (int32_t frozen = -1; frozen != w->topics_n;) {
        frozen = w->topics_n;
        if (!make_read_only(r) || (runs && !ending_copy_topics(v))) return false;
    }

    int32_t frozen = w->topics_n;
    if (!may_cut(r) || (runs && !ending_drain(v, true))) return false;
    if (frozen != w->topics_n)
        return work_fail(w, KERR_REQUEST_TIMED_OUT,
                         "A topic was created at the source meanwhile. Try again.");

    /* A drain may take long. If the operator has released the source meanwhile, the link must continue. */
    return !runs || check_topics_there(r);
}

/* ---- the new link ---- */

static bool plan_acls(struct reversal *r, bool ended) {
    return acl_adoption_plan(&r->acls, r->verb, change_there(r, MIRRORS_ADOPT), ended);
}

/* A running link may be on its way back, so its driver reports which ACLs this cluster has kept. */
static bool preview_acls(struct reversal *r, bool ended) {
    if (!ended) ending_preview_acls(r->verb);
    if (!r->exists && !plan_acls(r, ended)) return false;

    acl_adoption_preview(&r->acls, r->verb);
    return true;
}

static bool hand_over(struct reversal *r, bool ended) {
    struct work *w = &r->verb->work;
    ASSERT(!r->verb->in->validate_only); /* the other side truncates its topics, and may lose ACLs */

    if (!r->exists) {
        if (!plan_acls(r, ended)) return false;

        struct alter_mirrors_request *q = change_begin(w, MIRRORS_CREATE_LINK, -1);
        change_set_link(w, q, &r->link);
        acls_put(w, q, &r->acls.adopted);
        q->replace = true;
        if (!change_send_to_source(w, q)) return false;
    }
    return change_succeeded(w, change_send_to_source(w, change_there(r, MIRRORS_ADOPT)));
}

static bool is_to_follow(const struct reversal *r, const struct linked_topic *t) {
    return is_to_give(r, t) || kstr_is(kstr_of(state_there(r, t)), mirror_state_name(MIRROR_REWINDING));
}

static bool follows_there(struct reversal *r) {
    struct work *w = &r->verb->work;
    const struct describe_links_response *there = describe_there(w);
    if (!there || !there->links_n || !uuid_equal(&there->links->link_id, &r->link.id)) return false;

    int32_t waiting = 0;
    for (int32_t i = 0; i < w->topics_n; i++) waiting += is_to_follow(r, &w->topics[i]);
    for (const topic_report *t = there->links->topics; t < there->links->topics + there->links->topics_n;
         t++) {
        const struct linked_topic *own = work_topic(w, t->name);
        waiting -= own && is_to_follow(r, own) && kstr_is(t->state, mirror_state_name(MIRROR_FOLLOWING));
    }
    return waiting <= 0;
}

static void await_following(struct reversal *r) {
    struct work *w = &r->verb->work;
    w->deadline_ms = clock_mono_ms() + work_timeout(w, FOLLOW_MS);

    bool follows;
    do {
        arena_reset(&w->scratch);
        follows = follows_there(r);
    } while (!follows && work_retry(w));

    work_clear(w);
    if (!follows)
        verb_warn(r->verb, "Not all mirrors on the other side follow yet. Describe the link there.");
}

static bool reverse(struct reversal *r) {
    struct verb *v = r->verb;
    struct work *w = &v->work;

    /* An earlier try was interrupted while it ended the mirrors. */
    if (w->link.state == LINK_ENDING && !v->in->validate_only && !(ending_end(v) && work_refresh(w)))
        return false;

    enum link_state before = w->link.state;
    bool ended = before == LINK_ENDED;
    if (!verb_reach_source(v) || !check_other_side(r) || (!ended && !ending_check(v)) ||
        !check_topics_there(r) || !may_cut(r))
        return false;

    ending_warn_of_topics(v);
    if (v->in->validate_only) return preview_acls(r, ended);

    /* Once the link there exists, whatever runs there is that standby's own. */
    if (!r->exists) services_stop_at_source(v, &r->held);
    if (!freeze_and_drain(r)) {
        make_writable(r, before);
        return false;
    }

    /* An end that was not answered may still happen, so the source stays read-only from here on. */
    bool done = ended || ending_end(v);
    if (done && !ended) verb_await_brokers(v);
    if (work_timeout(w, UNDO_MS) < UNDO_MS) w->deadline_ms = clock_mono_ms() + UNDO_MS;
    if (!done || !hand_over(r, ended)) {
        verb_warn(v, "The other side does not follow yet, and stays read-only unless it has been released. "
                     "Reverse again to finish.");
        return false;
    }

    await_following(r);

    /* If the time is over, the client still waits long enough for one check of the ACLs. */
    w->deadline_ms += LAST_CHECK_MS;
    w->deadline_ms = clock_mono_ms() + work_timeout(w, ACLS_MS);
    acl_adoption_confirm(&r->acls, v);

    /* Not earlier: a rewind moves the positions there, and could bring deleted ones back. */
    if (ended) stranded_positions_drop(v, change_there(r, MIRRORS_ADOPT), r->was_read_only);
    w->deadline_ms = clock_mono_ms() + UNDO_MS;
    return true;
}

bool verb_reverse(struct verb *v) {
    struct reversal r = {.verb = v};
    secret_arena_init(&r.secrets);
    hashmap_init(&r.given, v->work.task->node->seed);
    hashmap_init(&r.freezes, v->work.task->node->seed);
    services_init(&r.held);
    bool done = reverse(&r);
    acl_adoption_free(&r.acls);
    services_free(&r.held);
    hashmap_free(&r.given);
    hashmap_free(&r.freezes);
    secret_arena_free(&r.secrets);
    return done;
}
