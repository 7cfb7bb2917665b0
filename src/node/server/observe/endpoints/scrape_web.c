/* The figures of the node's web process, if it has one. */
#include "base/io/clock.h"
#include "base/io/process/child.h"
#include "base/metrics/web.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

bool scrape_web(struct scrape *s) {
    struct web_figures *figures = s->node->web;
    if (!figures) return false;

    int pid = figures->pid;
    int64_t now = clock_mono_ms();
    bool is_up = web_figures_is_serving(figures, now);
    web_figures_write(figures, is_up, pid ? child_memory(pid) : 0, &s->out);
    if (is_up) connect_figures_write(&figures->connect, s->options.aliases, now, clock_sleep_ms, &s->out);
    return false;
}
