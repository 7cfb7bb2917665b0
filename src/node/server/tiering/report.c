/* See report.h. */
#include "node/server/tiering/report.h"

#include "base/err.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/tiering/internal.h"

static int by_name(const void *a, const void *b) {
    const struct reported_tier *x = a, *y = b;
    int order = strcmp(x->topic, y->topic);
    return order ? order : x->partition - y->partition;
}

/* false: the arena is full. */
static bool add_tier(struct tiering_report *report, const struct tier *tier, struct arena *arena) {
    const struct replica_topic *topic = tier->replica->topic;
    struct reported_tier *to = &report->tiers[report->tiers_n++];
    *to = (struct reported_tier){.topic = arena_strndup(arena, topic->name, (size_t)topic->name_len),
                                 .partition = tier->replica->index,
                                 .status = tier->status};

    for (int kind = 0; kind < JOB_KINDS; kind++) {
        const char *problem = tier->problems[kind];
        if (*problem) return to->topic && (to->problem = arena_strndup(arena, problem, strlen(problem)));
    }
    return to->topic;
}

int tiering_report(struct tiering *t, struct arena *arena, struct tiering_report *report) {
    mutex_lock(&t->lock);
    *report =
        (struct tiering_report){.tiers = arena_calloc(arena, t->tiers.count + 1, sizeof *report->tiers),
                                .topics = arena_calloc(arena, t->counters.count + 1, sizeof *report->topics)};
    memcpy(report->totals, t->totals, sizeof t->totals);

    bool fits = report->tiers && report->topics;
    hashmap_each (const struct tier, tier, &t->tiers)
        if (fits && !tier->dropped) fits = add_tier(report, tier, arena);
    hashmap_each (const struct topic_counters, counters, &t->counters)
        if (fits) report->topics[report->topics_n++] = *counters;
    mutex_unlock(&t->lock);

    if (fits) qsort(report->tiers, (size_t)report->tiers_n, sizeof *report->tiers, by_name);
    return fits ? 0 : OE_LIMIT;
}
