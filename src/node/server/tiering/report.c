/* See report.h. */
#include "node/server/tiering/report.h"

#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/sort.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/tiering/internal.h"

enum {
    STALLED_MS = 45000,
    QUOTA_WAIT_MS = 10 * 60 * 1000, /* a reasonable quota may pause for minutes after a large segment */
};

/* false: the arena is full. */
static bool add_tier(struct tiering_report *report, const struct tiering *t, const struct tier *tier,
                     struct arena *arena) {
    const struct replica_topic *topic = tier->replica->topic;
    struct reported_tier *to = &report->tiers[report->tiers_n++];
    *to = (struct reported_tier){.topic = arena_strndup(arena, topic->name, (size_t)topic->name_len),
                                 .partition = tier->replica->index,
                                 .status = tier->status};

    for (int kind = 0; kind < JOB_KINDS; kind++) {
        const char *problem = tier->problems[kind];
        if (*problem) return to->topic && (to->problem = arena_strndup(arena, problem, strlen(problem)));
    }

    int64_t quota_ms = pace_wait_ms(&t->copy_quota, clock_mono_ms());
    bool is_held = quota_ms >= STALLED_MS && tier->status.figures[TIER_COPY_LAG_SEGMENTS] > 0;
    if (is_held && clock_wall_ms() + quota_ms - tier->status.waiting_since_ms >= QUOTA_WAIT_MS) {
        to->problem = arena_printf(
            arena, "remote.log.manager.copy.max.bytes.per.second allows no copy for the next %lld s",
            (long long)quota_ms / 1000);
        return to->topic && to->problem;
    }

    int64_t stalled_ms = object_store_stalled_ms(t->store);
    if (stalled_ms < STALLED_MS) return to->topic;

    to->problem =
        arena_printf(arena, "writes to the store have made no progress for %lld s; check its disk or mount",
                     (long long)stalled_ms / 1000);
    return to->topic && to->problem;
}

struct tier_finding finding_about(enum tier_finding_kind kind, const char *topic,
                                  const struct remote_partition *p, const struct stamp *stamp) {
    char folder[REMOTE_KEY_MAX];
    struct tier_finding finding = {
        .kind = kind,
        .partition = p->partition,
        .partitions = stamp->partitions > p->partition ? stamp->partitions : p->partition + 1,
        .retention_ms = stamp->number ? stamp->limits[DECIDED_RETENTION_MS].value : -1,
        .retention_bytes = stamp->number ? stamp->limits[DECIDED_RETENTION_BYTES].value : -1};

    remote_folder(p->topic, &p->topic_id, p->partition, folder);
    snprintf(finding.topic, sizeof finding.topic, "%s", topic);
    snprintf(finding.folder, sizeof finding.folder, "%.*s", (int)strcspn(folder, "/"), folder);
    return finding;
}

static void add_findings_of_tier(struct tier_findings *findings, const struct tier *tier) {
    const struct {
        enum tier_finding_kind kind;
        bool holds;
    } states[] = {{FINDING_FORGOTTEN_RETENTION, tier->keeps_retention},
                  {FINDING_OTHER_HISTORY, tier->has_other_history},
                  {FINDING_RETENTION_WAITS, tier->retention_waits},
                  {FINDING_UNPROVEN, tier->is_unproven && tier->check_failed},
                  {FINDING_AWAITS_STORE, tier->needs_store && tier->check_failed && !tier->is_unproven}};

    for (size_t i = 0; i < sizeof states / sizeof *states; i++)
        if (states[i].holds && !tier->dropped)
            vec_push(findings,
                     finding_about(states[i].kind, tier->replica->topic->name, &tier->stored, &tier->stamp));
}

static struct tier_finding finding_of_other_owner(const struct tiering *t) {
    char folder[OWN_NAME_MAX];
    struct tier_finding finding = {.kind = FINDING_OTHER_OWNER};
    snprintf(finding.folder, sizeof finding.folder, "%.255s", tiering_beat_folder(t, folder));
    return finding;
}

/* With the part's lock. false: the arena is full. */
static bool add_findings(struct tiering *t, struct arena *arena, struct tiering_report *report) {
    struct tier_findings all = {0};
    if (t->standing == STANDING_CLONED) vec_push(&all, (struct tier_finding){.kind = FINDING_CLONE});
    if (t->standing == STANDING_OTHER_OWNER) vec_push(&all, finding_of_other_owner(t));
    vec_each (finding, &t->forgotten) vec_push(&all, *finding);
    hashmap_each (const struct tier, tier, &t->tiers) add_findings_of_tier(&all, tier);

    report->findings = all.n ? arena_memdup(arena, all.at, (size_t)all.n * sizeof *all.at) : NULL;
    report->findings_n = all.n;
    vec_free(&all);
    return report->findings || !report->findings_n;
}

int tiering_report(struct tiering *t, struct arena *arena, struct tiering_report *report) {
    mutex_lock(&t->lock);
    *report =
        (struct tiering_report){.tiers = arena_calloc(arena, t->tiers.count + 1, sizeof *report->tiers),
                                .topics = arena_calloc(arena, t->counters.count + 1, sizeof *report->topics)};
    memcpy(report->totals, t->totals, sizeof t->totals);

    bool fits = report->tiers && report->topics && add_findings(t, arena, report);
    hashmap_each (const struct tier, tier, &t->tiers)
        if (fits && !tier->dropped) fits = add_tier(report, t, tier, arena);
    hashmap_each (const struct topic_counters, counters, &t->counters)
        if (fits) report->topics[report->topics_n++] = *counters;
    mutex_unlock(&t->lock);

    if (fits) sort_by_two(report->tiers, report->tiers_n, topic, partition);
    return fits ? 0 : OE_LIMIT;
}
