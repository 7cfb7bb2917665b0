/* Gathers what a plan for the link's ACLs needs, and sends its result to the controller.
 *
 * Without the source, the ACLs that the link has here stand in for the source's. A plan never allows more
 * than its source does, so such a plan can only narrow them. That happens when this cluster gets a topic or
 * group of its own, and to the wildcards that earlier releases have copied. */
#include "node/server/links/acls.h"

#include "api/describe_acls.h"
#include "api/list_transactions.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/match.h"
#include "base/re2.h"
#include "client/admin/access/acls.h"
#include "kafka/config/config.h"
#include "kafka/security/authorizer.h"
#include "node/server/links/groups.h"
#include "node/server/node.h"

enum { SOURCE_MS = 5000, COORDINATORS_MS = 10000 };

struct plan {
    struct work *work;
    struct acl_copy copy;
    struct re2_pattern *topic_pattern, *group_pattern;
    bool is_last;               /* no later one can make up for metadata that is out of date */
    bool has_source;            /* its ACLs have been read */
    bool source_has_authorizer; /* if it has answered */
};

bool acls_allow_everyone(const struct node *n) {
    return authorizer_allows_everyone(config_raw(n->config, ACL_ALLOW_IF_NO_RULE));
}

static bool has_ended_topic(const struct work *w) {
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (t->mirror.state == MIRROR_ENDED) return true;
    return false;
}

/* ends: the plan is for the time after the whole link. */
static void plan_begin(struct plan *plan, struct work *w, bool ends) {
    *plan = (struct plan){.work = w, .source_has_authorizer = true};
    struct acl_copy *copy = &plan->copy;
    acl_copy_init(copy, w->task->node->seed);

    /* Applications need new names once the operator has begun to move them here. */
    copy->topics.takes_prefixes = ends;
    copy->groups.takes_prefixes = copy->transactions.takes_prefixes = ends || has_ended_topic(w);

    pmap_each (const struct acl, acl, &w->image->acls) {
        struct acl_rules *rules = link_has_marked(&w->link.id, &acl->id) ? &copy->held : &copy->own;
        vec_push(rules, image_acl_rule(acl));
    }

    if (acls_allow_everyone(w->task->node))
        copy->placeholder = arena_printf(&copy->arena, ACL_PLACEHOLDER_TYPE "%s", w->name);
}

static void plan_end(struct plan *plan) {
    acl_copy_free(&plan->copy);
    re2_free(plan->topic_pattern);
    re2_free(plan->group_pattern);
}

static bool has_rules_for(const struct acl_rules *rules, enum acl_resource type, bool only_wide) {
    acl_rules_each (rule, rules)
        if (rule->type == (int8_t)type && (!only_wide || acl_rule_is_wide(rule))) return true;
    return false;
}

/* ---- the source ---- */

/* The texts are in `scratch`. A NUL would cut one short, and make the rule another one. */
static void add_source_rule(struct plan *plan, struct acl_rule rule, struct kstr resource,
                            struct kstr principal, struct kstr host) {
    struct arena *scratch = &plan->work->scratch;
    if (kstr_has_nul(resource) || kstr_has_nul(principal) || kstr_has_nul(host)) rule.pattern = ACL_UNKNOWN;

    rule.resource = work_text(scratch, resource);
    rule.principal = work_text(scratch, principal);
    rule.host = work_text(scratch, host);
    vec_push(&plan->copy.source, rule);
}

/* Only ottla reports it. Silence must not count as "unknown": that would close topics which were open, just
 * when the source is lost. */
static bool read_source_default(struct plan *plan) {
    struct work *w = plan->work;
    const struct describe_links_request q = {.name = KSTR(""), .own_only = true};
    struct broker_call call = {.key = API_DESCRIBE_LINKS, .request = &q, .arena = &w->scratch};
    int err = link_brokers_ask_any(w->source, &call, w->deadline_ms);
    if (err && err != OE_UNSUPPORTED)
        return work_fail(w, KERR_BROKER_NOT_AVAILABLE, "The source cannot be reached: %s.", call.why);

    const struct describe_links_response *r = call.response;
    if (r && r->allows_everyone >= 0)
        plan->copy.source_default = r->allows_everyone ? ACL_DEFAULT_OPEN : ACL_DEFAULT_CLOSED;
    return true;
}

/* Only a rule for many ids needs them. Before Kafka 3.0 they cannot be listed. */
static void read_source_transactions(struct plan *plan) {
    struct work *w = plan->work;
    struct acl_scope *scope = &plan->copy.transactions;
    if (!has_rules_for(&plan->copy.source, ACL_TRANSACTIONAL_ID, true)) return;

    struct list_transactions_request q;
    list_transactions_request_init(&q);
    const struct broker_call *calls = work_ask_all(w, API_LIST_TRANSACTIONS, &q, SOURCE_MS);

    for (int32_t i = 0; i < w->metadata->brokers_n; i++) {
        const struct list_transactions_response *r = calls[i].response;
        scope->source_is_partial |= !r || r->error_code;
        for (int32_t k = 0; r && k < r->transaction_states_n; k++)
            acl_scope_add_name(scope, r->transaction_states[k].transactional_id, ACL_FACT_BROUGHT);
    }

    /* Ids whose partition has no leader are in nobody's list. */
    const source_topic *state = work_source_topic(w, KSTR("__transaction_state"));
    for (int32_t i = 0; state && i < state->partitions_n; i++)
        scope->source_is_partial |= state->partitions[i].leader_id < 0;
}

static void add_source_groups(struct plan *plan) {
    const struct source_groups *groups = plan->work->groups;
    plan->copy.groups.source_is_partial = !groups || !groups->complete_ms;
    if (!groups) return;

    hashmap_each (const struct source_group, g, &groups->by_id)
        acl_scope_add_name(&plan->copy.groups, (struct kstr){g->id, g->id_len},
                           g->commits.n ? ACL_FACT_BROUGHT : ACL_FACT_NAMED);
}

/* False: the source has not reported its ACLs. */
static bool read_source_rules(struct plan *plan) {
    struct work *w = plan->work;
    const struct describe_acls_request all = {.resource_type_filter = ACL_ANY,
                                              .resource_name_filter = KSTR_NULL,
                                              .pattern_type_filter = ACL_ANY,
                                              .principal_filter = KSTR_NULL,
                                              .host_filter = KSTR_NULL,
                                              .operation = ACL_ANY,
                                              .permission_type = ACL_ANY};
    const struct describe_acls_response *r = work_ask_source(w, API_DESCRIBE_ACLS, &all);
    if (!r) return false;

    plan->source_has_authorizer = r->error_code != KERR_SECURITY_DISABLED;
    if (!plan->source_has_authorizer) return true;
    if (r->error_code)
        return work_fail(
            w, r->error_code,
            "The source does not return its ACLs: %s. The link's user needs Describe on its cluster. "
            "New mirrors wait for that.",
            kerr_name(r->error_code));
    if (!read_source_default(plan)) return false;

    for (int32_t i = 0; i < r->resources_n; i++) {
        const struct describe_acls_response_describe_acls_resource *resource = &r->resources[i];
        for (int32_t k = 0; k < resource->acls_n; k++) {
            const struct describe_acls_response_acl_description *acl = &resource->acls[k];
            struct acl_rule rule = {.type = resource->resource_type,
                                    .pattern = resource->pattern_type,
                                    .operation = acl->operation,
                                    .permission = acl->permission_type};
            add_source_rule(plan, rule, resource->resource_name, acl->principal, acl->host);
        }
    }
    return true;
}

/* The same, with the names that the source's clients use. */
static bool read_source(struct plan *plan) {
    if (!read_source_rules(plan)) return false;
    if (!plan->source_has_authorizer) return true;

    add_source_groups(plan);
    read_source_transactions(plan);
    plan->has_source = true;
    return true;
}

bool acls_read_source(struct work *w, struct acl_rules *rules, enum acl_default *source_default) {
    struct plan plan = {.work = w};
    bool is_read = read_source_rules(&plan);

    *rules = plan.copy.source;
    *source_default = plan.copy.source_default;
    acl_rules_sort(rules);
    return is_read;
}

static void do_without_source(struct acl_copy *copy) {
    acl_rules_each (rule, &copy->held) vec_push(&copy->source, *rule);
    copy->source_default = ACL_DEFAULT_OPEN; /* what has no placeholder so far needs none */
    copy->topics.source_is_partial = true;
    copy->groups.source_is_partial = true;
    copy->transactions.source_is_partial = true;
}

/* ---- this cluster ---- */

static void add_topics(struct plan *plan) {
    const struct work *w = plan->work;

    pmap_each (const struct topic, topic, &w->image->topics_by_name) {
        struct kstr name = {topic->name, topic->name_len};
        const struct linked_topic *t = work_topic(w, name);
        unsigned facts = ACL_FACT_IN_USE;
        if (t) facts |= t->mirror.state == MIRROR_ENDED ? ACL_FACT_SETTLED : ACL_FACT_BROUGHT;
        acl_scope_add_name(&plan->copy.topics, name, facts);
    }
}

/* Those that the link is to copy, and that this cluster lacks. */
static void add_future_topics(struct plan *plan, unsigned facts) {
    const struct work *w = plan->work;

    hashmap_each (const source_topic, source, &w->source_topics)
        if (topics_chooses(w, source) &&
            !image_topic_by_name(w->image, source->name.s, (size_t)source->name.len))
            acl_scope_add_name(&plan->copy.topics, source->name, facts);
}

/* False: a coordinator has not answered, which may pass. An older broker never will. */
static bool add_clients(struct plan *plan) {
    struct work *w = plan->work;
    struct acl_copy *copy = &plan->copy;
    bool is_needed = copy->placeholder || has_rules_for(&copy->source, ACL_GROUP, false) ||
                     has_rules_for(&copy->source, ACL_TRANSACTIONAL_ID, false);
    if (!is_needed || names_gather(w, copy)) return true;

    copy->groups.target_is_partial = copy->transactions.target_is_partial = true;
    return work_older_broker(w) >= 0;
}

/* False: the rules may lack some that allow. They are still safe to send. */
static bool plan_decide(struct plan *plan) {
    struct work *w = plan->work;
    struct acl_copy *copy = &plan->copy;
    if (!plan->has_source) do_without_source(copy);

    /* The link was created with these expressions, so they compile. */
    const char *error;
    if (*w->link.topics) plan->topic_pattern = re2_compile(w->link.topics, strlen(w->link.topics), &error);
    if (*w->link.groups) plan->group_pattern = re2_compile(w->link.groups, strlen(w->link.groups), &error);
    copy->topics.pattern = plan->topic_pattern;
    copy->groups.pattern = plan->group_pattern;
    acl_scope_add_expression(&copy->groups, w->link.groups);

    add_topics(plan);
    bool is_complete = add_clients(plan);
    acl_copy_plan(copy);
    return is_complete;
}

/* ---- the result ---- */

void acls_put(struct work *w, struct alter_mirrors_request *q, const struct acl_rules *rules) {
    q->acls = work_array(&w->scratch, rules->n, sizeof *q->acls);
    acl_rules_each (rule, rules)
        q->acls[q->acls_n++] = (struct alter_mirrors_request_acl){.resource_type = rule->type,
                                                                  .resource_name = kstr_of(rule->resource),
                                                                  .pattern_type = rule->pattern,
                                                                  .principal = kstr_of(rule->principal),
                                                                  .host = kstr_of(rule->host),
                                                                  .operation = rule->operation,
                                                                  .permission_type = rule->permission};
}

static bool send_rules(struct plan *plan, bool has_ended) {
    struct work *w = plan->work;
    const struct acl_rules *rules = &plan->copy.rules;
    if (!plan->is_last && !acl_copy_changes_target(&plan->copy)) return true;

    /* The controller deletes the link's ACLs that are not listed. A silent source has revoked none. */
    acl_rules_each (rule, &plan->copy.held)
        ASSERT(plan->has_source || acl_rules_have(&plan->copy.source, rule));

    struct alter_mirrors_request *q = change_begin(w, MIRRORS_SET_ACLS, -1);
    q->replace = has_ended;
    acls_put(w, q, rules);
    return change_send(w, q);
}

static struct acl_report make_report(const struct plan *plan) {
    struct work *w = plan->work;
    struct acl_report report = {.is_known = !plan->source_has_authorizer};
    if (plan->has_source) {
        report = acl_report_make(&plan->copy, &w->scratch);
        acl_report_warn_of_leftovers(&report, w, &plan->copy);
    }

    if (!plan->source_has_authorizer)
        acl_report_warn(&report, &w->scratch,
                        "The source has no authorizer, and so no ACLs to copy. Everybody may use its topics, "
                        "but here their users need ACLs.");
    if (work_older_broker(w) >= 0)
        acl_report_warn(&report, &w->scratch,
                        "Broker %d runs an older ottla. Until it is upgraded, ACLs for new groups and "
                        "transactional ids may not be copied, and it copies wildcards if it drives the link.",
                        work_older_broker(w));
    return report;
}

bool acls_sync(struct work *w, bool is_last, struct acl_report *report) {
    struct plan plan;
    plan_begin(&plan, w, false);
    plan.is_last = is_last;
    bool is_read = read_source(&plan);
    add_future_topics(&plan, ACL_FACT_COMING);

    bool is_complete = plan_decide(&plan), is_sent = send_rules(&plan, false);
    *report = make_report(&plan);
    plan_end(&plan);
    return is_read && is_sent && (is_complete || names_fail(w));
}

bool acls_precede_mirrors(struct work *w) {
    struct plan plan;
    plan_begin(&plan, w, false);

    bool is_sent = read_source(&plan);
    if (is_sent) {
        add_future_topics(&plan, ACL_FACT_COMING);
        plan_decide(&plan);
        is_sent = send_rules(&plan, false);
    }
    plan_end(&plan);
    return is_sent;
}

bool acls_narrow(struct work *w) {
    struct plan plan;
    plan_begin(&plan, w, false);
    w->silent.n = 0; /* no progress is gathered that would show when they are back */

    bool is_sent = true;
    if (plan.copy.held.n) {
        plan_decide(&plan);
        is_sent = send_rules(&plan, false);
    }
    plan_end(&plan);
    return is_sent;
}

bool acls_preview(struct work *w, bool ends, struct acl_report *report) {
    struct plan plan;
    plan_begin(&plan, w, ends);
    add_future_topics(&plan, ACL_FACT_BROUGHT);

    bool is_complete = read_source(&plan) && (plan_decide(&plan) || names_fail(w));
    *report = make_report(&plan);
    plan_end(&plan);
    return is_complete;
}

/* What is here and what was skipped are all that the source has. With less, a Deny could be missing. */
static bool lists_all(const struct acl_report *report) {
    return report->is_known && report->skipped_n == report->skipped_count;
}

/* Returns as plan_decide. */
static bool plan_last(struct plan *plan, struct work *w, const struct acl_report *report) {
    bool has_all = lists_all(report);
    plan_begin(plan, w, has_all);
    plan->copy.groups.takes_prefixes = plan->copy.transactions.takes_prefixes = has_all;
    w->silent.n = 0;

    for (const skipped_acl *acl = report->skipped; has_all && acl < report->skipped + report->skipped_n;
         acl++) {
        struct acl_rule rule = {.type = acl->resource_type,
                                .pattern = acl->pattern_type,
                                .operation = acl->operation,
                                .permission = acl->permission_type};
        add_source_rule(plan, rule, acl->resource_name, acl->principal, acl->host);
    }
    return plan_decide(plan);
}

bool acls_finish(struct work *w, struct acl_report *report) {
    struct plan plan;
    int64_t until_ms = clock_mono_ms() + work_timeout(w, 2 * COORDINATORS_MS) / 2;
    while (!plan_last(&plan, w, report) && clock_mono_ms() < until_ms && work_retry(w)) {
        plan_end(&plan);
        if (!work_refresh(w)) return false;
    }

    bool is_sent = send_rules(&plan, true);
    if (plan.copy.groups.target_is_partial)
        acl_report_warn(report, &w->scratch,
                        "Not every broker has listed its groups and transactional ids, so the source's "
                        "prefixes of these are not copied. Add those that applications need.");

    if (is_sent && lists_all(report)) {
        struct acl_report now = acl_report_make(&plan.copy, &w->scratch);
        report->skipped = now.skipped;
        report->skipped_n = now.skipped_n;
        report->skipped_count = now.skipped_count;
    }
    plan_end(&plan);
    return is_sent;
}
