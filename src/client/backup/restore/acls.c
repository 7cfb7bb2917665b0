#include "client/backup/restore/acls.h"

#include "api/create_acls.h"
#include "api/describe_links.h"
#include "api/list_groups.h"
#include "api/list_transactions.h"
#include "base/io/clock.h"
#include "client/admin/access/acls.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/groups/groups.h"
#include "client/admin/send.h"
#include "kafka/security/acl_copy.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/acl_host.h"
#include "kafka/wire/kerr.h"

enum { ACLS_PER_REQUEST = 1000 };

struct choice {
    struct backup *backup;
    struct plan *plan;
    struct metadata_response target;
    struct acl_copy copy; /* `own` has the target's rules */
    int skipped;
};

static bool is_for_topic(const struct acl_rule *rule, const char *topic) {
    if (rule->type != ACL_TOPIC) return false;
    if (rule->pattern == ACL_PREFIXED) return !strncmp(topic, rule->resource, strlen(rule->resource));
    return !strcmp(rule->resource, "*") || !strcmp(rule->resource, topic);
}

static bool has_rule_for_topic(const struct acl_rule *rules, int n, const char *topic) {
    for (int i = 0; i < n; i++)
        if (is_for_topic(&rules[i], topic)) return true;
    return false;
}

static void keep_rule(struct plan *plan, struct acl_rule rule) {
    rule.resource = point_keep(&plan->point, kstr_of(rule.resource));
    vec_push(&plan->acls, rule);
}

static void skip_rule(struct choice *choice, const struct acl_skipped *skipped) {
    char text[ACL_TEXT];
    backup_warn(choice->backup, "the ACL `%s%s` is %s: %s", acl_text(&skipped->rule, text),
                skipped->rule.permission == ACL_DENY ? " --deny" : "",
                skipped->is_narrowed ? "restored in part" : "not restored", acl_skipped_reason(skipped));
    choice->skipped++;
}

/* ---- the whole point ---- */

static void choose_all(struct choice *choice) {
    point_each (rule, &choice->plan->point.acls) {
        if (acl_host_is_malformed(kstr_of(rule->host)))
            skip_rule(choice, &(struct acl_skipped){*rule, ACL_SKIP_HOST});
        else
            keep_rule(choice->plan, *rule);
    }
}

/* Returns one that holds somebody's records, or null. The plan's are what an unfinished restore has left. */
static struct kstr add_own_topics(struct choice *choice) {
    struct kstr found = KSTR_NULL;

    for (int32_t i = 0; i < choice->target.topics_n; i++) {
        struct kstr name = choice->target.topics[i].name;
        if (plan_find_topic(choice->plan, admin_cstr(&choice->backup->main.admin, name))) continue;

        acl_scope_add_name(&choice->copy.topics, name, ACL_FACT_IN_USE);
        if (!choice->target.topics[i].is_internal && !own_name_find(ACL_TOPIC, name, NULL)) found = name;
    }
    return found;
}

static int add_own_clients(struct choice *choice) {
    struct admin *admin = &choice->backup->main.admin;
    struct list_groups_response_listed_group *groups;
    int32_t groups_n;
    if (group_ask_list(admin, &groups, &groups_n)) return BACKUP_FAILED;
    for (int32_t i = 0; i < groups_n; i++)
        acl_scope_add_name(&choice->copy.groups, groups[i].group_id, ACL_FACT_IN_USE);

    struct list_transactions_request request;
    list_transactions_request_init(&request);
    for (int32_t i = 0; i < choice->target.brokers_n; i++) {
        struct list_transactions_response r;
        bool is_listed = !admin_send_node(admin, choice->target.brokers[i].node_id, admin->timeout_ms,
                                          API_LIST_TRANSACTIONS, &request, &r) &&
                         !r.error_code;

        choice->copy.transactions.target_is_partial |= !is_listed;
        for (int32_t k = 0; is_listed && k < r.transaction_states_n; k++)
            acl_scope_add_name(&choice->copy.transactions, r.transaction_states[k].transactional_id,
                               ACL_FACT_IN_USE);
    }
    return 0;
}

static int choose_narrowed(struct choice *choice, struct kstr own_topic) {
    struct plan *plan = choice->plan;
    struct acl_copy *copy = &choice->copy;
    if (add_own_clients(choice)) return BACKUP_FAILED;

    point_each (rule, &plan->point.acls) vec_push(&copy->source, *rule);
    point_each (topic, &plan->topics)
        acl_scope_add_name(&copy->topics, kstr_of(topic->name), ACL_FACT_BROUGHT);
    point_each (group, &plan->point.groups) {
        bool reads_restored = false;
        point_each (commit, &group->commits) reads_restored |= plan_find_topic(plan, commit->topic) != NULL;
        if (reads_restored) acl_scope_add_name(&copy->groups, kstr_of(group->name), ACL_FACT_BROUGHT);
    }
    copy->topics.takes_prefixes = true;
    acl_copy_plan(copy);

    acl_rules_each (rule, &copy->rules) keep_rule(plan, *rule);
    vec_each (skipped, &copy->skipped)
        if (skipped->why != ACL_SKIP_CLAIM) skip_rule(choice, skipped);
    if (choice->skipped)
        backup_warn(choice->backup,
                    "this cluster has topics of its own, such as '%.*s', so the ACLs apply only to what is "
                    "restored; --all-acls restores them as they are",
                    own_topic.len, own_topic.s);
    return 0;
}

/* ---- a part of it ---- */

static bool target_has_the_like(const struct choice *choice, const struct acl_rule *rule) {
    acl_rules_each (own, &choice->copy.own) {
        struct acl_rule alike = *own;
        alike.resource = rule->resource;
        alike.pattern = rule->pattern;
        if (is_for_topic(own, rule->resource) && !acl_rule_compare(&alike, rule)) return true;
    }
    return false;
}

/* Gives the rule to each restored topic that it was for, unless the target has the like. Returns how many
 * topics lack it. */
static int give_to_topics(struct choice *choice, const struct acl_rule *rule, bool only_counts) {
    int lacking = 0;
    point_each (topic, &choice->plan->topics) {
        struct acl_rule part = *rule;
        part.resource = topic->name;
        part.pattern = ACL_LITERAL;
        if (!is_for_topic(rule, topic->saved->name) || target_has_the_like(choice, &part)) continue;

        lacking++;
        if (!only_counts) keep_rule(choice->plan, part);
    }
    return lacking;
}

/* Somebody may have removed it on purpose since the point was created. */
static void name_deny(struct choice *choice, const struct acl_rule *deny) {
    char text[ACL_TEXT];
    backup_warn(choice->backup,
                "the ACL `%s --deny` comes back with its topic, though this cluster does not have it",
                acl_text(deny, text));
}

static void choose_denies(struct choice *choice) {
    const struct acl_rule *example = NULL;

    point_each (rule, &choice->plan->point.acls) {
        if (acl_is_claim(rule) || acl_host_is_malformed(kstr_of(rule->host))) continue;

        bool allows = rule->permission != ACL_DENY;
        if (give_to_topics(choice, rule, allows) && allows && !choice->skipped++) example = rule;
    }

    point_each (deny, &choice->plan->acls) name_deny(choice, deny);

    /* A claim keeps the target's wildcards away from the connectors' passwords. */
    point_each (rule, &choice->plan->point.acls)
        if (acl_is_claim(rule)) give_to_topics(choice, rule, false);

    char text[ACL_TEXT];
    if (example)
        backup_warn(choice->backup,
                    "%d ACL(s) that allowed something on these topics, such as `%s`, are not restored: that "
                    "takes a restore of the whole point",
                    choice->skipped, acl_text(example, text));
}

/* ---- the target ---- */

/* A point does not say whether its cluster had the same setting. */
static void warn_of_open_topics(struct choice *choice) {
    const struct plan *plan = choice->plan;
    const struct describe_links_request request = {.name = KSTR(""), .own_only = true};
    struct describe_links_response r;
    if (admin_send(&choice->backup->main.admin, API_DESCRIBE_LINKS, &request, &r) || r.allows_everyone <= 0)
        return;

    point_each (topic, &plan->topics) {
        if (has_rule_for_topic(plan->acls.at, plan->acls.n, topic->name) ||
            has_rule_for_topic(choice->copy.own.at, choice->copy.own.n, topic->name))
            continue;

        backup_warn(choice->backup,
                    "this cluster sets " ACL_ALLOW_IF_NO_RULE
                    ", so everybody may use the restored topics that "
                    "have no ACL, such as '%s'",
                    topic->name);
        return;
    }
}

/* The cluster would refuse such a rule only after all records have been restored. */
static int check_networks(const struct choice *choice) {
    bool has_checked_cidr = false;
    point_each (rule, &choice->plan->acls) {
        if (acl_host_read(kstr_of(rule->host), NULL) != ACL_HOST_NETWORK) continue;

        bool is_cidr = acl_host_is_cidr(kstr_of(rule->host));
        if (is_cidr && has_checked_cidr) continue;
        has_checked_cidr |= is_cidr;

        const char *problem = enforcement_check_host(&choice->backup->main.admin, kstr_of(rule->host));
        if (!problem) continue;
        return backup_fail(choice->backup, "cannot restore the ACLs: %s; `--without acls` leaves them out",
                           problem);
    }
    return 0;
}

static int refuse_without_authorizer(const struct choice *choice, bool is_full) {
    if (is_full)
        return backup_fail(choice->backup,
                           "the backup has ACLs, but this cluster has no authorizer, so anybody could read "
                           "the topics: set authorizer.class.name, or add `--without acls`");

    backup_warn(choice->backup,
                "the backup has ACLs, but this cluster has no authorizer, so anybody may read the topics");
    return 0;
}

static int choose(struct choice *choice) {
    const struct restore_options *options = choice->plan->options;
    struct admin *admin = &choice->backup->main.admin;
    bool is_full = restore_is_full(options);

    struct acl_rule *own;
    int32_t own_n;
    int16_t code = acl_try(admin, &ACL_EVERY_RULE, &own, &own_n);
    if (code == KERR_SECURITY_DISABLED) return refuse_without_authorizer(choice, is_full);
    if (code) return admin_reject(admin, "ACLs", code, KSTR_NULL);
    for (int32_t i = 0; i < own_n; i++) vec_push(&choice->copy.own, own[i]);

    if (admin_metadata(admin, NULL, 0, &choice->target)) return BACKUP_FAILED;
    struct kstr own_topic = add_own_topics(choice);

    bool takes_all = options->all_acls || (is_full && own_topic.len < 0);
    if (takes_all)
        choose_all(choice);
    else if (!is_full)
        choose_denies(choice);
    else if (choose_narrowed(choice, own_topic))
        return BACKUP_FAILED;

    warn_of_open_topics(choice);
    return check_networks(choice);
}

int restore_acls_choose(struct backup *backup, struct plan *plan, struct backup_restored *restored) {
    if (plan->options->selection.without & BACKUP_ACLS || !plan->point.acls.n) return 0;

    struct choice choice = {.backup = backup, .plan = plan};
    acl_copy_init(&choice.copy, clock_entropy());
    int status = choose(&choice);
    acl_copy_free(&choice.copy);

    restored->acls = plan->acls.n;
    restored->skipped_acls = choice.skipped;
    return status;
}

/* ---- creating them ---- */

static int send_acls(struct admin *admin, struct create_acls_request *request) {
    struct create_acls_response response;
    if (admin_ask(admin, API_CREATE_ACLS, request, &response)) return BACKUP_FAILED;
    if (response.results_n != request->creations_n)
        return admin_fail(admin, "the cluster did not accept all ACLs");

    for (int i = 0; i < response.results_n; i++)
        if (response.results[i].error_code)
            return admin_reject(admin, "cannot restore the ACLs", response.results[i].error_code,
                                response.results[i].error_message);
    request->creations_n = 0;
    return 0;
}

int restore_acls_create(struct backup *backup, const struct plan *plan, bool on_cluster) {
    struct admin *admin = &backup->main.admin;
    struct create_acls_request request = {0};
    BACKUP_ALLOC(&backup->main, request.creations, ACLS_PER_REQUEST);

    /* No ALLOW rule is created before all DENY rules have been accepted. Those on the cluster resource are
     * sent together, because the first of them may lock this user out. */
    for (int permission = ACL_DENY; permission <= ACL_ALLOW; permission++) {
        point_each (rule, &plan->acls) {
            if ((rule->type == ACL_CLUSTER) != on_cluster || rule->permission != permission) continue;
            request.creations[request.creations_n++] = acl_creation_of(rule);
            if (request.creations_n == ACLS_PER_REQUEST && send_acls(admin, &request)) return BACKUP_FAILED;
        }

        bool waits = on_cluster && permission == ACL_DENY;
        if (request.creations_n && !waits && send_acls(admin, &request)) return BACKUP_FAILED;
    }
    return 0;
}
