#include "services/host/host.h"

#include "base/err.h"

enum { WORKERS = 32 };

int service_host_open(struct service_host *host, const struct web_cluster *cluster,
                      const struct config_layer *settings, struct strbuf *error) {
    int err = web_settings_read(&host->settings, settings, error);
    if (err) return err;
    return web_users_create(cluster, &host->settings, &host->users, error);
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
}
