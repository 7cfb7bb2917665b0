/* The figures of the node's web process, if it has one. */
#include "base/io/clock.h"
#include "base/io/process/child.h"
#include "base/metrics/web.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

bool scrape_web(struct scrape *s) {
    const struct web_figures *figures = s->node->web;
    if (!figures) return false;

    int pid = figures->pid;
    web_figures_write(figures, web_figures_is_serving(figures, clock_mono_ms()), pid ? child_memory(pid) : 0,
                      &s->out);
    return false;
}
