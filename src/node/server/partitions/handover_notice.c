#include "node/server/partitions/handover_notice.h"

#include <stdlib.h>

#include "base/id_list.h"
#include "base/io/clock.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/ranking.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"

/* It outlasts a failover of the controller. One of Apache Kafka never hands over, so it must end. */
enum { NOTICE_MS = 30000 };

static bool has_more_demotions(const struct config_set *keys, const struct config_set *than) {
    for (int32_t i = 0; keys && i < keys->n; i++)
        if (ranking_demoted_by(keys->entries[i].name) >= 0 && !config_set_get(than, keys->entries[i].name))
            return true;
    return false;
}

static bool changes_ranks(const struct image_delta *delta) {
    for (const struct config_change *c = delta->configs; c && c < delta->configs + delta->configs_n; c++) {
        if (!ranking_has_same_racks(c->before, c->after)) return true;
        if (c->type != CONFIG_BROKER) continue;
        if (has_more_demotions(c->before, c->after) || has_more_demotions(c->after, c->before)) return true;
    }
    return false;
}

static void review_replica(const struct node *n, const struct image_delta *delta, const struct topic *t,
                           struct replica *replica) {
    const struct partition *p = topic_partition(t, replica->index);
    struct ranking now = ranking_of_topic(delta->after, t), before = ranking_of_topic(delta->before, t);
    int32_t preferred = p ? ranking_best(&now, p->replicas, p->replicas_n) : NO_LEADER;

    /* A replica that has lost its leadership may take records until its new role has been applied. */
    if (!p || p->leader != n->id) return;
    if (preferred == n->id) {
        replica->handover_until_ms = 0;
        return;
    }

    /* Among equals, a partition goes back only when its preferred leader or its racks have just changed. */
    bool has_changed = preferred != ranking_best(&before, p->replicas, p->replicas_n) ||
                       !kstr_equal(now.racks, before.racks);
    bool can_return = id_list_has(p->isr, p->isr_n, preferred);
    if (ranking_outranks_leader(&now, n->id, p->isr, p->isr_n) || (can_return && has_changed))
        replica->handover_until_ms = clock_mono_ms() + NOTICE_MS;
    else if (!can_return)
        replica->handover_until_ms = 0;
}

static void review_all(const struct node *n, const struct image_delta *delta) {
    size_t count;
    struct replica **all = replicas_all(n->partitions->replicas, &count);
    for (size_t i = 0; i < count; i++) {
        const struct topic *t = image_topic_by_id(delta->after, &all[i]->topic->id);
        if (t) review_replica(n, delta, t, all[i]);
        replica_unref(all[i]);
    }
    free(all);
}

static void review_changed(const struct node *n, const struct image_delta *delta,
                           struct topic_change *change) {
    const struct topic *t = change->after;
    struct ranking ranking = ranking_of_topic(delta->after, t);
    if (!ranking.demotions && ranking.racks.len <= 0) return; /* all rank alike; an earlier notice runs out */

    vec_each (p, &change->partitions) {
        struct replica *replica =
            replicas_get(n->partitions->replicas, t->name, (size_t)t->name_len, p->index);
        if (!replica) continue;

        review_replica(n, delta, t, replica);
        replica_unref(replica);
    }
}

void handover_notice_apply(struct node *n, const struct image_delta *delta) {
    if (changes_ranks(delta)) {
        review_all(n, delta);
        return;
    }

    for (int32_t i = 0; i < delta->topics_n; i++)
        if (delta->topics[i].after) review_changed(n, delta, &delta->topics[i]);
}
