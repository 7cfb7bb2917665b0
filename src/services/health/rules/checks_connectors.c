/* The rules about connectors and their replication slots. See checks.h. */
#include <stdlib.h>

#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"
#include "services/health/rules/trend.h"

static void each_connector(struct look *l, void (*check)(struct look *l, const struct seen_connector *c,
                                                         const struct subject *s)) {
    for (int i = 0; i < l->connectors->n; i++) {
        const struct seen_connector *c = &l->connectors->at[i];
        if (*c->name && strlen(c->name) <= LABEL_MAX)
            check(l, c, &(struct subject){.labels[LABEL_CONNECTOR] = c->name});
    }
}

/* The reason is left to `ottla connector describe`, because it may quote a record. */
static void judge_failed_connector(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (!c->has_failed) return;

    const char *cause = "it cannot run here, or not as it is configured";
    if (c->failed_tasks)
        cause = look_text(l, "%d of its %s hit a permanent error, and will not retry", c->failed_tasks,
                          look_count(l, c->tasks, "task"));
    if (c->has_slot)
        cause = look_text(l, "%s; meanwhile PostgreSQL keeps all new WAL for its replication slot", cause);
    look_found(l, s, look_text(l, "connector %.200s has failed", c->name), cause, NULL);
}

static void judge_waiting(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (c->waits_for)
        look_found(l, s, look_text(l, "connector %.200s is waiting", c->name), c->waits_for, NULL);
}

/* A task that says what it waits for is ConnectorWaiting. */
static void judge_standstill(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (c->waits_for || !c->stalled_ms || c->stalled_ms < l->values->threshold * 1000) return;
    look_found(l, s,
               look_text(l, "connector %.200s has made no progress for %s", c->name,
                         look_duration(l, c->stalled_ms)),
               "a task counts as running, but its process hangs, or its target does not answer", NULL);
}

static void judge_rejections(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (!c->skipped_in_row || c->skipped_in_row < l->values->threshold) return;
    look_found(
        l, s, look_text(l, "connector %.200s rejects every record", c->name),
        look_text(l, "a task counts as running, but has skipped its last %s, or made dead letters of them",
                  look_count(l, c->skipped_in_row, "record")),
        NULL);
}

/* The time is remembered, because a task that moves or is stopped no longer tells it. */
static void judge_skipping(struct look *l, const struct seen_connector *c, const struct subject *s) {
    int64_t *last_ms = look_past(l, s, sizeof *last_ms, c->skipped_at_ms > 0);
    if (!last_ms) return;

    if (c->skipped_at_ms > *last_ms) *last_ms = c->skipped_at_ms;
    if (l->now.wall_ms - *last_ms >= l->values->window_ms) return;
    look_found(l, s, look_text(l, "connector %.200s has skipped records", c->name),
               "errors.tolerance=all skipped bad records without dead letters, or records were deleted "
               "before it read them; see its worker's log",
               NULL);
}

static void judge_misfits(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (c->misfit_at_ms < 0) look_blind(l, LABEL_CONNECTOR, c->name);

    /* A time from a clock that was far ahead must not keep the alert firing. */
    if (!c->misfit_table || llabs(l->now.wall_ms - c->misfit_at_ms) >= l->values->window_ms) return;
    look_found(l, s, look_text(l, "connector %.200s gets values that do not fit their columns", c->name),
               look_text(l,
                         "in the table %s such a column is null, and _json has the whole record; correct the "
                         "producer, or convert the field with the transformation Cast. To get a column of "
                         "another type, also rename it with ReplaceField",
                         c->misfit_table),
               NULL);
}

static void judge_lateness(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (c->is_scheduler && c->late_ms < 0) look_blind(l, LABEL_CONNECTOR, c->name);
    if (c->late_ms <= l->values->threshold * 1000) return;

    const char *cause = c->waits_for ?: "records arrive or fall due faster than it can move them";
    if (c->has_failed)
        cause = "its task has failed";
    else if (!c->is_started)
        cause = "it is paused";
    look_found(l, s,
               look_text(l, "connector %.200s has not delivered a record that was due %s ago", c->name,
                         look_duration(l, c->late_ms)),
               cause, NULL);
}

static void judge_slot_size(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (c->has_slot && c->slot_bytes < 0) look_blind(l, LABEL_CONNECTOR, c->name);
    if (c->slot_bytes < 0) return;

    const struct trend *t = trend_follow(l, s, c->slot_bytes);
    if (c->slot_bytes < l->values->threshold << 20 || !trend_keeps_rising(l, s, t, c->slot_bytes)) return;

    const char *cause = "it reads more slowly than the database writes, or is still in its snapshot; "
                        "PostgreSQL's disk holds all that it has not read";
    if (!c->is_started || c->has_failed || c->waits_for)
        cause = "it is paused, stopped, failed or waiting, and PostgreSQL keeps all new WAL for the slot";
    else if (c->behind_bytes < c->slot_bytes / 2)
        cause =
            "it keeps up, so an open transaction holds the WAL; end the oldest of: SELECT pid, xact_start "
            "FROM pg_stat_activity WHERE backend_xid IS NOT NULL";
    look_found(l, s,
               look_text(l, "the replication slot of connector %.200s has grown from %s to %s in %s", c->name,
                         look_bytes(l, (double)t->marks[0].value), look_bytes(l, (double)c->slot_bytes),
                         look_duration(l, l->now.mono_ms - t->marks[0].at_ms)),
               cause, NULL);
}

/* This needs no figure, so it also tells of a slot whose database cannot be asked. */
static void judge_slot_use(struct look *l, const struct seen_connector *c, const struct subject *s) {
    if (!c->has_slot) return;

    struct pause {
        bool has_begun;
        int64_t since_ms;
    } *p = look_past(l, s, sizeof *p, true);
    if (c->is_started || !p->has_begun) *p = (struct pause){!c->is_started, l->now.mono_ms};
    if (l->now.mono_ms - p->since_ms < l->values->window_ms) return;

    look_found(
        l, s,
        look_text(l, "connector %.200s has not read its replication slot for %s", c->name,
                  look_duration(l, l->now.mono_ms - p->since_ms)),
        "it is paused or stopped, and PostgreSQL keeps all new WAL for the slot until its disk is full",
        NULL);
}

void check_connector_failed(struct look *l) { each_connector(l, judge_failed_connector); }
void check_connector_waiting(struct look *l) { each_connector(l, judge_waiting); }
void check_connector_stalled(struct look *l) { each_connector(l, judge_standstill); }
void check_connector_rejecting(struct look *l) { each_connector(l, judge_rejections); }
void check_connector_skipping(struct look *l) { each_connector(l, judge_skipping); }
void check_table_misfits(struct look *l) { each_connector(l, judge_misfits); }
void check_scheduler_late(struct look *l) { each_connector(l, judge_lateness); }
void check_slot_growing(struct look *l) { each_connector(l, judge_slot_size); }
void check_slot_unread(struct look *l) { each_connector(l, judge_slot_use); }
