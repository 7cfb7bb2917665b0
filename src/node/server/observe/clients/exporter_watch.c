#include "node/server/observe/clients/exporter_watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/server/network/connection.h"
#include "node/server/network/request.h"

enum { RECENT_MS = 5 * 60 * 1000 }; /* for so long Prometheus uses a sample */

struct exporter_watch {
    struct mutex lock;
    int64_t exporter_until_ms, scraped_until_ms; /* monotonic: the last of each is recent until then */
    char host[EXPORTER_HOST];
    bool has_warned;
};

struct exporter_watch *exporter_watch_create(void) {
    struct exporter_watch *w = xcalloc(1, sizeof *w);
    mutex_init(&w->lock);
    return w;
}

void exporter_watch_free(struct exporter_watch *w) {
    if (!w) return;
    mutex_destroy(&w->lock);
    free(w);
}

void exporter_watch_request(struct exporter_watch *w, const struct request *r) {
    if (!r->conn || !kstr_is(r->client_id, "kafka_exporter")) return;

    mutex_lock(&w->lock);
    w->exporter_until_ms = clock_mono_ms() + RECENT_MS;
    snprintf(w->host, sizeof w->host, "%.*s", EXPORTER_HOST - 1, r->conn->peer.host);
    mutex_unlock(&w->lock);
}

void exporter_watch_scrape(struct exporter_watch *w) {
    int64_t now = clock_mono_ms();
    mutex_lock(&w->lock);
    w->scraped_until_ms = now + RECENT_MS;
    bool is_duplicated = now < w->exporter_until_ms;
    if (is_duplicated && !w->has_warned)
        LOG_WARN("http",
                 "kafka_exporter at %s reports the same metrics as this node, so dashboards count lag twice: "
                 "stop it, or scrape the nodes with /metrics?exporters=false",
                 w->host);
    w->has_warned = is_duplicated;
    mutex_unlock(&w->lock);
}

bool exporter_watch_is_duplicated(struct exporter_watch *w, char host[EXPORTER_HOST]) {
    int64_t now = clock_mono_ms();
    mutex_lock(&w->lock);
    bool is_duplicated = now < w->exporter_until_ms && now < w->scraped_until_ms;
    snprintf(host, EXPORTER_HOST, "%s", w->host);
    mutex_unlock(&w->lock);
    return is_duplicated;
}
