/* The rules about work that the cluster does by itself: continuous queries, reassignments, catching up,
 * repairs and compaction. See checks.h. */
#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"
#include "services/health/rules/symptom_words.h"

static void note_unread_queries(struct look *l) {
    l->is_blind = !l->survey->queries.is_known;
    if (l->is_blind)
        l->why_blind = "the topic __ottla_queries does not answer, or needs the right to read it";
}

/* Their errors are left to SQL, because those may quote a record. */
void check_queries(struct look *l) {
    const struct seen_queries *q = &l->survey->queries;
    int failing = q->failed + q->retrying;
    note_unread_queries(l);
    if (!failing) return;

    const char *summary =
        look_text(l, "%d continuous %s failing", failing, failing == 1 ? "query is" : "queries are");
    if (q->failing_n)
        summary = look_text(l, "%s (%s%s)", summary, q->failing->name, failing > 1 ? ", …" : "");

    const char *cause = q->failed
                            ? "a query in the state `failed` stays stopped until it is replaced or resumed"
                            : "a query in the state `retrying` continues by itself once the cause is gone";
    if (q->failing_n && q->failing->missing)
        cause = look_text(l, "%s needs topic %s, which was not found%s; %s", q->failing->name,
                          q->failing->missing, symptom_change_behind(l, q->failing->missing, "UNKNOWN_TOPIC"),
                          cause);
    look_found(l, &(struct subject){0}, summary, cause, NULL);
}

/* The name of a query is part of its group's, so whoever may see the label may know it. */
void check_query_not_running(struct look *l) {
    const struct seen_queries *all = &l->survey->queries;
    note_unread_queries(l);

    for (const struct seen_idle_query *q = all->idle; q < all->idle + all->idle_n; q++) {
        if (q->idle_ms < 0) look_blind(l, LABEL_GROUP, q->group);
        if (q->idle_ms < l->values->threshold * 1000) continue;

        look_found(
            l, &(struct subject){.labels[LABEL_GROUP] = q->group},
            look_text(l, "no process runs the continuous query %s", q->name),
            "no web process with a SQL listener is running, its process hangs, or the user in "
            "ottla.sql.continuous.username is unset, deleted or refused",
            "# see the log of a node with ottla.sql.listeners; the query will continue where it stopped");
    }
}

/* The moves are judged together, because under a throttle one partition may wait long for the others. */
void check_moves_stalled(struct look *l) {
    const struct seen_moves *moves = &l->survey->moves;
    l->is_blind = moves->is_unknown;
    if (l->is_blind) return;

    struct standstill {
        struct seen_moves moves;
        int64_t since_ms;
    } *p = look_past(l, &(struct subject){0}, sizeof *p, true);
    if (p->moves.partitions != moves->partitions || p->moves.copied_bytes != moves->copied_bytes)
        *p = (struct standstill){*moves, l->now.mono_ms};

    int64_t stalled_ms = l->now.mono_ms - p->since_ms;
    if (stalled_ms < moves->stalled_ms) stalled_ms = moves->stalled_ms;
    if (!moves->partitions || stalled_ms < l->values->window_ms) return;

    look_found(l, &(struct subject){0},
               look_text(l, "the reassignment of %s has copied nothing for %s",
                         look_count(l, moves->partitions, "partition"), look_duration(l, stalled_ms)),
               "the throttle is too low, or a new replica's broker is down, full or cut off from the leader",
               NULL);
}

static bool is_long_stall(const struct look *l, int64_t stalled_ms) {
    return stalled_ms > 0 && stalled_ms >= l->values->threshold * 1000;
}

void check_catch_up_stalled(struct look *l) {
    for (int i = 0; i < l->survey->brokers_n; i++) {
        const struct seen_broker *b = &l->survey->brokers[i];
        if (!b->up || !b->behind || b->is_receiving || !is_long_stall(l, b->catch_up_stalled_ms)) continue;

        look_blame(l, &(struct node_set){{b->id}, 1});
        look_found_on_node(l, b->id,
                           look_text(l, "broker %d is behind in %s, and has copied nothing there for %s",
                                     b->id, look_count(l, b->behind, "partition"),
                                     look_duration(l, b->catch_up_stalled_ms)),
                           l->survey->has_idle_throttle
                               ? "replication is throttled, although no replicas are moving"
                               : "it cannot reach the leaders or write to its disk, or a throttle is too low",
                           l->survey->has_idle_throttle ? "ottla reassign throttle off" : NULL);
    }
}

void check_repair_stalled(struct look *l) {
    for (int i = 0; i < l->survey->brokers_n; i++) {
        const struct seen_broker *b = &l->survey->brokers[i];
        if (is_long_stall(l, b->repair_stalled_ms))
            look_found_on_node(l, b->id,
                               look_text(l, "broker %d has repaired none of its damaged logs for %s", b->id,
                                         look_duration(l, b->repair_stalled_ms)),
                               "no other replica serves an intact copy, its disk is full or hangs, or "
                               "ottla.repair.enable is false",
                               NULL);
        else if (!b->has_told_damage)
            look_blind_to_node(l, b->id);
    }
}

void check_cleaner_stopped(struct look *l) {
    for (const struct seen_broker *b = l->survey->brokers; b < l->survey->brokers + l->survey->brokers_n;
         b++) {
        if (b->uncleanable > 0)
            look_found_on_node(l, b->id,
                               look_text(l, "broker %d has stopped compacting %s", b->id,
                                         look_count(l, b->uncleanable, "partition")),
                               "the cleaner cannot read such a log, which grows until it is repaired", NULL);
        else if (!b->has_told_damage)
            look_blind_to_node(l, b->id);
    }
}
