/* Jobs with random group names leave groups behind, which stay until their offsets expire. So that the cost
 * of a survey follows the groups that are in use, it tells two kinds apart:
 *
 *   active    has members, an alert, or consumers that use assign(); or has had one of these lately, or a
 *             recent event at its coordinator. It is judged in every survey.
 *   dormant   any other. A web process judges them in turn. A single survey judges as many as it has time
 *             for. */
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "kafka/wire/acl.h"
#include "services/health/survey/survey_groups.h"

enum {
    DORMANT_A_SURVEY = 2000, /* in the whole cluster; so many are no burden */
    /* A group stays active until the rules have seen what follows from the loss of its members. */
    ACTIVE_MS = EVENT_RECENT_MS,
};

typedef struct list_groups_response_listed_group listed;

/* An entry of the surveyor's active_groups. */
struct active_group {
    int64_t until_ms; /* monotonic */
    char label[];
};

/* ---- active groups ---- */

static void mark_active(struct surveyor *s, const char *label, int64_t ago_ms) {
    size_t len = strlen(label);
    struct active_group *group = hashmap_get(&s->active_groups, label, len);
    if (!group) {
        group = xcalloc(1, sizeof *group + len + 1);
        memcpy(group->label, label, len);
        hashmap_put(&s->active_groups, group->label, len, group);
    }

    int64_t until_ms = clock_mono_ms() + ACTIVE_MS - ago_ms;
    if (until_ms > group->until_ms) group->until_ms = until_ms;
}

void group_survey_renew_active(struct group_survey *g) {
    struct hashmap *active = &g->s->active_groups;
    int64_t now_ms = clock_mono_ms();
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(active, &i));) {
        struct active_group *group = e->value;
        if (group->until_ms > now_ms) continue;
        free(hashmap_del(active, group->label, strlen(group->label)));
        i--;
    }

    for (int i = 0; i < g->choice->also_n; i++) mark_active(g->s, g->choice->also[i], 0);
}

void group_survey_note_activity(struct group_survey *g, const char *label, const struct group_lag *lag) {
    if (lag->facts.left_ms >= 0 && lag->facts.left_ms < ACTIVE_MS)
        mark_active(g->s, label, lag->facts.left_ms);
    for (int32_t i = 0; i < lag->view.partitions_n; i++)
        if (lag->partitions[i].has_outside_readers) {
            mark_active(g->s, label, 0);
            return;
        }
}

/* Members may come and go between two surveys, as those of a crashing service do. */
static void note_events(struct surveyor *s, struct arena *scratch, const struct describe_causes_response *r) {
    for (const struct describe_causes_response_event *e = r->events; e < r->events + r->events_n; e++) {
        int64_t ago_ms = e->last_ms < r->now_ms ? r->now_ms - e->last_ms : 0;
        if (e->resource_type == ACL_GROUP && e->resource.len > 0 && ago_ms < ACTIVE_MS)
            mark_active(s, label_of_name(scratch, e->resource), ago_ms);
    }
}

int32_t group_survey_put_active_first(struct group_survey *g, listed *groups, int32_t n,
                                      const struct describe_causes_response *events) {
    struct arena labels;
    arena_init(&labels, SIZE_MAX);
    if (events->events_n) note_events(g->s, &labels, events);

    int32_t active = 0;
    for (int32_t i = 0; i < n; i++) {
        const char *label = label_of_name(&labels, groups[i].group_id);
        if (!kstr_is(groups[i].group_state, "Empty")) mark_active(g->s, label, 0);
        if (!hashmap_get(&g->s->active_groups, label, strlen(label))) continue;

        listed first_dormant = groups[active];
        groups[active++] = groups[i];
        groups[i] = first_dormant;
    }
    arena_free(&labels);
    return active;
}

/* ---- dormant groups ---- */

bool group_survey_are_many(const struct group_survey *g, int32_t dormant) {
    return dormant > DORMANT_A_SURVEY / g->out->brokers_n;
}

/* A group's turn follows from its name. The number of turns is a power of two, so that it seldom changes. */
int32_t group_survey_keep_turn(const struct group_survey *g, listed *dormant, int32_t n) {
    uint32_t turns = 1;
    while (group_survey_are_many(g, n / (int32_t)turns)) turns *= 2;

    int32_t kept = 0;
    for (int32_t i = 0; i < n; i++)
        if (hash_bytes(dormant[i].group_id.s, (size_t)dormant[i].group_id.len, 0) % turns ==
            g->s->surveys % turns)
            dormant[kept++] = dormant[i];
    return kept;
}

static bool is_partition_uneventful(const struct group_lag *lag, const struct partition_facts *p) {
    enum lag_cause cause = lag_cause_of(&lag->facts, p);
    struct loss_account losses = lag_losses(&lag->facts, p, 0);
    return (cause == CAUSE_NONE || cause == CAUSE_GONE || cause == CAUSE_UNSUBSCRIBED) &&
           !loss_account_total(&losses) && !p->queue.obstacle && !p->outside_ran_ms;
}

/* This follows the rules of checks_groups.c that look at groups without members. */
bool group_survey_is_uneventful(const struct group_survey *g, const char *label,
                                const struct group_lag *lag) {
    const struct group_facts *facts = &lag->facts;
    bool may_be_paused = kstr_after(kstr_of(label), "connect-").len > 0 || lag_query_of_group(label).len > 0;
    bool has_failed = facts->timed_out || facts->exceeded_poll_ms || group_churns(facts);
    bool has_run_long = facts->left_ms >= 0 && facts->awake_ms - facts->left_ms > g->choice->brief_run_ms;
    if (g->choice->all || facts->members || may_be_paused || has_failed || has_run_long) return false;

    for (int32_t i = 0; i < lag->view.partitions_n; i++)
        if (!is_partition_uneventful(lag, &lag->partitions[i])) return false;
    return true;
}
