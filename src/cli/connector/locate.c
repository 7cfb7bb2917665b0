/* Finds a web process by the cluster alone: each broker reports its ottla.web.listeners.
 *
 * 1. The brokers of -b come first, because a connector for files stays on the host that takes the request.
 * 2. A listener on all addresses is reached by the broker's host, and one on loopback only from its machine.
 * 3. The web process must name the same cluster: behind a tunnel or a container's ports, the address may be
 *    that of another one. */
#include <stdlib.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/net/connect.h"
#include "base/io/net/http_client.h"
#include "base/io/process/machine.h"
#include "base/json/member.h"
#include "base/mem.h"
#include "cli/connector/connect_api.h"
#include "cli/text.h"
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"

#define LISTENERS_KEY "ottla.web.listeners"
#define ADVICE "specify a web process with --web URL"

enum { SOURCE_OF_FILE = 4, TIMEOUT_MS = 5000 };

struct search {
    struct connect_api *api;
    struct kstr cluster;
    bool has_listeners; /* some broker has reported one */
    bool is_denied;
    char *first_failure;
};

struct broker {
    int32_t id;
    const char *host;
    bool is_named; /* by -b */
};

static void keep_failure(struct search *search, const char *why) {
    if (!search->first_failure) search->first_failure = xstrdup(why ?: "out of memory");
}

/* NULL: the broker has none, or does not report it. */
static const char *ask_listeners(struct search *search, const struct broker *broker) {
    struct connect_api *api = search->api;
    struct kstr key = KSTR(LISTENERS_KEY);
    struct describe_configs_request_describe_configs_resource resource = {
        .resource_type = CONFIG_BROKER,
        .resource_name = kstr_of(arena_printf(&api->arena, "%d", broker->id)),
        .configuration_keys = &key,
        .configuration_keys_n = 1};
    struct describe_configs_request request = {.resources = &resource, .resources_n = 1};
    struct describe_configs_response response;
    struct client_call call = {.key = API_DESCRIBE_CONFIGS,
                               .target = CLIENT_NODE,
                               .node = broker->id,
                               .request = &request,
                               .response = &response,
                               .arena = &api->arena,
                               .timeout_ms = api->timeout_ms};
    if (client_do(api->admin->client, &call) || response.results_n != 1) return NULL;

    search->is_denied |= response.results->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < response.results->configs_n; i++) {
        const struct describe_configs_response_describe_configs_resource_result *config =
            &response.results->configs[i];
        if (kstr_equal(config->name, key) && config->config_source == SOURCE_OF_FILE && config->value.len > 0)
            return arena_strndup(&api->arena, config->value.s, (size_t)config->value.len);
    }
    return NULL;
}

static bool is_this_machine(const char *host) {
    char name[MACHINE_NAME];
    machine_name(name);
    size_t len = strlen(name);
    return connect_is_loopback(host) || (!strncasecmp(host, name, len) && (!host[len] || host[len] == '.'));
}

/* listener: "HTTP://HOST:PORT". NULL: it cannot be reached from here. */
static const char *url_of_listener(struct search *search, const struct broker *broker, const char *listener) {
    struct arena *arena = &search->api->arena;
    const char *scheme_end = strstr(listener, "://"), *port = strrchr(listener, ':');
    if (!scheme_end || port == scheme_end) return NULL;

    const char *host = scheme_end + strlen("://");
    host += *host == '[';
    host = arena_strndup(arena, host, (size_t)(port - host) - (port > host && port[-1] == ']'));
    if (!host) return NULL;

    if (!*host || !strcmp(host, "0.0.0.0") || !strcmp(host, "::")) host = broker->host;
    if (connect_is_loopback(host) && !is_this_machine(broker->host)) {
        keep_failure(search,
                     arena_printf(arena, "the web process of broker %d listens only on its own machine, %s",
                                  broker->id, broker->host));
        return NULL;
    }

    const char *scheme = url_is_https(listener) ? "https" : "http";
    return arena_printf(arena, strchr(host, ':') ? "%s://[%s]%s" : "%s://%s%s", scheme, host, port);
}

static bool serves_cluster(struct search *search, const char *url) {
    struct connect_api *api = search->api;
    api->url = url;

    const struct jvalue *root = connect_api_ask(api, "GET", "/", NULL);
    if (root && kstr_is(search->cluster, jvalue_text_or_empty(root, "kafka_cluster_id"))) return true;

    if (root) strbuf_addf(&api->why, "%s serves another cluster", url);
    keep_failure(search, strbuf_str(&api->why));
    return false;
}

static bool try_broker(struct search *search, const struct broker *broker) {
    const char *list = ask_listeners(search, broker);
    search->has_listeners |= list != NULL;

    for (struct kstr item; list && text_next_item(&list, &item);) {
        item = text_strip(item);
        const char *listener = arena_strndup(&search->api->arena, item.s, (size_t)item.len);
        const char *url = listener ? url_of_listener(search, broker, listener) : NULL;
        if (url && serves_cluster(search, url)) return true;
    }
    return false;
}

static struct broker read_broker(struct connect_api *api, const struct metadata_response *metadata,
                                 int32_t i) {
    struct broker broker = {metadata->brokers[i].node_id, admin_cstr(api->admin, metadata->brokers[i].host)};
    char *address =
        xasprintf(strchr(broker.host, ':') ? "[%s]:%d" : "%s:%d", broker.host, metadata->brokers[i].port);

    const char *list = admin_bootstrap(api->c);
    for (struct kstr item; text_next_item(&list, &item);)
        broker.is_named |= kstr_is(text_strip(item), address);
    broker.is_named |= is_this_machine(broker.host) && !cli_has(api->c, "bootstrap-server");
    free(address);
    return broker;
}

static bool try_brokers(struct search *search, const struct metadata_response *metadata, bool are_named) {
    for (int32_t i = 0; i < metadata->brokers_n; i++) {
        struct broker broker = read_broker(search->api, metadata, i);
        if (broker.is_named == are_named && try_broker(search, &broker)) return true;
    }
    return false;
}

static int explain_failure(const struct search *search) {
    struct strbuf *why = &search->api->why;
    strbuf_reset(why);

    if (search->has_listeners) {
        strbuf_addf(why, "no web process can be used: %s; or " ADVICE,
                    search->first_failure ?: LISTENERS_KEY " cannot be understood");
        return OE_CLOSED;
    }
    if (search->is_denied)
        strbuf_adds(why, "finding a web process needs DESCRIBE_CONFIGS on the cluster; " ADVICE);
    else
        strbuf_adds(
            why, "connectors run in a web process, and none was found through the brokers: set " LISTENERS_KEY
                 "=HTTP://127.0.0.1:8080 in server.properties, or " ADVICE);
    return OE_NOTFOUND;
}

int connect_api_locate(struct connect_api *api) {
    struct metadata_request request;
    struct metadata_response metadata;
    metadata_request_init(&request);
    request.topics_n = 0;
    struct client_call call = {
        .key = API_METADATA, .request = &request, .response = &metadata, .arena = &api->arena};
    if (client_do(api->admin->client, &call)) {
        strbuf_adds(&api->why, client_why(api->admin->client));
        return OE_CLOSED;
    }

    /* One node that hangs must leave time for the others. */
    int timeout_ms = api->timeout_ms;
    if (metadata.brokers_n > 1 && timeout_ms > TIMEOUT_MS) api->timeout_ms = TIMEOUT_MS;

    struct search search = {api, metadata.cluster_id};
    bool is_found = try_brokers(&search, &metadata, true) || try_brokers(&search, &metadata, false);
    int err = is_found ? 0 : explain_failure(&search);
    api->timeout_ms = timeout_ms;
    free(search.first_failure);
    return err;
}
