/* Adds to the verdict what it takes to fix an address, for a client on this machine:
 *   1. Which bootstrap addresses do not answer?
 *   2. Is the address that each broker advertises its own? One that does not answer is blamed only if the
 *      broker is known to run.
 *   3. Which clients have never arrived, and which were refused or throttled lately?
 *   4. Which log directories can other users read? No alert has this, because it would fire at an upgrade.
 *   5. Does kafka_exporter report what the nodes report too? */

#include "api/describe_causes.h"
#include "api/describe_configs.h"
#include "base/host_port.h"
#include "client/admin/configs.h"
#include "client/admin/send.h"
#include "client/text/words.h"
#include "services/health/survey/bootstrap_check.h"
#include "services/health/why.h"

#define BROKER struct metadata_response_metadata_response_broker

enum { TIMEOUT_MS = 3000, LINE_MAX_BYTES = 4096 };

struct doctor {
    struct admin *a;
    struct explanation *x;
    struct metadata_response meta;
    const struct probe_result *probe;
    bool has_told_exporter;
};

/* ---- addresses ---- */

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

static void name_cause(struct finding *f, const char *cause, int32_t node) {
    f->cause = cause;
    f->node = node;
}

/* list: as ask_listeners returns it. */
static struct finding *tell_wrong_address(struct doctor *d, const BROKER *b, const char *list,
                                          const char *problem) {
    struct admin *a = d->a;
    const struct client_address *first = client_bootstrap_address(a->client);
    const char *wrong = address_text(&a->arena, b->host, b->port);
    const char *right = address_text(&a->arena, kstr_of(first->host), first->port);

    struct strbuf line;
    strbuf_init(&line, LINE_MAX_BYTES);
    const char *listener = list ? replace_address(a, list, b, right, &line) : NULL;
    const char *fix = arena_printf(&a->arena, "set `advertised.listeners=%s` for broker %d, and restart it",
                                   strbuf_str(&line), b->node_id);
    strbuf_free(&line);

    if (listener && strcmp(right, wrong) != 0)
        return explain_find(a, d->x, HEALTH_ERROR, fix,
                            "listener %s of broker %d answers at %s, but advertises %s, %s", listener,
                            b->node_id, right, wrong, problem);
    return explain_find(
        a, d->x, HEALTH_ERROR,
        "open that address to this machine, or correct it in the broker's advertised.listeners; `ottla "
        "doctor -b` with a working address of the broker prints the setting to use",
        "broker %d runs, and advertises %s, %s", b->node_id, wrong, problem);
}

static void check_silent_broker(struct doctor *d, const BROKER *b, const struct seen_node *node) {
    const char *list = ask_listeners(d->a, b->node_id);
    bool runs = list || (node ? node->runs : d->meta.brokers_n == 1);
    if (!runs) return;

    struct finding *f = tell_wrong_address(d, b, list, "where this machine gets no answer");
    name_cause(f, node ? "NodeDown" : "ClusterUnreachable", node ? node->id : -1);
}

static bool leads_to_other_cluster(struct doctor *d, const BROKER *b) {
    struct metadata_request q = {0};
    struct metadata_response r;
    return !admin_send_node(d->a, b->node_id, TIMEOUT_MS, API_METADATA, &q, &r) &&
           !kstr_equal(r.cluster_id, d->meta.cluster_id);
}

static void check_address(struct doctor *d, const BROKER *b) {
    for (const BROKER *other = d->meta.brokers; other != b; other++) {
        if (other->port != b->port || !kstr_equal(other->host, b->host)) continue;
        name_cause(explain_find(d->a, d->x, HEALTH_ERROR,
                                "give each broker its own address in advertised.listeners",
                                "brokers %d and %d both advertise %s", other->node_id, b->node_id,
                                address_text(&d->a->arena, b->host, b->port)),
                   "WrongAddress", b->node_id);
        return;
    }

    const struct seen_node *node = probe_find_node(d->probe, b->node_id);
    bool is_misrouted = node ? node->is_misrouted : d->probe->has_misroute;

    if (is_misrouted && leads_to_other_cluster(d, b))
        name_cause(tell_wrong_address(d, b, ask_listeners(d->a, b->node_id),
                                      "where a broker of another cluster answers"),
                   "WrongAddress", b->node_id);
    else if (!is_misrouted && (!d->probe->reached || (node && node->reply == REPLY_MISSING)))
        check_silent_broker(d, b, node);
}

/* The cluster may be well: this is about the list that the user has given. */
static void tell_silent_addresses(struct doctor *d) {
    for (const struct seen_address *a = d->probe->addresses; a < d->probe->addresses + d->probe->addresses_n;
         a++)
        if (a->failure)
            name_cause(explain_find(d->a, d->x, HEALTH_ADVICE,
                                    "start that node, or correct bootstrap.servers",
                                    "the bootstrap address %s does not answer: %s", a->text, a->failure),
                       "BootstrapSilent", -1);
}

/* ---- the rest ---- */

static void tell_refusals(struct doctor *d) {
    const struct node_event *last = NULL;
    int32_t n = 0;
    for (const struct node_event *e = d->x->events.v; e != d->x->events.v + d->x->events.n; e++) {
        if (e->is.chapter == EVENTS_ADDRESS || !event_is_recent(e) || e->is.count < 2) continue;
        last = e;
        n++;
    }
    if (!last) return;

    struct finding *f = explain_find(d->a, d->x, HEALTH_ADVICE,
                                     n > 1 ? "`ottla why client` lists the others" : event_fix(d->a, last),
                                     "%lld times, most recently in the last ten minutes: %s",
                                     (long long)last->is.count, event_sentence(d->a, last));
    f->cause = "ClientRefused";
}

/* Every broker sees the exporter, so one finding is enough. */
static void tell_duplicate_exporter(struct doctor *d, struct kstr host) {
    if (host.len <= 0 || d->has_told_exporter) return;
    d->has_told_exporter = true;
    name_cause(
        explain_find(
            d->a, d->x, HEALTH_ADVICE,
            "stop kafka_exporter; while Apache Kafka still runs on some node, keep it and scrape "
            "ottla's nodes with /metrics?exporters=false",
            "kafka_exporter at %s reports the same metrics as the nodes, so dashboards count lag twice",
            admin_cstr(d->a, host)),
        "ExporterDuplicated", -1);
}

static void check_setup(struct doctor *d, int32_t broker) {
    const struct seen_node *node = probe_find_node(d->probe, broker);
    if (!d->probe->reached || (node && node->reply == REPLY_MISSING)) return;

    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.wants_open_directories = true;
    if (admin_send_node(d->a, broker, TIMEOUT_MS, API_DESCRIBE_CAUSES, &q, &r) || r.node_id != broker) return;

    tell_duplicate_exporter(d, r.duplicate_exporter);
    for (int32_t i = 0; i < r.open_directories_n; i++) {
        const struct describe_causes_response_open_directory *dir = &r.open_directories[i];
        const char *fix =
            arena_printf(&d->a->arena, "on its machine, run `chmod %so-rwx %s`",
                         dir->has_open_entries ? "-R " : "", format_shell_word(&d->a->arena, dir->path));
        name_cause(explain_find(d->a, d->x, HEALTH_ADVICE, fix,
                                "the log directory %s of broker %d is open to all users of its machine",
                                admin_cstr(d->a, dir->path), broker),
                   "DirectoryOpen", broker);
    }
}

int doctor_examine(struct inspection *in, struct explanation *x) {
    struct admin *a = in->admin;
    struct doctor d = {.a = a, .x = x, .probe = &in->probe};
    *x = (struct explanation){.about = "cluster"};

    int status = inspection_run(in);
    if (!status) status = admin_metadata(a, (char *const[]){NULL}, 0, &d.meta);
    if (!status) status = explain_events(a, x, EVENTS_OF_CLIENTS, NULL, "clients that are refused");

    if (!status) {
        for (int32_t i = 0; i < d.meta.brokers_n; i++) check_address(&d, &d.meta.brokers[i]);
        explain_find_absentees(a, x);
        tell_silent_addresses(&d);
        tell_refusals(&d);
        for (int32_t i = 0; i < d.meta.brokers_n; i++) check_setup(&d, d.meta.brokers[i].node_id);
        status = why_add_verdict(in, x);
    }

    x->events.n = 0;
    inspection_free(in);
    return status;
}
