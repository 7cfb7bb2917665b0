/* kafka-acls: org.apache.kafka.tools.AclCommand. The tool prints resources and their entries in no fixed
 * order; here they are sorted by their texts. */
#include <stdio.h>
#include <stdlib.h>

#include "api/create_acls.h"
#include "api/delete_acls.h"
#include "api/describe_acls.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/tool.h"
#include "cli/terminal.h"
#include "cli/text.h"
#include "kafka/wire/acl.h"

enum { CALL_MS = 60000 };

#define BIT(operation) (1u << (operation))

struct entry {
    const char *principal, *host;
    int8_t operation, permission;
};

struct resource {
    const char *name;
    int8_t type, pattern;
    struct entry *v;
    int32_t n, cap;
};

struct resources {
    struct resource *v;
    int32_t n, cap;
};

/* ---- texts ---- */

static const char *entry_text(struct tool_run *r, const struct entry *e) {
    return arena_printf(&r->admin.arena, "(principal=%s, host=%s, operation=%s, permissionType=%s)",
                        e->principal, e->host, acl_operation_name(e->operation),
                        acl_permission_name(e->permission));
}

static const char *resource_text(struct tool_run *r, const struct resource *x) {
    return arena_printf(&r->admin.arena, "ResourcePattern(resourceType=%s, name=%s, patternType=%s)",
                        acl_resource_name(x->type), x->name, acl_pattern_name(x->pattern));
}

static void print_entries(struct tool_run *r, const struct entry *v, int32_t n) {
    for (int32_t i = 0; i < n; i++) print_escaped(i ? "\n\t%s" : "\t%s", entry_text(r, &v[i]));
}

/* ---- sets ---- */

static int compare_entries(const void *x, const void *y) {
    const struct entry *a = x, *b = y;
    int n = strcmp(a->principal, b->principal);
    if (!n) n = strcmp(a->host, b->host);
    if (!n) n = a->operation - b->operation;
    return n ? n : b->permission - a->permission;
}

static int compare_resources(const void *x, const void *y) {
    const struct resource *a = x, *b = y;
    int n = a->type - b->type;
    if (!n) n = strcmp(a->name, b->name);
    return n ? n : a->pattern - b->pattern;
}

/* Finds the resource in the set, or adds it. */
static struct resource *put(struct tool_run *r, struct resources *all, int8_t type, const char *name,
                            int8_t pattern) {
    struct resource key = {name, type, pattern, NULL, 0, 0};
    for (int32_t i = 0; i < all->n; i++)
        if (!compare_resources(&all->v[i], &key)) return &all->v[i];
    if (all->n == all->cap) {
        int32_t cap = all->cap ? 2 * all->cap : 16;
        struct resource *more = tool_array(r, cap, sizeof *more);
        if (all->n) memcpy(more, all->v, (size_t)all->n * sizeof *more);
        all->v = more;
        all->cap = cap;
    }
    all->v[all->n] = key;
    return &all->v[all->n++];
}

static bool has_entry(const struct resource *x, const struct entry *e) {
    for (int32_t i = 0; i < x->n; i++)
        if (!compare_entries(&x->v[i], e)) return true;
    return false;
}

static void put_entry(struct tool_run *r, struct resource *x, const struct entry *e) {
    if (has_entry(x, e)) return;

    if (x->n == x->cap) {
        int32_t cap = x->cap ? 2 * x->cap : 16;
        struct entry *more = tool_array(r, cap, sizeof *more);
        if (x->n) memcpy(more, x->v, (size_t)x->n * sizeof *more);
        x->v = more;
        x->cap = cap;
    }
    x->v[x->n++] = *e;
}

static void sort(struct resources *all) {
    if (all->n) qsort(all->v, (size_t)all->n, sizeof *all->v, compare_resources);
    for (int32_t i = 0; i < all->n; i++)
        if (all->v[i].n) qsort(all->v[i].v, (size_t)all->v[i].n, sizeof *all->v[i].v, compare_entries);
}

/* ---- what the options say ---- */

static const char *trimmed(struct tool_run *r, const char *s) {
    return admin_cstr(&r->admin, text_strip(kstr_of(s)));
}

static int8_t pattern_type(const struct tool_run *r) {
    const char *text = tool_get(r, "resource-pattern-type");
    for (int8_t i = ACL_ANY; text && i <= ACL_PREFIXED; i++)
        if (!strcasecmp(text, acl_pattern_name(i))) return i;
    return text ? 0 : ACL_LITERAL;
}

/* Adds the resources that --topic and similar options name, without entries. */
static void resources_of(struct tool_run *r, struct resources *all) {
    static const struct {
        const char *option;
        int8_t type;
    } options[] = {{"topic", ACL_TOPIC},
                   {"group", ACL_GROUP},
                   {"transactional-id", ACL_TRANSACTIONAL_ID},
                   {"delegation-token", ACL_DELEGATION_TOKEN},
                   {"user-principal", ACL_USER}};
    int8_t pattern = pattern_type(r);
    const char *text;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        for (int at = 0; (text = tool_next(r, options[i].option, &at));)
            put(r, all, options[i].type, trimmed(r, text), pattern);
    if (pattern == ACL_LITERAL && (tool_has(r, "cluster") || tool_has(r, "idempotent")))
        put(r, all, ACL_CLUSTER, "kafka-cluster", ACL_LITERAL);
}

static bool check_principals(struct tool_run *r, const char *option) {
    const char *text;
    for (int at = 0; (text = tool_next(r, option, &at));)
        if (!strchr(text, ':'))
            return tool_fail(r, "expected a string in format principalType:principalName but got %s",
                             trimmed(r, text));
    return true;
}

/* Adds entries for each principal and host that the options name. */
static void add_permission(struct tool_run *r, struct resource *x, unsigned bits, int8_t permission) {
    const char *principals = permission == ACL_ALLOW ? "allow-principal" : "deny-principal", *principal,
               *host, *hosts = permission == ACL_ALLOW ? "allow-host" : "deny-host";
    for (int at = 0; (principal = tool_next(r, principals, &at));)
        for (int op = 0; op < ACL_OPERATIONS; op++) {
            struct entry e = {trimmed(r, principal), "*", (int8_t)op, permission};
            if (!(bits & BIT(op))) continue;
            if (!tool_has(r, hosts)) put_entry(r, x, &e);
            for (int k = 0; (host = tool_next(r, hosts, &k));) {
                e.host = trimmed(r, host);
                put_entry(r, x, &e);
            }
        }
}

static void add_entries(struct tool_run *r, struct resources *all, const struct resource *given,
                        unsigned bits) {
    struct resource *x = put(r, all, given->type, given->name, given->pattern);
    add_permission(r, x, bits, ACL_ALLOW);
    add_permission(r, x, bits, ACL_DENY);
}

static unsigned operation_bits(const struct tool_run *r) {
    const char *text;
    unsigned bits = 0;
    for (int at = 0; (text = tool_next(r, "operation", &at));) {
        int found = 0;
        for (int op = ACL_ANY; op < ACL_OPERATIONS; op++) {
            char name[32];
            size_t n = 0;
            for (const char *p = acl_operation_name(op); *p; p++)
                if (*p != '_') name[n++] = *p;
            name[n] = 0;
            const char *from = text + strspn(text, " ");
            if (!strncasecmp(from, name, n) && from[n + strspn(from + n, " ")] == 0) found = op;
        }
        bits |= BIT(found);
    }
    return tool_has(r, "operation") ? bits : BIT(ACL_ALL);
}

/* Adds the permissions that a producer and a consumer need. */
static void add_roles(struct tool_run *r, const struct resources *given, struct resources *all) {
    bool producer = tool_has(r, "producer"), consumer = tool_has(r, "consumer");
    for (int32_t i = 0; i < given->n; i++) {
        const struct resource *x = &given->v[i];
        unsigned bits = 0;
        if (producer && x->type == ACL_TOPIC) bits = BIT(ACL_WRITE) | BIT(ACL_DESCRIBE) | BIT(ACL_CREATE);
        if (producer && x->type == ACL_TRANSACTIONAL_ID) bits = BIT(ACL_WRITE) | BIT(ACL_DESCRIBE);
        if (producer && x->type == ACL_CLUSTER && tool_has(r, "idempotent")) bits = BIT(ACL_IDEMPOTENT_WRITE);
        if (consumer && x->type == ACL_TOPIC) bits |= BIT(ACL_READ) | BIT(ACL_DESCRIBE);
        if (consumer && x->type == ACL_GROUP) bits |= BIT(ACL_READ);
        if (bits) add_entries(r, all, x, bits);
    }
}

/* Does each resource support the operations of its entries? */
static bool check_operations(struct tool_run *r, const struct resources *all) {
    for (int32_t i = 0; i < all->n; i++)
        for (int32_t k = 0; k < all->v[i].n; k++) {
            char text[400] = "ALL";
            unsigned bits = acl_supported(all->v[i].type);
            if (bits & BIT(all->v[i].v[k].operation)) continue;
            for (int op = ACL_READ; op < ACL_OPERATIONS; op++)
                if (bits & BIT(op))
                    snprintf(text + strlen(text), sizeof text - strlen(text), ", %s", acl_operation_name(op));
            return tool_usage(r, "ResourceType %s only supports operations [%s]",
                              acl_resource_name(all->v[i].type), text);
        }
    return true;
}

/* The resources and entries that the command line describes. */
static bool wanted(struct tool_run *r, struct resources *all) {
    if (!check_principals(r, "allow-principal") || !check_principals(r, "deny-principal")) return false;

    struct resources given = {0};
    resources_of(r, &given);
    if (!given.n)
        return tool_usage(r,
                          "You must provide at least one resource: --topic <topic> or --cluster or --group "
                          "<group> or --delegation-token <Delegation Token ID>");
    if (tool_has(r, "producer") || tool_has(r, "consumer"))
        add_roles(r, &given, all);
    else
        for (int32_t i = 0; i < given.n; i++) add_entries(r, all, &given.v[i], operation_bits(r));
    sort(all);
    return check_operations(r, all);
}

/* ---- list ---- */

/* Adds the existing entries that match the filter (NULL: all). */
static bool list_matching(struct tool_run *r, const struct resource *filter, struct resources *all) {
    struct describe_acls_request q;
    struct describe_acls_response a;
    describe_acls_request_init(&q);
    q.resource_type_filter = filter ? filter->type : ACL_ANY;
    q.resource_name_filter = filter ? kstr_of(filter->name) : KSTR_NULL;
    q.pattern_type_filter = filter ? filter->pattern : ACL_ANY;
    q.principal_filter = q.host_filter = KSTR_NULL;
    q.operation = q.permission_type = ACL_ANY;
    if (!tool_ask(r, API_DESCRIBE_ACLS, &q, &a) || !tool_check(r, a.error_code, a.error_message))
        return false;
    for (int32_t i = 0; i < a.resources_n; i++) {
        const struct describe_acls_response_describe_acls_resource *x = &a.resources[i];
        struct resource *to =
            put(r, all, x->resource_type, admin_cstr(&r->admin, x->resource_name), x->pattern_type);
        for (int32_t k = 0; k < x->acls_n; k++) {
            struct entry e = {admin_cstr(&r->admin, x->acls[k].principal),
                              admin_cstr(&r->admin, x->acls[k].host), x->acls[k].operation,
                              x->acls[k].permission_type};
            put_entry(r, to, &e);
        }
    }
    return true;
}

/* Prints the entries of a principal (NULL: of all). */
static void print_acls(struct tool_run *r, const struct resources *all, const char *principal) {
    for (int32_t i = 0; i < all->n; i++) {
        struct resource kept = all->v[i];
        kept.v = NULL;
        kept.n = kept.cap = 0;
        for (int32_t k = 0; k < all->v[i].n; k++)
            if (!principal || !strcmp(all->v[i].v[k].principal, principal))
                put_entry(r, &kept, &all->v[i].v[k]);
        if (!kept.n) continue;
        print_escaped("Current ACLs for resource `%s`:\n", resource_text(r, &kept));
        print_entries(r, kept.v, kept.n);
        puts("\n");
    }
}

static bool list(struct tool_run *r) {
    struct resources filters = {0}, all = {0};
    const char *principal;
    if (!check_principals(r, "principal")) return false;

    resources_of(r, &filters);
    if (!filters.n && !list_matching(r, NULL, &all)) return false;
    for (int32_t i = 0; i < filters.n; i++)
        if (!list_matching(r, &filters.v[i], &all)) return false;
    sort(&all);
    if (!tool_has(r, "principal")) print_acls(r, &all, NULL);
    for (int at = 0; (principal = tool_next(r, "principal", &at));) {
        printf("ACLs for principal `%s`\n", trimmed(r, principal));
        print_acls(r, &all, trimmed(r, principal));
    }
    return true;
}

/* ---- add ---- */

static bool create(struct tool_run *r, const struct resource *x, const struct entry *v, int32_t n) {
    struct create_acls_request q = {.creations_n = n};
    struct create_acls_response a;
    q.creations = tool_array(r, n, sizeof *q.creations);
    for (int32_t i = 0; i < n; i++)
        q.creations[i] = (struct create_acls_request_acl_creation){.resource_type = x->type,
                                                                   .resource_name = kstr_of(x->name),
                                                                   .resource_pattern_type = x->pattern,
                                                                   .principal = kstr_of(v[i].principal),
                                                                   .host = kstr_of(v[i].host),
                                                                   .operation = v[i].operation,
                                                                   .permission_type = v[i].permission};
    if (!tool_ask(r, API_CREATE_ACLS, &q, &a)) return false;
    for (int32_t i = 0; i < a.results_n; i++)
        if (!tool_check(r, a.results[i].error_code, a.results[i].error_message)) return false;
    return true;
}

static bool add_one(struct tool_run *r, struct resource *x) {
    struct resources found = {0};
    int32_t kept = 0;
    if (!list_matching(r, x, &found)) return false;
    for (int32_t i = 0; i < x->n; i++)
        if (found.n && has_entry(&found.v[0], &x->v[i]))
            print_escaped("Acl (pattern=%s, entry=%s) already exists.\n", resource_text(r, x),
                          entry_text(r, &x->v[i]));
        else
            x->v[kept++] = x->v[i];
    if (!kept) return true;
    print_escaped("Adding ACLs for resource `%s`: \n ", resource_text(r, x));
    print_entries(r, x->v, kept);
    puts("\n");
    return create(r, x, x->v, kept);
}

static bool add(struct tool_run *r) {
    struct resources all = {0};
    if (pattern_type(r) != ACL_LITERAL && pattern_type(r) != ACL_PREFIXED)
        return tool_usage(r, "A '--resource-pattern-type' value of '%s' is not valid when adding acls.",
                          acl_pattern_name(pattern_type(r)));
    if (!wanted(r, &all)) return false;
    for (int32_t i = 0; i < all.n; i++)
        if (!all.v[i].n)
            return tool_usage(r,
                              "You must specify one of: --allow-principal, --deny-principal when trying to "
                              "add ACLs.");
    for (int32_t i = 0; i < all.n; i++)
        if (!add_one(r, &all.v[i])) return false;
    return true;
}

/* ---- remove ---- */

/* Asks the user to confirm, unless --force is given. */
static bool confirmed(struct tool_run *r, const struct resource *x) {
    char answer[16];
    if (tool_has(r, "force")) return true;
    if (x->n) {
        fputs("Are you sure you want to remove ACLs: \n ", stdout);
        print_entries(r, x->v, x->n);
        print_escaped("\n from resource filter `%s`? (y/n)\n", resource_text(r, x));
    } else
        print_escaped("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)\n",
                      resource_text(r, x));
    fflush(stdout);
    return fgets(answer, sizeof answer, stdin) && (answer[0] | 0x20) == 'y' &&
           (answer[1] == '\n' || !answer[1]);
}

static bool remove_one(struct tool_run *r, const struct resource *x) {
    struct delete_acls_request q = {.filters_n = x->n ? x->n : 1};
    struct delete_acls_response a;
    q.filters = tool_array(r, q.filters_n, sizeof *q.filters);
    for (int32_t i = 0; i < q.filters_n; i++)
        q.filters[i] = (struct delete_acls_request_delete_acls_filter){
            .resource_type_filter = x->type,
            .resource_name_filter = kstr_of(x->name),
            .pattern_type_filter = x->pattern,
            .principal_filter = x->n ? kstr_of(x->v[i].principal) : KSTR_NULL,
            .host_filter = x->n ? kstr_of(x->v[i].host) : KSTR_NULL,
            .operation = x->n ? x->v[i].operation : ACL_ANY,
            .permission_type = x->n ? x->v[i].permission : ACL_ANY};
    if (!tool_ask(r, API_DELETE_ACLS, &q, &a)) return false;
    for (int32_t i = 0; i < a.filter_results_n; i++)
        if (!tool_check(r, a.filter_results[i].error_code, a.filter_results[i].error_message)) return false;
    return true;
}

static bool remove_acls(struct tool_run *r) {
    struct resources all = {0};
    if (!wanted(r, &all)) return false;
    for (int32_t i = 0; i < all.n; i++)
        if (confirmed(r, &all.v[i]) && !remove_one(r, &all.v[i])) return false;
    return true;
}

/* ---- the tool ---- */

static bool check(struct tool_run *r) {
    bool producer = tool_has(r, "producer"), consumer = tool_has(r, "consumer"), topic = tool_has(r, "topic");
    if (tool_has(r, "bootstrap-server") == tool_has(r, "bootstrap-controller"))
        return tool_usage(r, "One of --bootstrap-server or --bootstrap-controller must be specified");
    if (tool_count(r, "add remove list") != 1)
        return tool_usage(r, "Command must include exactly one action: --list, --add, --remove. ");
    if (!tool_excludes(r, "list", "producer consumer allow-host allow-principal deny-host deny-principal") ||
        !tool_excludes(r, "producer", "operation deny-principal deny-host") ||
        !tool_excludes(r, "consumer", "operation deny-principal deny-host"))
        return false;
    if (tool_has(r, "principal") && !tool_has(r, "list"))
        return tool_usage(r, "The --principal option is only available if --list is set");
    if (producer && !topic) return tool_usage(r, "With --producer you must specify a --topic");
    if (tool_has(r, "idempotent") && !producer)
        return tool_usage(r, "The --idempotent option is only available if --producer is set");
    bool others = !producer && (tool_has(r, "cluster") || tool_has(r, "transactional-id"));
    return !consumer || (topic && tool_has(r, "group") && !others) ||
           tool_usage(r, "With --consumer you must specify a --topic and a --group and no --cluster or "
                         "--transactional-id option should be specified.");
}

static bool act(struct tool_run *r) {
    if (!pattern_type(r))
        return tool_fail(r, "Cannot parse argument '%s' of option resource-pattern-type",
                         tool_get(r, "resource-pattern-type"));
    return tool_has(r, "add") ? add(r) : tool_has(r, "remove") ? remove_acls(r) : list(r);
}

static bool run(struct tool_run *r) {
    if (!check(r)) return false;
    if (tool_connect_either(r, CALL_MS) && act(r)) return true;
    if (!r->status) print_escaped("Error while executing ACL command: %s\n", tool_execution_text(r));
    r->status = 1;
    return false;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"bootstrap-controller", TOOL_TEXT, "host:port,...", "the controllers' addresses"},
    {"add", TOOL_FLAG, NULL, "add ACLs"},
    {"remove", TOOL_FLAG, NULL, "remove ACLs"},
    {"list", TOOL_FLAG, NULL, "list ACLs, of all resources or of those that are named"},
    {"topic", TOOL_TEXT, "topic", "a topic, * for all; every resource option may be repeated"},
    {"cluster", TOOL_FLAG, NULL, "the cluster"},
    {"group", TOOL_TEXT, "group", "a group, * for all"},
    {"transactional-id", TOOL_TEXT, "id", "a transactional id, * for all"},
    {"delegation-token", TOOL_TEXT, "token", "a delegation token, * for all"},
    {"user-principal", TOOL_TEXT, "principal", "a user, for operations on tokens"},
    {"resource-pattern-type", TOOL_TEXT, "type", "literal, prefixed; to list and remove also any, match"},
    {"operation", TOOL_TEXT, "operation",
     "All (without it), Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, "
     "AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit"},
    {"allow-principal", TOOL_TEXT, "type:name", "the principals that are allowed"},
    {"deny-principal", TOOL_TEXT, "type:name", "the principals that are denied"},
    {"principal", TOOL_TEXT, "type:name", "with --list: only of this principal"},
    {"allow-host", TOOL_TEXT, "host", "the hosts from which access is allowed"},
    {"deny-host", TOOL_TEXT, "host", "the hosts from which access is denied"},
    {"producer", TOOL_FLAG, NULL, "what a producer of the topics needs"},
    {"idempotent", TOOL_FLAG, NULL, "with --producer: also allow idempotent writes"},
    {"consumer", TOOL_FLAG, NULL, "what a consumer of the topics in the groups needs"},
    {"force", TOOL_FLAG, NULL, "do not ask"},
    {0},
};
static const struct tool tool = {"kafka-acls", "This tool helps to manage acls on kafka.", options};

int kafka_acls_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
