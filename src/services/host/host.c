#include "services/host/host.h"

#include "base/err.h"

enum { WORKERS = 32 };

static int open_single_sign_on(struct service_host *host, const struct config_layer *settings,
                               struct strbuf *error) {
    /* Otherwise all who have an account at the provider would share one user's rights, and leave no trace of
     * who they are. */
    if (!web_users_log_in(host->users)) {
        strbuf_adds(error, CONFIG_OIDC
                    "issuer: single sign-on logs each person in to the cluster. Connect to "
                    "a listener with SASL and OAUTHBEARER (security.protocol=SASL_SSL), and leave out "
                    "--login, sasl.username and sasl.jaas.config");
        return OE_INVALID;
    }

    struct oidc_provider *provider;
    int err = oidc_provider_open(&host->settings.oidc, settings, &provider, error);
    if (!err) oidc_flow_init(&host->oidc, provider);
    return err;
}

int service_host_open(struct service_host *host, const struct web_cluster *cluster,
                      const struct config_layer *settings, struct strbuf *error) {
    int err = web_settings_read(&host->settings, settings, error);
    if (!err) err = web_users_create(cluster, &host->settings, &host->users, error);
    if (!err && host->settings.oidc.is_enabled) err = open_single_sign_on(host, settings, error);
    return err;
}

int service_host_start(struct service_host *host) {
    host->workers = workers_create(WORKERS);
    host->waiting = waiting_create();
    return host->waiting ? 0 : OE_LIMIT;
}

void service_host_stop(struct service_host *host) {
    waiting_close(host->waiting);
    if (host->workers) workers_destroy(host->workers);
}

void service_host_free(struct service_host *host) {
    waiting_free(host->waiting);
    web_users_free(host->users);
    oidc_provider_free(host->oidc.provider);
}
