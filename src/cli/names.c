#include "cli/names.h"

#include "api/describe_causes.h"
#include "api/describe_client_quotas.h"
#include "api/describe_cluster.h"
#include "api/describe_user_scram_credentials.h"
#include "api/list_groups.h"
#include "api/list_transactions.h"
#include "cli/cli.h"
#include "client/admin/access/acls.h"
#include "client/admin/configs.h"
#include "client/admin/links.h"
#include "client/admin/quorum.h"
#include "client/admin/send.h"
#include "client/text/suggest.h"
#include "kafka/diagnosis/event.h"

enum { TIMEOUT_MS = 3000 };

struct lookup {
    struct admin *admin;
    struct suggestion nearest;
    bool knows_rights;
    int32_t rights; /* on the cluster: a bit for each operation */
};

static void consider(struct lookup *l, struct kstr name) {
    if (name.len > 0 && !l->nearest.is_known) suggest_try(&l->nearest, admin_cstr(l->admin, name));
}

static bool ask(struct lookup *l, int16_t key, const void *request, void *response) {
    return !admin_send_within(l->admin, TIMEOUT_MS, key, request, response);
}

/* DescribeCluster would report it too, but is logged as denied. So on Apache Kafka the answer is always
 * no. */
static bool may_on_cluster(struct lookup *l, int operation) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.rights_on.resource_type = ACL_CLUSTER;
    q.rights_on.name = KSTR(ACL_CLUSTER_NAME);

    if (!l->knows_rights && ask(l, API_DESCRIBE_CAUSES, &q, &r) && r.authorized_operations > 0)
        l->rights = r.authorized_operations;
    l->knows_rights = true;
    return l->rights & 1 << operation;
}

bool cli_name_may_read_settings(struct admin *a) {
    return may_on_cluster(&(struct lookup){a}, ACL_DESCRIBE_CONFIGS);
}

/* ---- the lists; each returns false if it may lack names that the user can see ---- */

static bool search_configured(struct lookup *l, enum config_type type) {
    struct list_config_resources_response r;
    if (!may_on_cluster(l, ACL_DESCRIBE_CONFIGS) || config_try_list(l->admin, (int8_t)type, &r) ||
        r.error_code)
        return false;

    for (int32_t i = 0; i < r.config_resources_n; i++) consider(l, r.config_resources[i].resource_name);
    return true;
}

static bool search_subscriptions(struct lookup *l) { return search_configured(l, CONFIG_CLIENT_METRICS); }

static bool search_topics(struct lookup *l) {
    /* This list has no partitions, so it is short. But it ignores the ACLs of topics, so it only confirms. */
    struct suggestion before = l->nearest;
    if (search_configured(l, CONFIG_TOPIC) && l->nearest.is_known) return true;
    l->nearest = before;

    struct metadata_request q;
    struct metadata_response r;
    metadata_request_init(&q);
    q.topics_n = -1;
    if (!ask(l, API_METADATA, &q, &r)) return false;

    for (int32_t i = 0; i < r.topics_n; i++) consider(l, r.topics[i].name);
    return true;
}

/* A single attempt: a note is not worth waiting for a coordinator that is loading. */
static bool ask_node(struct lookup *l, int32_t node, int16_t key, const void *request, void *response) {
    struct client_call call = {.key = key,
                               .target = CLIENT_NODE,
                               .node = node,
                               .request = request,
                               .response = response,
                               .timeout_ms = TIMEOUT_MS,
                               .arena = &l->admin->arena};
    return !client_do(l->admin->client, &call);
}

static bool search_groups(struct lookup *l) {
    const int32_t *nodes;
    int n;
    if (admin_try_nodes(l->admin, &nodes, &n)) return false;

    struct list_groups_request q;
    list_groups_request_init(&q);
    for (int i = 0; i < n && !l->nearest.is_known; i++) {
        struct list_groups_response r;
        if (!ask_node(l, nodes[i], API_LIST_GROUPS, &q, &r) || r.error_code) return false;
        for (int32_t k = 0; k < r.groups_n; k++) consider(l, r.groups[k].group_id);
    }
    return true;
}

static bool search_transactional_ids(struct lookup *l) {
    const int32_t *nodes;
    int n;
    if (admin_try_nodes(l->admin, &nodes, &n)) return false;

    struct list_transactions_request q;
    list_transactions_request_init(&q);
    for (int i = 0; i < n && !l->nearest.is_known; i++) {
        struct list_transactions_response r;
        if (!ask_node(l, nodes[i], API_LIST_TRANSACTIONS, &q, &r) || r.error_code) return false;
        for (int32_t k = 0; k < r.transaction_states_n; k++)
            consider(l, r.transaction_states[k].transactional_id);
    }
    return true;
}

static bool search_logins(struct lookup *l) {
    struct describe_user_scram_credentials_request q = {.users_n = -1};
    struct describe_user_scram_credentials_response r;
    if (!may_on_cluster(l, ACL_DESCRIBE) || !ask(l, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &q, &r) ||
        r.error_code)
        return false;

    for (int32_t i = 0; i < r.results_n; i++) consider(l, r.results[i].user);
    return true;
}

static bool search_quotas(struct lookup *l, const char *entity_type) {
    struct describe_client_quotas_request q = {0};
    struct describe_client_quotas_response r;
    if (!may_on_cluster(l, ACL_DESCRIBE_CONFIGS) || !ask(l, API_DESCRIBE_CLIENT_QUOTAS, &q, &r) ||
        r.error_code)
        return false;

    for (int32_t i = 0; i < r.entries_n; i++)
        for (int32_t k = 0; k < r.entries[i].entity_n; k++)
            if (kstr_is(r.entries[i].entity[k].entity_type, entity_type))
                consider(l, r.entries[i].entity[k].entity_name);
    return true;
}

static bool search_users(struct lookup *l) {
    static const char type[] = "User:";
    consider(l, KSTR("ANONYMOUS"));
    if (!l->nearest.is_known && !search_logins(l)) return false;
    if (l->nearest.is_known) return true;

    struct acl_rule *rules;
    int32_t n;
    if (acl_try(l->admin, &ACL_EVERY_RULE, &rules, &n)) n = 0; /* ACLs are off */
    for (int32_t i = 0; i < n; i++)
        if (!strncmp(rules[i].principal, type, strlen(type)))
            consider(l, kstr_of(rules[i].principal + strlen(type)));
    return l->nearest.is_known || search_quotas(l, "user");
}

/* Brokers keep no list of clients. Their events name those that were refused, throttled or in a group. */
static void search_events(struct lookup *l, bool only_client_ids) {
    const int32_t *nodes;
    int n;
    if (l->nearest.is_known || admin_try_nodes(l->admin, &nodes, &n)) return;

    struct describe_causes_request q;
    describe_causes_request_init(&q);
    q.chapters = EVENTS_OF_CLIENTS | 1 << EVENTS_GROUP;
    for (int i = 0; i < n && !l->nearest.is_known; i++) {
        struct describe_causes_response r;
        if (!ask_node(l, nodes[i], API_DESCRIBE_CAUSES, &q, &r)) return;

        for (int32_t k = 0; k < r.events_n; k++) {
            consider(l, r.events[k].client);
            if (only_client_ids) continue;
            consider(l, r.events[k].user);
            consider(l, r.events[k].host);
        }
    }
}

static bool search_clients(struct lookup *l) {
    bool is_complete = search_quotas(l, "client-id");
    search_events(l, true);
    return is_complete;
}

static bool search_callers(struct lookup *l) {
    search_events(l, false);
    return search_users(l) && search_quotas(l, "client-id");
}

/* One number is as near as another, so none is suggested. */
static bool search_nodes(struct lookup *l) {
    struct describe_cluster_request q;
    struct describe_cluster_response r;
    describe_cluster_request_init(&q);
    q.include_fenced_brokers = true;
    if (!ask(l, API_DESCRIBE_CLUSTER, &q, &r) || r.error_code) return false;

    int32_t id = config_broker(CONFIG_BROKER, kstr_of(l->nearest.word));
    for (int32_t i = 0; i < r.brokers_n; i++) l->nearest.is_known |= r.brokers[i].broker_id == id;
    if (l->nearest.is_known) return true;

    struct quorum_view quorum;
    if (!may_on_cluster(l, ACL_DESCRIBE) || !quorum_try(l->admin, &quorum)) return false;
    l->nearest.is_known = quorum_voter(&quorum, id) || quorum_observer(&quorum, id);
    return true;
}

static bool search_links(struct lookup *l) {
    struct describe_links_response r;
    if (!may_on_cluster(l, ACL_DESCRIBE) || links_ask(l->admin, NULL, false, &r) || r.error_code)
        return false;

    for (int32_t i = 0; i < r.links_n; i++) consider(l, r.links[i].name);
    return true;
}

/* ---- the texts ---- */

static const struct {
    bool (*search)(struct lookup *l);
    const char *noun, *doubt;
    const char *lister; /* the command that shows the names */
} kinds[] = {
    [NAME_TOPIC] = {search_topics, "topic", "is unknown", "topic list"},
    [NAME_GROUP] = {search_groups, "group", "is new or unknown", "group list"},
    [NAME_LOGIN] = {search_logins, "user", "is new", "user list"},
    [NAME_USER] = {search_users, "user", "had no SCRAM password, ACL or quota so far", "user list"},
    [NAME_CLIENT] = {search_clients, "client id", "had no quota or recent event so far", "why client"},
    [NAME_CALLER] = {search_callers, "client", "is not a known user, and has no quota or recent event",
                     "why client"},
    [NAME_NODE] = {search_nodes, "node", "is unknown; `ottla cluster describe` lists the nodes",
                   "cluster describe"},
    [NAME_LINK] = {search_links, "link", "is unknown", "link list"},
    [NAME_SUBSCRIPTION] = {search_subscriptions, "subscription", "is new or unknown", "client-metrics list"},
    [NAME_TRANSACTIONAL_ID] = {search_transactional_ids, "transactional id", "is new or unknown", "txn list"},
};

/* True if the name is surely not among those that the user can see. Sets *nearest in either case. */
static bool is_unknown(struct admin *a, enum name_kind kind, const char *name, struct suggestion *nearest) {
    struct lookup l = {a, suggest_for_name(name)};
    bool is_complete = name && client_is_reached(a->client) && kinds[kind].search(&l);
    *nearest = l.nearest;
    return is_complete && !nearest->is_known;
}

const char *cli_name_offer(struct admin *a, enum name_kind kind, const char *name, const char *otherwise) {
    struct suggestion nearest;
    is_unknown(a, kind, name, &nearest);
    return nearest.best ? admin_cstr(a, kstr_of(suggest_offer(&nearest))) : otherwise;
}

int cli_name_fail(struct admin *a, enum name_kind kind, const char *name) {
    return cli_fail("there is no %s '%s'; `ottla %s` shows them%s", kinds[kind].noun, name,
                    kinds[kind].lister, cli_name_offer(a, kind, name, ""));
}

static const char *doubt_text(struct admin *a, enum name_kind kind, struct suggestion *nearest) {
    return arena_printf(&a->arena, "%s '%s' %s%s", kinds[kind].noun, nearest->word, kinds[kind].doubt,
                        suggest_offer(nearest));
}

const char *cli_name_doubt(struct admin *a, enum name_kind kind, const char *name) {
    struct suggestion nearest;
    return is_unknown(a, kind, name, &nearest) ? doubt_text(a, kind, &nearest) : NULL;
}

const char *cli_name_doubt_new(struct admin *a, enum name_kind kind, const char *name) {
    struct suggestion nearest;
    return is_unknown(a, kind, name, &nearest) && suggest_is_typo(&nearest) ? doubt_text(a, kind, &nearest)
                                                                            : NULL;
}

void cli_name_note(struct admin *a, enum name_kind kind, const char *name) {
    cli_note(cli_name_doubt(a, kind, name));
}
