/* What the remote reader has done (node/replica/remote/reader.h), for each topic that has needed it. */
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

static const enum metric_id families[REMOTE_COUNTS] = {
    [REMOTE_FETCH_BYTES] = METRIC_REMOTE_FETCH_BYTES,
    [REMOTE_FETCH_REQUESTS] = METRIC_REMOTE_FETCH_REQUESTS,
    [REMOTE_FETCH_ERRORS] = METRIC_REMOTE_FETCH_ERRORS,
    [REMOTE_START_OVERS] = METRIC_REMOTE_AUX_REQUESTS,
    [REMOTE_START_OVER_ERRORS] = METRIC_REMOTE_AUX_ERRORS,
};

bool scrape_remote_reads(struct scrape *s) {
    if (!s->node->tiering) return false;
    enum metric_id id = families[s->family];
    int64_t all = 0;

    metric_head(&s->out, id);
    for (size_t i = 0; i < s->replicas_n; i++) {
        const struct replica_topic *t = s->replicas[i]->topic;
        if (i && s->replicas[i - 1]->topic == t) continue;
        if (!t->remote[REMOTE_FETCH_REQUESTS] && !t->remote[REMOTE_START_OVERS]) continue;

        const struct metric_label labels[] = {{"topic", {t->name, t->name_len}}, {0}};
        int64_t count = t->remote[s->family];
        metric_int(&s->out, id, labels, count);
        all += count;
    }
    metric_int(&s->out, id, NULL, all);
    return ++s->family < REMOTE_COUNTS;
}
