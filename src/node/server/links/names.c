/* Finds out which groups and transactional ids this cluster has, so that copied ACLs stay away from them.
 * Brokers ask each other by MirrorCommits with wantsNames. Kafka's own lists would not do: they silently lack
 * what the asking broker may not describe.
 *
 * The answering broker lists its transactional ids, then its groups, and then asks what each group reads. */
#include "api/list_groups.h"
#include "api/list_transactions.h"
#include "api/mirror_commits.h"
#include "node/coordinator/group/offsets/copied_commits.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/runtime/coord.h"
#include "node/coordinator/txn/shard.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/links/acls.h"
#include "node/server/node.h"

enum { TIMEOUT_MS = 2500 };

/* ---- the answering broker; any coordinator thread ---- */

struct census {
    struct coord *groups, *transactions;
    struct uuid link_id;
    struct arena *arena;
    void (*done)(void *arg, const struct mirror_commits_response *out);
    void *arg;

    struct list_groups_request list_groups;
    struct list_transactions_request list_transactions;
    struct txn_list transaction_list;
    struct coord_op list_of_transactions, list_of_groups, *ops;
    int32_t left;
    struct mirror_commits_response out;
};

static void finish(struct census *census, int16_t error) {
    if (error) census->out.error_code = error;
    census->done(census->arg, &census->out);
}

static void on_use_known(struct coord_op *op) {
    struct census *census = op->owner;
    const struct group_link_use *use = op->response;
    struct mirror_commits_response_used_group *group = &census->out.used_groups[op - census->ops];

    if (!use || use->error) {
        census->out.error_code = use ? use->error : KERR_UNKNOWN_SERVER_ERROR;
    } else {
        group->reads_mirrors = use->reads_mirrors;
        group->reads_others = use->reads_others;
    }
    if (--census->left == 0) finish(census, KERR_NONE);
}

static void on_groups_listed(struct coord_op *op) {
    struct census *census = op->owner;
    const struct list_groups_response *listed = op->response;
    if (!listed || listed->error_code) {
        finish(census, listed ? listed->error_code : KERR_UNKNOWN_SERVER_ERROR);
        return;
    }

    census->out.partitions_served = census->list_of_transactions.partitions_asked + op->partitions_asked;

    int32_t n = listed->groups_n;
    struct group_link_question *questions = arena_calloc(census->arena, (size_t)n + 1, sizeof *questions);
    census->ops = arena_calloc(census->arena, (size_t)n + 1, sizeof *census->ops);
    census->out.used_groups = arena_calloc(census->arena, (size_t)n + 1, sizeof *census->out.used_groups);
    if (!n || !questions || !census->ops || !census->out.used_groups) {
        finish(census, n ? KERR_UNKNOWN_SERVER_ERROR : KERR_NONE);
        return;
    }

    for (int32_t i = 0; i < n; i++) {
        questions[i] = (struct group_link_question){listed->groups[i].group_id, census->link_id};
        census->out.used_groups[i].group_id = listed->groups[i].group_id;
        census->ops[i] = (struct coord_op){.api = GROUP_API_LINK_USE,
                                           .request = &questions[i],
                                           .arena = census->arena,
                                           .done = on_use_known,
                                           .owner = census};
    }
    census->left = census->out.used_groups_n = n;
    coord_submit(census->groups, census->ops, n);
}

static void on_transactions_listed(struct coord_op *op) {
    struct census *census = op->owner;
    const struct list_transactions_response *listed = op->response;
    int32_t n = listed ? listed->transaction_states_n : 0;
    struct kstr *ids = arena_calloc(census->arena, (size_t)n + 1, sizeof *ids);
    if (!listed || listed->error_code || !ids) {
        finish(census, listed && ids ? listed->error_code : KERR_UNKNOWN_SERVER_ERROR);
        return;
    }

    for (int32_t i = 0; i < n; i++) ids[i] = listed->transaction_states[i].transactional_id;
    census->out.transactional_ids = ids;
    census->out.transactional_ids_n = n;

    struct coord_op *next = &census->list_of_groups;
    *next = (struct coord_op){.api = GROUP_API_LIST,
                              .request = &census->list_groups,
                              .arena = census->arena,
                              .done = on_groups_listed,
                              .owner = census};
    coord_submit(census->groups, next, 1);
}

void names_report(struct node *n, const struct mirror_commits_request *in, struct arena *a,
                  void (*done)(void *arg, const struct mirror_commits_response *out), void *arg) {
    struct census *census = arena_calloc(a, 1, sizeof *census);
    if (!census) {
        done(arg, NULL);
        return;
    }

    *census = (struct census){.groups = coordinators_get(n->coordinators, COORDINATOR_GROUP),
                              .transactions = coordinators_get(n->coordinators, COORDINATOR_TXN),
                              .link_id = in->link_id,
                              .arena = a,
                              .done = done,
                              .arg = arg,
                              .transaction_list.request = &census->list_transactions};
    list_transactions_request_init(&census->list_transactions);

    census->list_of_transactions = (struct coord_op){.api = TXN_API_LIST,
                                                     .request = &census->transaction_list,
                                                     .arena = a,
                                                     .done = on_transactions_listed,
                                                     .owner = census};
    coord_submit(census->transactions, &census->list_of_transactions, 1);
}

/* ---- the asking broker; the task's thread ---- */

/* NULL: it does not exist yet. */
static const struct topic *topic_of(const struct work *w, enum coordinator_kind kind) {
    struct kstr name = coordinators_topic(w->task->node->coordinators, kind);
    return image_topic_by_name(w->image, name.s, (size_t)name.len);
}

static int32_t count_partitions(const struct work *w, enum coordinator_kind kind) {
    const struct topic *topic = topic_of(w, kind);
    return topic ? topic->partitions_n : 0;
}

/* Returns for how many partitions of the coordinators it speaks. */
static int32_t take_names(const struct mirror_commits_response *r, struct acl_copy *copy) {
    if (!r || r->error_code || r->partitions_served < 0) return 0;

    for (int32_t i = 0; i < r->used_groups_n; i++) {
        const struct mirror_commits_response_used_group *group = &r->used_groups[i];
        unsigned facts = ACL_FACT_IN_USE;
        if (group->reads_mirrors) facts |= ACL_FACT_READS_COPIES;
        if (group->reads_others) facts |= ACL_FACT_READS_OTHERS;
        acl_scope_add_name(&copy->groups, group->group_id, facts);
    }

    for (int32_t i = 0; i < r->transactional_ids_n; i++)
        acl_scope_add_name(&copy->transactions, r->transactional_ids[i], ACL_FACT_IN_USE);
    return r->partitions_served;
}

bool names_gather(struct work *w, struct acl_copy *copy) {
    const struct mirror_commits_request q = {
        .link = kstr_of(w->name), .link_id = w->link.id, .wants_names = true};
    int32_t self = w->task->node->id, brokers_n = image_brokers_n(w->image);
    struct arena remote, local;
    work_arena_init(&remote);
    work_arena_init(&local);

    struct broker_call *calls = work_array(&remote, brokers_n, sizeof *calls);
    for (int32_t i = 0; i < brokers_n; i++) {
        const struct broker *b = image_broker_at(w->image, i);
        calls[i] = (struct broker_call){.key = API_MIRROR_COMMITS, .request = &q, .arena = &remote};
        if (b->id != self && !b->fenced && !progress_is_silent(w, b->id))
            link_brokers_send(w->own, b->id, &calls[i], work_timeout(w, TIMEOUT_MS));
    }

    int32_t served = take_names(commits_ask_own_coordinator(w, &q, &local), copy);
    link_brokers_await(w->own, calls, brokers_n);
    for (int32_t i = 0; i < brokers_n; i++) served += take_names(calls[i].response, copy);

    arena_free(&local);
    arena_free(&remote);
    return served == count_partitions(w, COORDINATOR_GROUP) + count_partitions(w, COORDINATOR_TXN);
}

bool names_fail(struct work *w) {
    const struct topic *topics[] = {topic_of(w, COORDINATOR_GROUP), topic_of(w, COORDINATOR_TXN)};
    const char *cause = "a broker is loading them, or does not answer";

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        for (int32_t p = topics[i] ? topics[i]->partitions_n : 0; p--;)
            if (topic_leader(topics[i], p) == NO_LEADER)
                cause = arena_printf(&w->scratch, "partition %d of %s has no leader", p, topics[i]->name);

    return work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                     "Some ACLs wait until all groups and transactions here have a coordinator: %s.", cause);
}
