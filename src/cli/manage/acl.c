/* ottla acl: who may do what. Rules are written as "alice read topic orders", roles are several rules at
 * once. acl_words.c reads and writes these words, acl_why.c explains decisions. */
#include "cli/manage/acl.h"

#include <stdlib.h>

#include "api/create_acls.h"
#include "api/delete_acls.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/access/shared_grants.h"
#include "kafka/wire/acl_host.h"
#include "cli/names.h"

/* ---- unknown names ---- */

/* NULL: the rule is not about one user. */
static const char *user_of(const struct acl_rule *rule) {
    static const char type[] = "User:";
    if (!rule->principal || strncmp(rule->principal, type, strlen(type)) != 0) return NULL;
    return strcmp(rule->principal, "User:*") ? rule->principal + strlen(type) : NULL;
}

/* NULL: the rule is not about one resource of that type. */
static const char *resource_of(const struct acl_rule *rule, int type) {
    bool is_one = rule->type == type && rule->pattern != ACL_PREFIXED && strcmp(rule->resource, "*") != 0;
    return is_one ? rule->resource : NULL;
}

static void note_unknown_resource(struct admin *a, const struct acl_rule *rule) {
    cli_name_note(a, NAME_TOPIC, resource_of(rule, ACL_TOPIC));
    cli_name_note(a, NAME_GROUP, resource_of(rule, ACL_GROUP));
    cli_note(cli_name_doubt_new(a, NAME_TRANSACTIONAL_ID, resource_of(rule, ACL_TRANSACTIONAL_ID)));
}

void acl_note_unknown(struct admin *a, const struct acl_rule *rule) {
    cli_name_note(a, NAME_USER, user_of(rule));
    note_unknown_resource(a, rule);
}

static const char *offer_nearest(struct admin *a, const struct acl_rule *rule) {
    const char *offer = cli_name_offer(a, NAME_USER, user_of(rule), NULL);
    if (!offer) offer = cli_name_offer(a, NAME_TOPIC, resource_of(rule, ACL_TOPIC), NULL);
    if (!offer)
        offer = cli_name_offer(a, NAME_TRANSACTIONAL_ID, resource_of(rule, ACL_TRANSACTIONAL_ID), NULL);
    return offer ? offer : cli_name_offer(a, NAME_GROUP, resource_of(rule, ACL_GROUP), "");
}

/* ---- showing ---- */

static int by_user(const void *x, const void *y) {
    const struct acl_rule *a = x, *b = y;
    int n = strcmp(a->principal, b->principal);
    if (!n) n = a->type - b->type;
    if (!n) n = strcmp(a->resource, b->resource);
    if (!n) n = a->pattern - b->pattern;
    if (!n) n = a->operation - b->operation;
    if (!n) n = strcmp(a->host, b->host);
    return n ? n : a->permission - b->permission;
}

static void show(const struct cli *c, struct acl_rule *v, int32_t n) {
    static const char *const headings[] = {"user", "may", "operation", "resource", "name", "from"};
    if (n) qsort(v, (size_t)n, sizeof *v, by_user);

    struct listing l;
    listing_init(&l, headings, 6);
    for (int32_t i = 0; i < n; i++) {
        bool is_user = !strncmp(v[i].principal, "User:", 5), allows = v[i].permission == ACL_ALLOW;
        listing_begin_row(&l);
        json_text(&l.json, "principal", v[i].principal);
        table_add(&l.table, "%s", v[i].principal + (is_user ? 5 : 0));
        json_text(&l.json, "permission", acl_permission_name(v[i].permission));
        table_add(&l.table, "%s", allows ? "yes" : "no");
        listing_text(&l, "operation", acl_operation_name(v[i].operation));
        listing_text(&l, "type", acl_resource_name(v[i].type));
        json_text(&l.json, "pattern", acl_pattern_name(v[i].pattern));
        json_text(&l.json, "name", v[i].resource);
        table_add(&l.table, "%s%s", v[i].resource, v[i].pattern == ACL_PREFIXED ? "*" : "");
        listing_text(&l, "host", v[i].host);
    }
    listing_print(&l, c->json);
}

static void warn_if_for_nobody(const struct acl_rule *rule) {
    char text[ACL_TEXT];
    if (acl_host_read(kstr_of(rule->host), NULL) != ACL_HOST_INVALID) return;

    fprint_escaped(stderr,
                   "warning: this rule has no effect, because its host matches nobody (" ACL_HOST_EXPECTED
                   "): %s%s\n",
                   rule->permission == ACL_DENY ? "--deny " : "", acl_text(rule, text));
}

static void warn_of_idle_rules(struct admin *a, const struct acl_rule *v, int32_t n) {
    int32_t networks = 0;
    for (int32_t i = 0; i < n; i++) {
        networks += acl_host_read(kstr_of(v[i].host), NULL) == ACL_HOST_NETWORK;
        warn_if_for_nobody(&v[i]);
    }
    if (!networks) return;

    struct enforcement e = enforcement_ask(a);
    if (e.without_networks >= 0)
        fprint_escaped(stderr, "warning: %s, and ignores the rules whose host is a network\n",
                       enforcement_name_broker(a, &e, e.without_networks));

    for (int32_t i = 0; e.without_networks < 0 && i < n; i++) {
        int32_t broker = enforcement_find_ignoring(&e, kstr_of(v[i].host));
        if (broker >= 0)
            fprint_escaped(stderr, "warning: %s, and ignores the host %s in this spelling\n",
                           enforcement_name_broker(a, &e, broker), v[i].host);
    }
}

static int acl_list(struct cli *c) {
    struct admin a;
    struct acl_rule *v, filter = ACL_EVERY_RULE;
    const char *topic = cli_get(c, "topic"), *group = cli_get(c, "group");
    int32_t n = 0;
    if (topic && group) return cli_wrong_usage("acl list: --topic and --group cannot be used together");
    int status = admin_begin(c, &a);
    if (c->args_n) filter.principal = acl_principal(&a, c->args[0]);
    if (topic || group) {
        filter.type = topic ? ACL_TOPIC : ACL_GROUP;
        filter.resource = topic ? topic : group;
        filter.pattern = ACL_MATCH; /* also the rules about its beginning, and about all */
    }
    if (!status) status = acl_ask(&a, &filter, &v, &n);
    if (!status) show(c, v, n);
    if (!status) warn_of_idle_rules(&a, v, n);
    if (!status && !n) acl_note_unknown(&a, &filter);
    admin_end(&a);
    return status;
}

/* ---- changing ---- */

static int create(struct admin *a, const struct acl_rules *rules) {
    /* Not every controller checks it. All the rules of a command have one host. */
    const char *problem = enforcement_check_host(a, kstr_of(rules->v[0].host));
    if (problem) return cli_fail("%s", problem);

    int status = admin_done(a, client_reach(a->client, false));
    if (status) return status;
    const char *doubt = cli_name_doubt(a, NAME_USER, user_of(rules->v));

    struct create_acls_request_acl_creation v[ACL_RULES_MAX];
    struct create_acls_request q = {.creations = v, .creations_n = rules->n};
    struct create_acls_response r = {0};
    for (int32_t i = 0; i < rules->n; i++) v[i] = acl_creation_of(&rules->v[i]);
    status = admin_ask(a, API_CREATE_ACLS, &q, &r);
    for (int32_t i = 0; i < r.results_n && !status; i++)
        if (r.results[i].error_code)
            status = admin_refused("acl", r.results[i].error_code, r.results[i].error_message);

    const char *exposure = status ? NULL : enforcement_check_rules(a, rules->v, rules->n);
    if (exposure) fprint_escaped(stderr, "warning: %s\n", exposure);
    if (status) return status;
    for (int32_t i = 0; i < rules->n; i++) {
        warn_if_for_nobody(&rules->v[i]);
        const char *warning = shared_grant_warning(a, &rules->v[i]);
        if (warning) fprintf(stderr, "warning: %s\n", warning);
    }

    /* The rules about one resource follow each other. */
    cli_note(doubt);
    for (int32_t i = 0; i < rules->n; i++)
        if (!i || rules->v[i].type != rules->v[i - 1].type) note_unknown_resource(a, &rules->v[i]);
    return 0;
}

/* removed: has room for all that match; sets *n. */
static int delete (struct admin *a, const struct acl_rules *rules, int32_t *n) {
    struct delete_acls_request_delete_acls_filter v[ACL_RULES_MAX];
    struct delete_acls_request q = {.filters = v, .filters_n = rules->n};
    struct delete_acls_response r = {0};
    for (int32_t i = 0; i < rules->n; i++) {
        const struct acl_rule *x = &rules->v[i];
        v[i] = (struct delete_acls_request_delete_acls_filter){.resource_type_filter = x->type,
                                                               .resource_name_filter = kstr_of(x->resource),
                                                               .pattern_type_filter = x->pattern,
                                                               .principal_filter = kstr_of(x->principal),
                                                               .host_filter = kstr_of(x->host),
                                                               .operation = x->operation,
                                                               .permission_type = x->permission};
    }
    int status = admin_ask(a, API_DELETE_ACLS, &q, &r);
    for (int32_t i = 0; i < r.filter_results_n && !status; i++) {
        if (r.filter_results[i].error_code)
            status = admin_refused("acl", r.filter_results[i].error_code, r.filter_results[i].error_message);
        *n += r.filter_results[i].matching_acls_n;
    }
    return status;
}

/* The command's words → rules, which are then created or deleted. */
static int change(struct cli *c, bool by_role, bool adds) {
    struct admin a;
    struct acl_rules rules = {0};
    int32_t removed = 0;
    int status = admin_begin(c, &a);
    if (!status && !adds && !by_role && c->args_n == 1)
        rules = (struct acl_rules){{{.type = ACL_ANY,
                                     .pattern = ACL_ANY,
                                     .operation = ACL_ANY,
                                     .permission = ACL_ANY,
                                     .principal = acl_principal(&a, c->args[0])}},
                                   1};
    else if (!status)
        status = by_role ? acl_role(c, &a, c->args[0], c->args[1], c->args[2], &rules)
                         : acl_words(c, &a, c->args[0], c->args + 1, c->args_n - 1, &rules);
    for (int32_t i = 0; i < rules.n && !by_role && cli_has(c, "deny"); i++) rules.v[i].permission = ACL_DENY;
    if (!status) status = adds ? create(&a, &rules) : delete (&a, &rules, &removed);

    /* Another tool may have stored an IPv6 address as it was typed. */
    const char *typed = cli_get(c, "host");
    if (!status && !adds && !removed && typed && rules.v[0].host && strcmp(typed, rules.v[0].host) != 0) {
        for (int32_t i = 0; i < rules.n; i++) rules.v[i].host = typed;
        status = delete (&a, &rules, &removed);
    }
    if (!status && !adds && !removed)
        status = cli_fail("%s: there is no such rule; see `ottla acl list`%s", c->path,
                          offer_nearest(&a, rules.v));
    if (!status && (adds || c->args_n > 1)) show(c, rules.v, rules.n);
    admin_end(&a);
    return status;
}

static int acl_add(struct cli *c) { return change(c, false, true); }
static int acl_remove(struct cli *c) { return change(c, false, false); }
static int acl_grant(struct cli *c) { return change(c, true, true); }
static int acl_revoke(struct cli *c) { return change(c, true, false); }

/* ---- tables ---- */

#define HOST                                                                                                 \
    { 0, "host", "ADDRESS", "only from this address, or network such as 10.0.0.0/8 (default: any)" }
static const struct cli_option list_options[] = {
    {0, "topic", "TOPIC", "only the rules for this topic", NULL, HINT_TOPIC},
    {0, "group", "GROUP", "only the rules for this group", NULL, HINT_GROUP},
    {0}};
static const struct cli_option rule_options[] = {
    {0, "deny", NULL, "a rule that denies; it overrides every rule that allows"}, HOST, {0}};
static const struct cli_option role_options[] = {
    {0, "group", "GROUP", "for the consumer role: the groups that it may use (default: all)", NULL,
     HINT_GROUP},
    {0, "transactional-id", "ID", "for the producer role: also allow transactions with this id"},
    HOST,
    {0}};
static const struct cli_option why_options[] = {
    {0, "host", "ADDRESS", "for a client with this address (default: only rules for any host count)"},
    {0, "node-config", "FILE",
     "a broker's server.properties, from which to read super.users (brokers do not report it)", NULL,
     HINT_FILE},
    {0}};
static const struct cli_example examples[] = {
    {"ottla acl grant alice producer orders", "alice may create the topic and write to it"},
    {"ottla acl grant bob consumer 'orders-*' --group billing", "bob may read these topics, in one group"},
    {"ottla acl grant carol admin 'orders-*'",
     "full access to topics, groups and transactions with this prefix"},
    {"ottla acl revoke alice producer orders", "remove the rules that the same grant has added"},
    {"ottla acl add alice read,describe-configs topic orders", "allow individual operations"},
    {"ottla acl why alice read topic orders", "show the deciding rule; status 1 if access is denied"},
    {"ottla acl list alice", "all rules for alice"},
    {"ottla acl remove alice", "remove all rules for alice"},
    {0},
};
static const char details[] =
    "A name that ends with * is a prefix; * alone matches every name. USER may have a type, as in\n"
    "User:alice; * is everybody. RESOURCE is topic, group, transactional-id, delegation-token or user with\n"
    "a NAME, or cluster.";
#define COMMAND(name, arguments, summary, run, options, n, m, ...)                                           \
    {                                                                                                        \
        name, arguments, summary, run, NULL, options, examples, details, CLI_CLIENT | CLI_JSON,              \
            .least = n, .most = m, __VA_ARGS__                                                               \
    }
static const struct cli_command commands[] = {
    COMMAND("list", "[USER]", "show rules", acl_list, list_options, 0, 1),
    COMMAND("why", "USER OPERATION RESOURCE [NAME]", "explain why a user is allowed or denied an operation",
            admin_run, why_options, 3, 4, .with_admin = acl_why),
    COMMAND("grant", "USER ROLE NAME", "grant a user the role producer, consumer or admin", acl_grant,
            role_options, 3, 3),
    COMMAND("revoke", "USER ROLE NAME", "undo a grant", acl_revoke, role_options, 3, 3),
    COMMAND("add", "USER OPERATION,... RESOURCE [NAME]", "add rules", acl_add, rule_options, 3, 4),
    COMMAND("remove", "USER [OPERATION,... RESOURCE [NAME]]", "remove rules, or all of a user's rules",
            acl_remove, rule_options, 1, 4),
    {0},
};
const struct cli_command cli_acl_command = {"acl", .summary = "show and change access rules (ACLs)",
                                            .commands = commands};
