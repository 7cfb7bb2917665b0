/* Why each group of this coordinator is behind, and how often it has rebalanced, from what scrape_groups has
 * gathered. A group has no cause if it seems to keep up while the lag of some partition is not known. */
#include "node/server/coordination/lags.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/observe/progress/lag_causes.h"

enum { GROUPS_A_PIECE = 64, HURRIED_MS = 2 };

static void add_cause(struct scrape *s, struct kstr group, enum lag_cause cause) {
    const struct metric_label labels[] = {{"group", group}, {"cause", kstr_of(lag_cause_names[cause])}, {0}};
    if (cause != CAUSE_UNKNOWN) metric_int(&s->out, METRIC_GROUP_LAG_CAUSE, labels, 1);
}

bool scrape_causes(struct scrape *s) {
    const struct group_lags *l = s->lags;
    if (!l->causes) lag_causes_judge(s->node, s->image, l->locked ? HURRIED_MS : s->lock_timeout_ms, s->lags);
    if (!s->at) metric_head(&s->out, s->family ? METRIC_GROUP_REBALANCES : METRIC_GROUP_LAG_CAUSE);

    for (int n = 0; n < GROUPS_A_PIECE && s->at < (size_t)l->groups_n; n++, s->at++) {
        const struct metric_label labels[] = {{"group", l->groups[s->at].group_id}, {0}};
        if (!s->family)
            add_cause(s, labels->value, l->causes[s->at]);
        else if (l->progress[s->at])
            metric_int(&s->out, METRIC_GROUP_REBALANCES, labels, l->progress[s->at]->rebalances);
    }

    if (s->at < (size_t)l->groups_n) return true;
    s->at = 0;
    return !s->family++;
}
