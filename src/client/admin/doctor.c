/* Looks at a cluster as a client on this machine meets it, in this order:
 *   1. Do all bootstrap addresses lead to the same cluster?
 *   2. Can each broker be reached at the address that it advertises, and is that address its own?
 *   3. Have the brokers noticed clients that never arrived?
 *   4. The cluster's health, unless an address is certainly wrong: its checks would only wait.
 *   5. Were clients refused or throttled lately? */

#include "api/describe_configs.h"
#include "base/host_port.h"
#include "client/admin/configs.h"
#include "client/admin/explain.h"
#include "client/admin/send.h"

#define BROKER struct metadata_response_metadata_response_broker

enum { PATIENCE_MS = 3000, LINE_MAX_BYTES = 4096, BROKER_LIST_MAX_BYTES = 16 << 20 };

struct doctor {
    struct admin *a;
    struct explanation *x;
    struct metadata_response meta;
    bool is_cut_off; /* from a broker that certainly runs */
};

/* ---- addresses ---- */

static const char *address(struct admin *a, struct kstr host, int port) {
    const char *h = admin_cstr(a, host),
               *text = arena_printf(&a->arena, strchr(h, ':') ? "[%s]:%d" : "%s:%d", h, port);
    return text ? text : "";
}

/* A broker describes only itself. So an answer on the bootstrap connection also shows that this connection
 * leads to that broker. NULL: it does not, or the user may not ask. */
static const char *ask_listeners(struct admin *a, int32_t id) {
    struct kstr keys[] = {KSTR("advertised.listeners"), KSTR("listeners")}, found[2] = {KSTR_NULL, KSTR_NULL};
    struct describe_configs_request_describe_configs_resource of = {
        .resource_type = CONFIG_BROKER,
        .resource_name = kstr_of(arena_printf(&a->arena, "%d", id)),
        .configuration_keys = keys,
        .configuration_keys_n = 2};
    struct describe_configs_request q = {.resources = &of, .resources_n = 1};
    struct describe_configs_response r;
    if (admin_send(a, API_DESCRIBE_CONFIGS, &q, &r) || r.results_n != 1 || r.results->error_code) return NULL;
    for (int32_t i = 0; i < r.results->configs_n; i++)
        for (int k = 0; k < 2; k++)
            if (kstr_equal(r.results->configs[i].name, keys[k])) found[k] = r.results->configs[i].value;
    return admin_cstr(a, found[found[0].len <= 0]);
}

/* Writes the list with `right` in the place of the broker's address, and returns the name of that listener;
 * NULL: none has the address. */
static const char *replace_address(struct admin *a, const char *list, const BROKER *b, const char *right,
                                   struct strbuf *to) {
    const char *name = NULL;
    size_t n;
    for (const char *p = list + strspn(list, ", "); *p; p += n, p += strspn(p, ", ")) {
        struct host_port at;
        n = strcspn(p, ", ");
        int name_n = (int)strcspn(p, ":, ");
        bool is_it = !name && host_port_parse(p, n, &at) && (at.port == b->port || !at.port) &&
                     (!at.host_len || kstr_equal((struct kstr){at.host, (int32_t)at.host_len}, b->host));
        if (to->len) strbuf_adds(to, ",");
        if (is_it) {
            name = admin_cstr(a, (struct kstr){p, name_n});
            strbuf_addf(to, "%s://%s", name, right);
        } else {
            strbuf_add(to, p, n);
        }
    }
    return name;
}

static void tell_wrong_address(struct doctor *d, const BROKER *b, const char *problem) {
    struct admin *a = d->a;
    const struct client_address *first = client_bootstrap_address(a->client);
    const char *list = ask_listeners(a, b->node_id), *wrong = address(a, b->host, b->port);
    const char *right = address(a, kstr_of(first->host), first->port);
    struct strbuf line;
    strbuf_init(&line, LINE_MAX_BYTES);
    const char *listener = list ? replace_address(a, list, b, right, &line) : NULL;
    d->is_cut_off |= list || d->meta.brokers_n == 1;
    if (listener)
        explain_find(a, d->x, HEALTH_ERROR,
                     arena_printf(&a->arena, "set `advertised.listeners=%s` for broker %d, and restart it",
                                  strbuf_str(&line), b->node_id),
                     "listener %s of broker %d answers at %s, but advertises %s, %s", listener, b->node_id,
                     right, wrong, problem);
    else
        explain_find(a, d->x, HEALTH_ERROR,
                     "if that broker is running, correct this address in its advertised.listeners; `ottla "
                     "doctor -b` with an "
                     "address at which it answers gives the line",
                     "broker %d advertises %s, %s", b->node_id, wrong, problem);
    strbuf_free(&line);
}

static void check_address(struct doctor *d, const BROKER *b) {
    struct metadata_request q;
    struct metadata_response r;
    metadata_request_init(&q);
    q.allow_auto_topic_creation = false;
    for (const BROKER *other = d->meta.brokers; other != b; other++)
        if (other->port == b->port && kstr_equal(other->host, b->host)) {
            explain_find(d->a, d->x, HEALTH_ERROR, "give each broker its own address in advertised.listeners",
                         "brokers %d and %d both advertise %s", other->node_id, b->node_id,
                         address(d->a, b->host, b->port));
            return;
        }
    if (admin_send_node(d->a, b->node_id, d->a->timeout_ms < PATIENCE_MS ? d->a->timeout_ms : PATIENCE_MS,
                        API_METADATA, &q, &r))
        tell_wrong_address(d, b, "where this machine gets no answer");
    else if (!kstr_equal(r.cluster_id, d->meta.cluster_id))
        tell_wrong_address(d, b, "where a broker of another cluster answers");
}

/* ---- bootstrap addresses ---- */

/* Asks that one address for its cluster's id and brokers. false after a finding that it does not answer. */
static bool ask_address(struct doctor *d, const char *bootstrap, struct metadata_response *answer) {
    struct admin *a = d->a;
    struct client_options options = {.bootstrap = bootstrap,
                                     .client_id = "ottla-cli",
                                     .timeout_ms = a->timeout_ms < PATIENCE_MS ? a->timeout_ms : PATIENCE_MS,
                                     .max_response = BROKER_LIST_MAX_BYTES,
                                     .security = a->security};
    struct metadata_request request;
    struct client *client = NULL;
    metadata_request_init(&request);
    request.allow_auto_topic_creation = false;

    int err = client_create(&options, &client);
    if (!err)
        err = client_do(
            client, &(struct client_call){
                        .key = API_METADATA, .request = &request, .response = answer, .arena = &a->arena});
    if (err)
        explain_find(a, d->x, HEALTH_WARNING, "start that node, or correct bootstrap.servers",
                     "the bootstrap address %s does not answer: %s", bootstrap, client_why(client));
    client_destroy(client);
    return !err;
}

/* Nodes that were each formatted with --standalone and the same id are separate clusters, too: they have no
 * broker in common. A node that has just started may list none at all. */
static bool is_same_cluster(const struct metadata_response *x, const struct metadata_response *y) {
    if (!kstr_equal(x->cluster_id, y->cluster_id)) return false;
    for (int32_t i = 0; i < x->brokers_n; i++)
        for (int32_t k = 0; k < y->brokers_n; k++)
            if (x->brokers[i].node_id == y->brokers[k].node_id) return true;
    return !x->brokers_n || !y->brokers_n;
}

/* A client uses whichever address answers first. If they lead to different clusters, each of which may be
 * healthy, its records go now to one and now to the other. */
static void check_bootstrap_addresses(struct doctor *d, const char *list) {
    static const char separators[] = ", \t\r\n";
    bool differ = false;
    int count = 0;
    struct strbuf found;
    strbuf_init(&found, LINE_MAX_BYTES);

    list += strspn(list, separators);
    for (size_t n; *list; list += n + strspn(list + n, separators)) {
        n = strcspn(list, separators);
        bool is_only_one = !count++ && !list[n + strspn(list + n, separators)];
        if (is_only_one) break;

        const char *bootstrap = admin_cstr(d->a, (struct kstr){list, (int32_t)n});
        struct metadata_response answer;
        if (!ask_address(d, bootstrap, &answer)) continue;

        differ |= !is_same_cluster(&answer, &d->meta);
        strbuf_addf(&found, "%s%s is in cluster %s with broker", found.len ? "; " : "", bootstrap,
                    admin_cstr(d->a, answer.cluster_id));
        for (int32_t i = 0; i < answer.brokers_n; i++)
            strbuf_addf(&found, "%s%d", i ? "," : " ", answer.brokers[i].node_id);
    }

    if (differ)
        explain_find(d->a, d->x, HEALTH_ERROR,
                     "list only one cluster's nodes. If these should be one cluster, keep one of them; save "
                     "the others' "
                     "records, and format their nodes again with its id and --no-initial-controllers",
                     "the bootstrap addresses lead to different clusters: %s", strbuf_str(&found));
    strbuf_free(&found);
}

/* ---- the rest ---- */

static void take_problem(void *ctx, enum health_severity severity, const char *problem) {
    struct doctor *d = ctx;
    explain_find(d->a, d->x, severity, "", "%s", problem);
}

static void tell_refusals(struct doctor *d) {
    const struct node_event *last = NULL;
    int32_t n = 0;
    for (const struct node_event *e = d->x->events.v; e != d->x->events.v + d->x->events.n; e++) {
        if (e->is.chapter == EVENTS_ADDRESS || !event_is_recent(e) || e->is.count < 2) continue;
        last = e;
        n++;
    }
    if (last)
        explain_find(d->a, d->x, HEALTH_ADVICE,
                     n > 1 ? "`ottla why client` lists the others" : event_mend(d->a, last),
                     "%lld times, also in the last ten minutes: %s", (long long)last->is.count,
                     event_sentence(d->a, last));
}

int explain_cluster(struct admin *a, const char *bootstrap, struct explanation *x) {
    struct doctor d = {.a = a, .x = x};
    *x = (struct explanation){.about = "cluster"};
    int status = admin_metadata(a, (char *const[]){NULL}, 0, &d.meta);
    if (!status) check_bootstrap_addresses(&d, bootstrap);
    for (int32_t i = 0; !status && i < d.meta.brokers_n; i++) check_address(&d, &d.meta.brokers[i]);
    if (!status) status = explain_events(a, x, EVENTS_OF_CLIENTS, NULL, "clients that are refused");
    if (status) return status;
    explain_find_absentees(a, x);
    if (!d.is_cut_off) status = health_look(a, NULL, take_problem, &d);
    tell_refusals(&d);
    x->events.n = 0;
    return status;
}
