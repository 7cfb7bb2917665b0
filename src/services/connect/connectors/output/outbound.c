#include "services/connect/connectors/output/outbound.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "kafka/security/https.h"
#include "kafka/security/tls_context.h"
#include "services/connect/connectors/output/proxy.h"

enum { RESOLVE_EVERY_MS = 30000, SENTENCE_MAX = 4096, KEY_NAME_MAX = 80 };

#define CERTIFICATES "ssl.truststore.certificates"

/* HttpSinkConnector has Kafka's ssl.* keys after this prefix. The other sinks have only CERTIFICATES. */
static const char *tls_prefix(const struct connect_config *config) {
    return connect_key_find(config->keys, CERTIFICATES) ? "" : "https.";
}

/* NULL: the plug-in lacks the key or does not use it, or the value is empty. */
static const char *find_tls_value(const struct connect_config *config, const char *name) {
    char whole[KEY_NAME_MAX];
    snprintf(whole, sizeof whole, "%s%s", tls_prefix(config), name);
    const struct connect_key *key = connect_key_find(config->keys, whole);
    if (!key || key->flags & (CONNECT_IGNORED | CONNECT_UNSUPPORTED)) return NULL;

    const char *value = connect_config_text(config, whole);
    bool may_be_empty = !strcmp(name, "ssl.endpoint.identification.algorithm");
    return value && (*value || may_be_empty) ? value : NULL;
}

static const char *get_tls_key(const void *config, const char *name) {
    if (!strcmp(name, "ssl.truststore.type") && find_tls_value(config, CERTIFICATES)) return "PEM";
    if (!strcmp(name, "ssl.keystore.type") && find_tls_value(config, "ssl.keystore.key")) return "PEM";
    return find_tls_value(config, name);
}

static int enable_tls(struct http_client *client, const struct connect_config *config,
                      const struct connect_guards *guards, struct connect_error *error) {
    const char *trusted = find_tls_value(config, "ssl.truststore.location");
    const char *own = find_tls_value(config, "ssl.keystore.location");
    if ((trusted && connect_guard_path(guards, trusted, error)) ||
        (own && connect_guard_path(guards, own, error)))
        return OE_INVALID;

    struct tls_settings settings;
    struct strbuf why;
    tls_settings_read(&settings, get_tls_key, config);
    strbuf_init(&why, SENTENCE_MAX);

    int err = https_enable(client, &settings, &why);
    if (err) err = connect_fail(error, OE_INVALID, "%s", strbuf_str(&why));
    strbuf_free(&why);
    tls_settings_free(&settings);
    return err;
}

/* A problem is shown at the first store that is set. */
static void validate_tls(const struct connect_config *config, const struct connect_guards *guards,
                         struct connect_problems *problems) {
    static const char *const stores[] = {CERTIFICATES, "ssl.truststore.location", "ssl.keystore.location",
                                         "ssl.keystore.key", NULL};
    const char *const *store = stores;
    while (*store && !find_tls_value(config, *store)) store++;
    if (!*store) return;

    char key[KEY_NAME_MAX];
    snprintf(key, sizeof key, "%s%s", tls_prefix(config), *store);
    struct connect_error error;
    struct http_client *client = http_client_create(http_no_proxy);
    if (enable_tls(client, config, guards, &error)) connect_problem_add(problems, key, "%s", error.message);
    http_client_free(client);
}

void outbound_validate(const struct connect_config *config, const struct connect_guards *guards,
                       const char *url, const char *url_key, struct connect_problems *problems) {
    struct connect_addresses addresses;
    struct connect_error error;
    struct http_proxy proxy = {0};
    int port;

    /* A name that cannot be resolved now counts as an unreachable target: the task waits for it. */
    char *host = url_host(url, &port);
    if (connect_guard_host(guards, host ?: "", port, &addresses, &error) == OE_INVALID)
        connect_problem_add(problems, url_key, "%s", error.message);
    else if (output_proxy_read(config, guards, url, &proxy, &error))
        connect_problem_add(problems, output_proxy_key(config), "%s", error.message);
    free(proxy.host);
    free(host);
    validate_tls(config, guards, problems);
}

static int resolve_host(struct http_guard *guard, const char *host, int port,
                        const char *addresses[HTTP_ADDRESSES], const char **why) {
    struct outbound *outbound = container_of(guard, struct outbound, guard);

    if (clock_mono_ms() >= outbound->resolve_at_ms) {
        *why = outbound->refusal.message;
        int err =
            connect_guard_host(outbound->task->guards, host, port, &outbound->addresses, &outbound->refusal);
        if (err) return err;
        outbound->resolve_at_ms = clock_mono_ms() + RESOLVE_EVERY_MS;
    }

    int n = 0;
    for (; n < outbound->addresses.n && n < HTTP_ADDRESSES; n++) addresses[n] = outbound->addresses.at[n];
    return n;
}

int outbound_open(struct outbound *outbound, struct connect_task *task, const struct connect_config *config,
                  const char *url, struct connect_error *error) {
    *outbound =
        (struct outbound){http_client_create(http_no_proxy), task, {resolve_host, &task->is_stopping}};
    if (output_proxy_read(config, task->guards, url, &outbound->guard.proxy, error)) return OE_INVALID;

    http_client_set_guard(outbound->client, &outbound->guard);
    return url_is_https(url) ? enable_tls(outbound->client, config, task->guards, error) : 0;
}

int outbound_send(struct outbound *outbound, const struct http_request *request, const char *server,
                  struct http_response *response, struct connect_error *error) {
    size_t url_len = strlen(request->url);
    struct strbuf why;
    strbuf_init(&why, url_len + SENTENCE_MAX);

    int err = http_send(outbound->client, request, response, &why);
    if (err)
        err = connect_fail(error, err == OE_INVALID ? OE_INVALID : OE_AGAIN, "%s%s", server,
                           why.len > url_len ? why.s + url_len : " cannot be reached");
    strbuf_free(&why);
    return err;
}

bool outbound_wait(struct outbound *outbound, const struct connect_error *cause, int least_ms) {
    struct connect_task *task = outbound->task;
    outbound->resolve_at_ms = 0;
    return !atomic_load(&task->is_stopping) && task->wait(task, cause, least_ms);
}

void outbound_close(struct outbound *outbound) {
    http_client_free(outbound->client);
    free(outbound->guard.proxy.host);
}
