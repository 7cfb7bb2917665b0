/* ConsumerGroupHeartbeat: a member joins, reports its subscription and its partitions, learns its new
 * partitions, and leaves. Source: GroupCoordinatorService.consumerGroupHeartbeat,
 * GroupMetadataManager.consumerGroupHeartbeat. */

#include "api/consumer_group_heartbeat.h"
#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/assignors/target_job.h"
#include "node/coordinator/group/consumer/consumer_step.h"
#include "node/coordinator/group/own.h"

enum {
    MEMBER_ID_VERSION = 1, /* from which clients make their own ids */
};

int32_t consumer_session_ms(const struct group_shard *s, struct kstr group) {
    return modern_setting(s, group, "consumer.session.timeout.ms", &s->config->consumer.session_timeout);
}

/* ---- is the request well formed? ---- */

/* The reference's message for a malformed request; NULL: it is well formed. */
static const char *find_problem(const struct consumer_group_heartbeat_request *q, int16_t version) {
    bool needs_id = version >= MEMBER_ID_VERSION || q->member_epoch > 0 || q->member_epoch == EPOCH_LEAVE;
    if (needs_id && kstr_is_blank(q->member_id)) return "MemberId can't be empty.";
    if (kstr_is_blank(q->group_id)) return "GroupId can't be empty.";
    if (kstr_is_blank(q->instance_id)) return "InstanceId can't be empty.";
    if (kstr_is_blank(q->rack_id)) return "RackId can't be empty.";

    if (q->member_epoch < EPOCH_LEAVE_STATIC) return "MemberEpoch is invalid.";
    if (q->member_epoch == EPOCH_LEAVE_STATIC && q->instance_id.len < 0) return "InstanceId can't be null.";
    if (q->member_epoch != EPOCH_JOIN) return NULL;

    if (q->rebalance_timeout_ms == -1) return "RebalanceTimeoutMs must be provided in first request.";
    if (q->topic_partitions_n) return "TopicPartitions must be empty when (re-)joining.";
    if (q->subscribed_topic_names_n < 0 && q->subscribed_topic_regex.len < 0)
        return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.";
    return NULL;
}

static const char *const assignor_names[] = {[ASSIGNOR_UNIFORM] = "uniform", [ASSIGNOR_RANGE] = "range"};

static bool is_supported_assignor(const struct group_shard *s, struct kstr assignor) {
    for (int32_t i = 0; i < s->config->assignors_n; i++)
        if (kstr_is(assignor, assignor_names[s->config->assignors[i]])) return true;
    return false;
}

static void check_request(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    const char *problem = find_problem(q, st->e->version);
    if (problem) {
        consumer_fail(st, KERR_INVALID_REQUEST, "%s", problem);
        return;
    }
    if (q->server_assignor.len < 0 || is_supported_assignor(st->s, q->server_assignor)) return;

    const struct group_config *config = st->s->config;
    const char *first = assignor_names[config->assignors[0]];
    const char *second = config->assignors_n > 1 ? assignor_names[config->assignors[1]] : "";
    consumer_fail(st, KERR_UNSUPPORTED_ASSIGNOR,
                  "ServerAssignor %.*s is not supported. Supported assignors: %s%s%s.",
                  KSTR_ARG(q->server_assignor), first, *second ? ", " : "", second);
}

/* ---- answers ---- */

static struct consumer_group_heartbeat_response *new_response(struct consumer_step *st) {
    struct consumer_group_heartbeat_response *r = arena_alloc(st->e->arena, sizeof *r);
    if (r) consumer_group_heartbeat_response_init(r);
    return r;
}

/* The member's partitions, for the response. NULL: the arena is full. */
static struct consumer_group_heartbeat_response_assignment *copy_assignment(struct consumer_step *st) {
    const struct assigned *assigned = st->now.assigned;
    int32_t topics_n = assigned_topics(assigned);
    struct arena *arena = st->e->arena;

    struct consumer_group_heartbeat_response_assignment *out = arena_calloc(arena, 1, sizeof *out);
    if (!out) return NULL;
    out->topic_partitions = arena_calloc(arena, (size_t)topics_n, sizeof *out->topic_partitions);
    if (!out->topic_partitions) return NULL;
    out->topic_partitions_n = topics_n;

    for (int32_t i = 0; i < topics_n; i++) {
        const struct assigned_topic *from = &assigned->topics[i];
        struct consumer_group_heartbeat_response_topic_partitions *to = &out->topic_partitions[i];
        to->topic_id = from->id;
        to->partitions_n = from->n;
        to->partitions = arena_memdup(arena, from->partitions, (size_t)from->n * sizeof *from->partitions);
        if (!to->partitions) return NULL;
    }
    return out;
}

static void answer_error(struct consumer_step *st) {
    struct consumer_group_heartbeat_response *r = new_response(st);
    ASSERT(st->error);
    st->s->result->records_n = 0; /* a request that fails changes nothing */

    if (r) {
        r->error_code = st->error;
        r->error_message = kstr_of(st->message);
    }
    step_answer(st->s, r);
}

/* ---- joining and staying ---- */

/* The partitions that the member says it has. A null list means that they have not changed. */
static void read_owned(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    struct assigned_builder b = assigned_begin(&st->s->scratch);
    st->owned_known = q->topic_partitions_n >= 0;
    for (int32_t i = 0; i < q->topic_partitions_n; i++)
        assigned_add_topic(&b, &q->topic_partitions[i].topic_id, q->topic_partitions[i].partitions,
                           q->topic_partitions[i].partitions_n, NULL, 0);
    st->owned = assigned_finish(&b, false);
    if (b.failed) consumer_fail(st, KERR_UNKNOWN_SERVER_ERROR, "The request is too large.");
}

/* Updates st->now from the request, which leaves out the fields that have not changed. */
static void update_member(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    struct consumer_member *m = &st->now;
    if (q->instance_id.len >= 0) m->m.instance_id = q->instance_id;
    if (q->rack_id.len >= 0) m->m.rack = q->rack_id;
    if (q->rebalance_timeout_ms != -1) m->rebalance_timeout_ms = q->rebalance_timeout_ms;
    if (q->server_assignor.len >= 0) m->assignor = q->server_assignor;
    if (q->subscribed_topic_regex.len >= 0) m->regex = q->subscribed_topic_regex;
    if (q->subscribed_topic_names_n >= 0 &&
        !names_sort(&st->s->scratch, q->subscribed_topic_names, q->subscribed_topic_names_n, &m->m.topics))
        consumer_fail(st, KERR_UNKNOWN_SERVER_ERROR, "The request is too large.");

    m->m.client_id = st->e->client_id.len < 0 ? KSTR("") : st->e->client_id;
    m->m.client_host = st->e->client_host;

    /* A static member may have replaced one that used the classic protocol. */
    m->classic = false;
    m->classic_session_ms = 0;
    m->protocols = (struct protocols){0};
}

static void check_group_size(struct consumer_step *st, struct kstr member_id, struct kstr instance_id) {
    int32_t max = st->s->config->consumer.max_size;
    if (st->c->m.members.count < (size_t)max) return;
    if (member_id.len && consumer_member(st->c, member_id)) return; /* it is counted already */
    if (consumer_static_member(st->c, instance_id)) return;         /* it takes that one's place */

    consumer_fail(st, KERR_GROUP_MAX_SIZE_REACHED,
                  "The consumer group has reached its maximum capacity of %d members.", max);
}

static struct kstr new_member_id(struct consumer_step *st) {
    char *text = arena_alloc(st->e->arena, UUID_TEXT);
    struct uuid id = uuid_random(&st->s->random);
    if (!text) {
        consumer_fail(st, KERR_UNKNOWN_SERVER_ERROR, "There is not enough memory.");
        return KSTR("");
    }
    return kstr_of(uuid_format(&id, text));
}

static void find_member(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    bool joins = q->member_epoch == EPOCH_JOIN;
    struct kstr id = q->member_id.len ? q->member_id : new_member_id(st);
    if (st->error) return;
    read_owned(st, q);
    if (st->error) return;

    if (q->instance_id.len < 0)
        consumer_step_dynamic(st, id, q->member_epoch, joins, false);
    else
        consumer_step_static(st, id, q->instance_id, q->member_epoch, joins, false);
    if (!st->error) update_member(st, q);
}

static bool changes_assignor(const struct consumer_step *st) {
    if (kstr_equal(st->old.assignor, st->now.assignor)) return false;
    return !kstr_equal(consumer_assignor(st->s, st->c, NULL, NULL),
                       consumer_assignor(st->s, st->c, &st->old, &st->now));
}

/* The three stages of KIP-848, each with its epoch: the group, the target assignment, this member. */
static void advance_epochs(struct consumer_step *st) {
    /* A new subscription raises the group epoch. A regular expression counts only once it is resolved. */
    bool topics_changed = consumer_step_member(st);
    enum regex_change regex = consumer_step_regex(st);
    if (st->error) return;
    bool bump = topics_changed || regex == REGEX_CHANGED_RESOLVED;
    if (!bump && changes_assignor(st))
        consumer_step_metadata(st, true, "the members prefer another assignor");
    else if (bump || modern_metadata_expired(st->s, &st->c->m))
        consumer_step_metadata(st, bump, "a member's subscription changed");

    const struct assigned *target;
    int32_t target_epoch = consumer_step_target(st, &target);
    if (st->error) return;

    consumer_step_reconcile(st, target_epoch, target, topics_changed || regex != REGEX_SAME);
}

/* The assignment is sent only if the member may not know it: it joins, its assignment has changed, or it has
 * sent a full request, as a client does after an error or a lost response. */
static bool needs_assignment(const struct consumer_step *st,
                             const struct consumer_group_heartbeat_request *q) {
    bool has_subscription = q->subscribed_topic_names_n >= 0 || q->subscribed_topic_regex.len >= 0;
    bool is_full = q->rebalance_timeout_ms != -1 && has_subscription && st->owned_known;
    return q->member_epoch == EPOCH_JOIN || is_full ||
           !assigned_equal(st->old.assigned, st->now.assigned, true);
}

/* NULL: the arena is full. */
static struct consumer_group_heartbeat_response *build_response(
    struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    struct consumer_group_heartbeat_response *r = new_response(st);
    if (!r) return NULL;

    r->member_id = step_copy(st->s, st->e, st->now.m.id);
    r->member_epoch = st->now.m.epoch;
    r->heartbeat_interval_ms = modern_setting(st->s, st->c->m.id, "consumer.heartbeat.interval.ms",
                                              &st->s->config->consumer.heartbeat_interval);
    if (st->pending) r->heartbeat_interval_ms = target_job_interval(r->heartbeat_interval_ms);
    if (!needs_assignment(st, q)) return r;

    r->assignment = copy_assignment(st);
    return r->assignment ? r : NULL;
}

static void handle_heartbeat(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    consumer_step_open(st, q->group_id, q->member_epoch == EPOCH_JOIN);
    if (!st->error) check_group_size(st, q->member_id, q->instance_id);
    if (!st->error) find_member(st, q);
    if (!st->error) advance_epochs(st);
    if (st->error) {
        answer_error(st);
        return;
    }

    modern_timer_set(st->s, st->c->m.id, st->now.m.id, MEMBER_SESSION,
                     consumer_session_ms(st->s, st->c->m.id), 0);
    step_answer(st->s, build_response(st, q));
}

/* ---- leaving ---- */

/* A static member that will be back keeps its place: others get its partitions when its session ends. */
static void leave_temporarily(struct consumer_step *st) {
    struct assigned_builder b = assigned_begin(&st->s->scratch);
    struct consumer_member m = st->now;
    ASSERT(m.m.instance_id.len >= 0); /* only under that can it come back */

    for (int32_t t = 0; t < assigned_topics(m.assigned); t++)
        assigned_add_topic(&b, &m.assigned->topics[t].id, m.assigned->topics[t].partitions,
                           m.assigned->topics[t].n, NULL, 0);
    m.assigned = assigned_finish(&b, false);
    st->s->out_of_memory |= b.failed;

    m.revoking = NULL;
    m.m.epoch = EPOCH_LEAVE_STATIC;
    record_consumer_current(st->s, st->c->m.id, &m);
}

static void find_leaving_member(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    if (!group_existing(st->s, q->group_id)) {
        consumer_fail(st, KERR_GROUP_ID_NOT_FOUND, "Group %.*s not found.", KSTR_ARG(q->group_id));
        return;
    }
    consumer_step_open(st, q->group_id, false);
    if (st->error) return;

    if (q->instance_id.len < 0)
        consumer_step_dynamic(st, q->member_id, EPOCH_JOIN, false, true);
    else
        consumer_step_static(st, q->member_id, q->instance_id, EPOCH_JOIN, false, true);
}

static void handle_leave(struct consumer_step *st, const struct consumer_group_heartbeat_request *q) {
    find_leaving_member(st, q);
    if (st->error) {
        answer_error(st);
        return;
    }

    bool for_a_while = q->instance_id.len >= 0 && q->member_epoch == EPOCH_LEAVE_STATIC;
    struct consumer_member *m = consumer_member(st->c, st->now.m.id);
    struct consumer_group_heartbeat_response *r = new_response(st);
    LOG_INFO("group", "%.*s: member %.*s left%s", KSTR_ARG(st->c->m.id), KSTR_ARG(m->m.id),
             for_a_while ? " for a while (static)" : "");
    story_left(st->s, st->c->m.id, STORY_MEMBER(&m->m), for_a_while ? EXIT_PAUSED : EXIT_LEFT,
               m->rebalance_timeout_ms, KSTR_NULL);

    if (r) {
        r->member_id = step_copy(st->s, st->e, m->m.id);
        r->member_epoch = q->member_epoch;
    }
    if (for_a_while)
        leave_temporarily(st);
    else
        consumer_fence(st->s, st->c, &m, 1);
    step_answer(st->s, r);
}

/* ---- events ---- */

void consumer_heartbeat_step(struct group_shard *s, const struct group_event *e) {
    const struct consumer_group_heartbeat_request *q = e->request;
    struct consumer_step st = {.s = s, .e = e};

    check_request(&st, q);
    if (st.error)
        answer_error(&st);
    else if (q->member_epoch == EPOCH_LEAVE || q->member_epoch == EPOCH_LEAVE_STATIC)
        handle_leave(&st, q);
    else
        handle_heartbeat(&st, q);
    consumer_step_end(&st);
}

void consumer_due(struct group_shard *s, struct modern *m, struct kstr member, enum member_timer which,
                  int32_t epoch) {
    static const char *const reasons[] = {
        [MEMBER_SESSION] = "its session expired",
        [MEMBER_REBALANCE] = "it has not given up its partitions within its rebalance timeout",
        [MEMBER_JOIN] = "it has not rejoined (classic protocol) within its rebalance timeout",
        [MEMBER_SYNC] = "it sent no SyncGroup within its rebalance timeout",
    };
    static const enum story_exit exits[] = {[MEMBER_SESSION] = EXIT_SESSION,
                                            [MEMBER_REBALANCE] = EXIT_NOT_REVOKED,
                                            [MEMBER_JOIN] = EXIT_NOT_JOINED,
                                            [MEMBER_SYNC] = EXIT_NOT_SYNCED};

    struct consumer_member *gone = consumer_member(consumer_of(m), member);
    if (!gone) return;
    if (which == MEMBER_REBALANCE && gone->m.epoch != epoch) return; /* it has moved on since */

    LOG_INFO("group", "%.*s: member %.*s is fenced at epoch %d: %s", KSTR_ARG(m->id), KSTR_ARG(member),
             gone->m.epoch, reasons[which]);
    int32_t session_ms = gone->classic ? gone->classic_session_ms : consumer_session_ms(s, m->id);
    story_left(s, m->id, STORY_MEMBER(&gone->m), exits[which],
               which == MEMBER_SESSION ? session_ms : gone->rebalance_timeout_ms, KSTR_NULL);
    consumer_fence(s, consumer_of(m), &gone, 1);
}
