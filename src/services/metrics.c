/* GET /metrics, for a web process that no node speaks for. Like a node's, it needs no login; unlike that, it
 * names no topic, group or user, and no connector if visitors log in. */
#include "services/metrics.h"

#include "base/io/clock.h"
#include "base/io/process/process.h"
#include "services/host/host.h"
#include "services/routes.h"

void web_metrics_write(const struct service_host *host, struct metric_text *out) {
    struct web_figures *figures = host->figures;
    struct process_usage usage;
    process_usage(&usage);

    web_figures_write(figures, true, process_own_bytes(), out);
    if (!web_users_log_in(host->users) || figures->connect.hides_names)
        connect_figures_write(&figures->connect, true, clock_mono_ms(), clock_sleep_ms, out);
    metric_one(out, METRIC_RESIDENT, (double)usage.resident_bytes);
    metric_one(out, METRIC_CPU, usage.cpu_seconds);
    metric_one(out, METRIC_DESCRIPTORS, (double)usage.descriptors);
    metric_one(out, METRIC_DESCRIPTORS_MAX, (double)usage.descriptors_max);
    metric_one(out, METRIC_STARTED, usage.started);
}

void web_metrics(struct web_request *q) {
    struct metric_text out = {q->json.out};
    web_metrics_write(q->service_host, &out);
    q->json.out = out.text;
    q->type = "text/plain; version=0.0.4; charset=utf-8";
}
