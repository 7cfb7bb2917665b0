/* The rules about connectors and their replication slots. See checks.h. */
#include <stdlib.h>

#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"
#include "services/health/rules/trend.h"

static void each_connector(struct evaluation *e,
                           void (*check)(struct evaluation *e, const struct seen_connector *c,
                                         const struct subject *s)) {
    for (int i = 0; i < e->connectors->n; i++) {
        const struct seen_connector *c = &e->connectors->at[i];
        if (*c->name && strlen(c->name) <= LABEL_MAX)
            check(e, c, &(struct subject){.labels[LABEL_CONNECTOR] = c->name});
    }
}

/* The reason is left to `ottla connector describe`, because it may quote a record. */
static void judge_failed_connector(struct evaluation *e, const struct seen_connector *c,
                                   const struct subject *s) {
    if (!c->has_failed) return;

    const char *cause = "it cannot run here, or not as it is configured";
    if (c->failed_tasks)
        cause = make_text(e, "%d of its %s hit a permanent error, and will not retry", c->failed_tasks,
                          count_text(e, c->tasks, "task"));
    if (c->has_slot)
        cause = make_text(e, "%s; meanwhile PostgreSQL keeps all new WAL for its replication slot", cause);
    evaluation_fire(e, s, make_text(e, "connector %.200s has failed", c->name), cause, NULL);
}

static void judge_waiting(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (c->waits_for)
        evaluation_fire(e, s, make_text(e, "connector %.200s is waiting", c->name), c->waits_for, NULL);
}

/* A task that says what it waits for is ConnectorWaiting. */
static void judge_standstill(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (c->waits_for || !c->stalled_ms || c->stalled_ms < e->values->threshold * 1000) return;
    evaluation_fire(e, s,
                    make_text(e, "connector %.200s has made no progress for %s", c->name,
                              duration_text(e, c->stalled_ms)),
                    "a task counts as running, but its process hangs, or its target does not answer", NULL);
}

static void judge_rejections(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (!c->skipped_in_row || c->skipped_in_row < e->values->threshold) return;
    evaluation_fire(
        e, s, make_text(e, "connector %.200s rejects every record", c->name),
        make_text(e, "a task counts as running, but has skipped its last %s, or made dead letters of them",
                  count_text(e, c->skipped_in_row, "record")),
        NULL);
}

/* The time is remembered, because a task that moves or is stopped no longer reports it. */
static void judge_skipping(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    int64_t *last_ms = evaluation_state(e, s, sizeof *last_ms, c->skipped_at_ms > 0);
    if (!last_ms) return;

    if (c->skipped_at_ms > *last_ms) *last_ms = c->skipped_at_ms;
    if (e->now.wall_ms - *last_ms >= e->values->window_ms) return;
    evaluation_fire(e, s, make_text(e, "connector %.200s has skipped records", c->name),
                    "errors.tolerance=all skipped bad records without dead letters, or records were deleted "
                    "before it read them; see its worker's log",
                    NULL);
}

static void judge_misfits(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (c->misfit_at_ms < 0) evaluation_mark_unknown(e, LABEL_CONNECTOR, c->name);

    /* A time from a clock that was far ahead must not keep the alert firing. */
    if (!c->misfit_table || llabs(e->now.wall_ms - c->misfit_at_ms) >= e->values->window_ms) return;
    evaluation_fire(
        e, s, make_text(e, "connector %.200s gets values that do not fit their columns", c->name),
        make_text(e,
                  "in the table %s such a column is null, and _json has the whole record; correct the "
                  "producer, or convert the field with the transformation Cast. To get a column of "
                  "another type, also rename it with ReplaceField",
                  c->misfit_table),
        NULL);
}

static void judge_lateness(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (c->is_scheduler && c->late_ms < 0) evaluation_mark_unknown(e, LABEL_CONNECTOR, c->name);
    if (c->late_ms <= e->values->threshold * 1000) return;

    const char *cause = c->waits_for ?: "records arrive or fall due faster than it can move them";
    if (c->has_failed)
        cause = "its task has failed";
    else if (!c->is_started)
        cause = "it is paused";
    evaluation_fire(e, s,
                    make_text(e, "connector %.200s has not delivered a record that was due %s ago", c->name,
                              duration_text(e, c->late_ms)),
                    cause, NULL);
}

static void judge_slot_size(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (c->has_slot && c->slot_bytes < 0) evaluation_mark_unknown(e, LABEL_CONNECTOR, c->name);
    if (c->slot_bytes < 0) return;

    const struct trend *t = trend_follow(e, s, c->slot_bytes);
    if (c->slot_bytes < e->values->threshold << 20 || !trend_keeps_rising(e, s, t, c->slot_bytes)) return;

    const char *cause = "it reads more slowly than the database writes, or is still in its snapshot; "
                        "PostgreSQL's disk holds all that it has not read";
    if (!c->is_started || c->has_failed || c->waits_for)
        cause = "it is paused, stopped, failed or waiting, and PostgreSQL keeps all new WAL for the slot";
    else if (c->behind_bytes < c->slot_bytes / 2)
        cause =
            "it keeps up, so an open transaction holds the WAL; end the oldest of: SELECT pid, xact_start "
            "FROM pg_stat_activity WHERE backend_xid IS NOT NULL";
    evaluation_fire(e, s,
                    make_text(e, "the replication slot of connector %.200s has grown from %s to %s in %s",
                              c->name, bytes_text(e, (double)t->marks[0].value),
                              bytes_text(e, (double)c->slot_bytes),
                              duration_text(e, e->now.mono_ms - t->marks[0].at_ms)),
                    cause, NULL);
}

/* This needs no figure, so it also reports a slot whose database cannot be asked. */
static void judge_slot_use(struct evaluation *e, const struct seen_connector *c, const struct subject *s) {
    if (!c->has_slot) return;

    struct pause {
        bool has_begun;
        int64_t since_ms;
    } *p = evaluation_state(e, s, sizeof *p, true);
    if (c->is_started || !p->has_begun) *p = (struct pause){!c->is_started, e->now.mono_ms};
    if (e->now.mono_ms - p->since_ms < e->values->window_ms) return;

    evaluation_fire(
        e, s,
        make_text(e, "connector %.200s has not read its replication slot for %s", c->name,
                  duration_text(e, e->now.mono_ms - p->since_ms)),
        "it is paused or stopped, and PostgreSQL keeps all new WAL for the slot until its disk is full",
        NULL);
}

void check_connector_failed(struct evaluation *e) { each_connector(e, judge_failed_connector); }
void check_connector_waiting(struct evaluation *e) { each_connector(e, judge_waiting); }
void check_connector_stalled(struct evaluation *e) { each_connector(e, judge_standstill); }
void check_connector_rejecting(struct evaluation *e) { each_connector(e, judge_rejections); }
void check_connector_skipping(struct evaluation *e) { each_connector(e, judge_skipping); }
void check_table_misfits(struct evaluation *e) { each_connector(e, judge_misfits); }
void check_scheduler_late(struct evaluation *e) { each_connector(e, judge_lateness); }
void check_slot_growing(struct evaluation *e) { each_connector(e, judge_slot_size); }
void check_slot_unread(struct evaluation *e) { each_connector(e, judge_slot_use); }
