#include "services/connect/connectors/output/outbound.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "kafka/security/https.h"
#include "kafka/security/tls_context.h"

enum { RESOLVE_EVERY_MS = 30000, SENTENCE_MAX = 4096 };

/* Of the ssl.* keys, none that names a file. */
static const char *get_tls_key(const void *config, const char *name) {
    const char *certificates = connect_config_text(config, "ssl.truststore.certificates");
    if (!certificates || !*certificates) return NULL;
    if (!strcmp(name, "ssl.truststore.type")) return "PEM";
    return strcmp(name, "ssl.truststore.certificates") ? NULL : certificates;
}

static int enable_tls(struct http_client *client, const struct connect_config *config,
                      struct connect_error *error) {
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

void outbound_validate(const struct connect_config *config, const struct connect_guards *guards,
                       const char *url, const char *url_key, struct connect_problems *problems) {
    struct connect_addresses addresses;
    struct connect_error error;
    int port;

    /* A name that cannot be resolved now is a target that is away: the task waits for it. */
    char *host = url_host(url, &port);
    if (connect_guard_host(guards, host ?: "", port, &addresses, &error) == OE_INVALID)
        connect_problem_add(problems, url_key, "%s", error.message);
    free(host);

    if (!get_tls_key(config, "ssl.truststore.certificates")) return;
    struct http_client *client = http_client_create(http_no_proxy);
    if (enable_tls(client, config, &error))
        connect_problem_add(problems, "ssl.truststore.certificates", "%s", error.message);
    http_client_free(client);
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
    http_client_set_guard(outbound->client, &outbound->guard);
    return url_is_https(url) ? enable_tls(outbound->client, config, error) : 0;
}

bool outbound_wait(struct outbound *outbound, const struct connect_error *cause, int least_ms) {
    struct connect_task *task = outbound->task;
    outbound->resolve_at_ms = 0;
    return !atomic_load(&task->is_stopping) && task->wait(task, cause, least_ms);
}

void outbound_close(struct outbound *outbound) { http_client_free(outbound->client); }
