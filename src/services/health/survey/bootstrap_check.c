#include "services/health/survey/bootstrap_check.h"

#include "api/metadata.h"
#include "base/io/clock.h"

enum { ADDRESSES_MAX = 64, FENCED_MS = 500 };

static const char separators[] = ", \t\r\n";

const char *address_text(struct arena *arena, struct kstr host, int port) {
    bool is_ipv6 = host.len > 0 && memchr(host.s, ':', (size_t)host.len);
    const char *text = arena_printf(arena, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", host.len, host.s, port);
    return text ? text : "";
}

static const struct seen_node *node_at(const struct probe_result *probe, const char *address) {
    for (const struct seen_node *n = probe->nodes; n < probe->nodes + probe->nodes_n; n++)
        if (n->address && !strcmp(n->address, address)) return n;
    return NULL;
}

/* Nodes that were each formatted with --standalone and the same id are separate clusters, too: they have no
 * running broker in common. A node that has just started may list none at all. */
static bool is_same_cluster(const struct probe_result *probe, const struct metadata_response *answer) {
    if (!kstr_is(answer->cluster_id, probe->cluster)) return false;

    for (int32_t i = 0; i < answer->brokers_n; i++) {
        const struct seen_node *node = probe_find_node(probe, answer->brokers[i].node_id);
        if (node && !node->fenced) return true;
    }
    return !answer->brokers_n;
}

/* Returns whether something is wrong with the address. */
static bool ask_address(const struct client_options *o, const struct probe_result *probe, struct arena *arena,
                        const struct client_address *address, struct seen_address *out) {
    /* A fenced broker is hardly there, unless it has been formatted as a new cluster. */
    *out = (struct seen_address){address_text(arena, kstr_of(address->host), address->port)};
    const struct seen_node *known = node_at(probe, out->text);
    if (known && !known->fenced) return false;
    int64_t deadline = clock_mono_ms() + (known ? FENCED_MS : o->timeout_ms);

    struct client_connection c;
    struct metadata_request request = {0};
    struct metadata_response answer;
    client_connection_init(&c, o->client_id, o->max_response, o->security);
    int version = client_connection_open(&c, address, deadline) ? -1 : client_version(&c, API_METADATA, -1);
    bool answers = version >= 0 &&
                   !client_exchange(&c, API_METADATA, (int16_t)version, &request, &answer, arena, deadline);
    client_connection_close(&c);

    if (!answers) {
        out->failure = arena_printf(arena, "%s", c.why);
        return !known && out->failure;
    }
    if (answer.cluster_id.len <= 0) return false;

    out->cluster = arena_strndup(arena, answer.cluster_id.s, (size_t)answer.cluster_id.len);
    if (out->cluster && answer.brokers_n)
        out->cluster = arena_printf(arena, "%s with broker %d", out->cluster, answer.brokers->node_id);
    out->is_foreign = !is_same_cluster(probe, &answer);
    return out->is_foreign && out->cluster;
}

struct seen_address *bootstrap_check(const struct client_options *o, const struct probe_result *probe,
                                     struct arena *arena, int *n) {
    struct seen_address *wrong = arena_calloc(arena, ADDRESSES_MAX, sizeof *wrong);
    const char *first = o->bootstrap + strspn(o->bootstrap, separators);
    *n = 0;

    for (const char *at = first, *next; wrong && *at && *n < ADDRESSES_MAX; at = next) {
        size_t length = strcspn(at, separators);
        next = at + length + strspn(at + length, separators);

        struct client_address address;
        bool is_only_one = at == first && !*next;
        if (!is_only_one && !client_address_parse(at, length, &address))
            *n += ask_address(o, probe, arena, &address, &wrong[*n]);
    }
    return wrong;
}
