/* The mirrors that this node leads (node/server/links/copy/copier.h). A value that is not known has no
 * sample, so that it cannot be taken for 0. */
#include "node/server/links/copy/copier.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

/* Negative: not known. */
static double value_of(enum metric_id id, const struct copy_totals *t) {
    switch (id) {
    case METRIC_LINK_LAG_RECORDS: return (double)t->lag;
    case METRIC_LINK_LAG_SECONDS: return (double)t->lag_ms / 1000;
    case METRIC_LINK_BYTES: return (double)t->bytes;
    case METRIC_LINK_LOST: return (double)t->lost;
    default: return t->stopped;
    }
}

bool scrape_mirrors(struct scrape *s) {
    static const enum metric_id ids[] = {METRIC_LINK_LAG_RECORDS, METRIC_LINK_LAG_SECONDS, METRIC_LINK_BYTES,
                                         METRIC_LINK_LOST, METRIC_LINK_STOPPED};
    enum metric_id id = ids[s->family];
    size_t n;
    struct copy_totals *totals = copier_totals(s->node->copier, &n);

    if (n) metric_head(&s->out, id);
    for (size_t i = 0; i < n; i++) {
        const struct metric_label labels[] = {
            {"link", kstr_of(totals[i].link)}, {"topic", kstr_of(totals[i].topic)}, {0}};
        double value = value_of(id, &totals[i]);
        if (value >= 0) metric_sample(&s->out, id, labels, value);
    }

    copy_totals_free(totals, n);
    return n && (size_t)++s->family < sizeof ids / sizeof *ids;
}
