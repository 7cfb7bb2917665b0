#include "services/collect/exporter.h"

#include "base/io/process/process.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "services/host/metrics_server.h"

enum { TEXT_MAX = 256 << 20 };

struct exporter {
    struct metrics_server *server;
    struct mutex lock; /* protects the text */
    struct strbuf text;
};

/* On the server's threads. */
static void write_metrics(void *exporter, struct metric_text *out) {
    struct exporter *e = exporter;
    metric_one(out, METRIC_RESIDENT, (double)process_resident_bytes());
    metric_one(out, METRIC_CPU, (double)process_cpu_ms() / 1000);

    mutex_lock(&e->lock);
    strbuf_add(&out->text, e->text.s, e->text.len);
    mutex_unlock(&e->lock);
}

struct exporter *exporter_start(const char *address, struct strbuf *error) {
    struct exporter *e = xcalloc(1, sizeof *e);
    mutex_init(&e->lock);
    strbuf_init(&e->text, TEXT_MAX);

    e->server = metrics_server_start(address, (struct metrics_source){"collect", write_metrics, e}, error);
    if (e->server) return e;
    exporter_stop(e);
    return NULL;
}

void exporter_update(struct exporter *e, struct agent_status *status) {
    mutex_lock(&e->lock);
    strbuf_reset(&e->text);
    status_to_metrics(status, &e->text);
    mutex_unlock(&e->lock);
}

void exporter_stop(struct exporter *e) {
    if (!e) return;

    metrics_server_stop(e->server);
    mutex_destroy(&e->lock);
    strbuf_free(&e->text);
    free(e);
}
