#include "node/server/partitions/write_outcomes.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "kafka/wire/acl.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/observe/events/symptoms.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"
#include "node/storage/retention.h"

enum { PERIOD_MS = 4000, STEADY_PERIODS = 3 }; /* steady writes have a record in each period */
enum { SILENT_MS = 20000, LOCK_MS = 2 };
enum { EARLY_MS = 60000 }; /* less may be due to batching, or to clocks that differ a little */

/* ---- writes that stop ---- */

struct write_history {
    int64_t first_error_ms, last_error_ms; /* on the clock of offset_times */
    int64_t straggling_ms;                 /* for which records may follow the error of one who gives up */
    unsigned busy_periods;                 /* a bit for each period before the first error */
    bool has_outlived_first, has_reached_last; /* the writes, and those errors */
};

static bool has_records_after(const struct offset_times *times, int64_t ms) {
    return offset_times_end_at(times, ms) != times->end;
}

/* False: records have come after the error, or that is not known. */
static bool add_replica(struct write_history *history, struct replica *replica) {
    if (!log_lock_within(replica->log, LOCK_MS)) return false;

    const struct offset_times *times = &replica->watermark_times;
    for (int64_t i = 0; i < STEADY_PERIODS; i++) {
        int64_t end_ms = history->first_error_ms - i * PERIOD_MS;
        if (offset_times_end_at(times, end_ms - PERIOD_MS) < offset_times_end_at(times, end_ms))
            history->busy_periods |= 1U << i;
    }

    history->has_outlived_first |= has_records_after(times, history->first_error_ms + PERIOD_MS);
    history->has_reached_last |= has_records_after(times, history->last_error_ms - PERIOD_MS);

    bool is_silent = (replica->in_isr || replica_leads(replica)) &&
                     !has_records_after(times, history->last_error_ms + history->straggling_ms);
    log_unlock(replica->log);
    return is_silent;
}

bool write_outcomes_have_stopped(struct node *node, const struct image *image, const struct symptom *s) {
    int64_t now_ms = clock_mono_ms(), ahead_ms = offset_times_now() - now_ms;
    if (!symptom_may_stop_producer(s) || now_ms - s->streak.last_ms < SILENT_MS) return false;

    size_t len = strlen(s->resource);
    const struct topic *topic = image_topic_by_name(image, s->resource, len);
    struct write_history history = {s->streak.first_ms + ahead_ms, s->streak.last_ms + ahead_ms};

    /* Producers retry the errors of an outage, so a record that follows the last one shows that they did. */
    history.straggling_ms = error_is_outage(s->error) ? 0 : PERIOD_MS;

    for (int32_t i = 0; topic && topic_partition(topic, i); i++) {
        struct replica *replica = replicas_get(node->partitions->replicas, s->resource, len, i);
        if (!replica) continue;

        bool is_silent = replica->log && add_replica(&history, replica);
        replica_unref(replica);
        if (!is_silent) return false;
    }

    /* A job may end at any time while somebody else's requests are refused. */
    if (history.has_outlived_first && !history.has_reached_last) return false;
    return history.busy_periods == (1U << STEADY_PERIODS) - 1;
}

/* ---- records that expire early ---- */

/* With the log's lock: retention.ms has deleted this offset. */
static void note_early_expiry(struct node *node, const struct replica *replica, int64_t offset) {
    const struct log_config *config = log_config(replica->log);
    const struct offset_times *times = &replica->watermark_times;
    if (!times->n || offset < times->at[0].first_offset) return;

    int64_t kept_ms = offset_times_now() - offset_times_when(times, offset);
    if (kept_ms > config->retention_ms / 2 || config->retention_ms < EARLY_MS) return;

    char text[SYMPTOM_DETAIL];
    snprintf(text, sizeof text, "offset %lld of partition %d was deleted about %lld s after it had arrived",
             (long long)offset, replica->index, (long long)(kept_ms / 1000));

    struct event e = event_new(EVENTS_REFUSAL, "old-timestamps");
    e.resource_type = ACL_TOPIC;
    e.resource = (struct kstr){replica->topic->name, replica->topic->name_len};
    e.detail = kstr_of(text);
    symptoms_note(node->symptoms,
                  &(struct occurrence){SYMPTOM_REFUSED, ACTIVITY_WRITE, e, clock_mono_ms(), OUTCOME_EXPIRED});
}

void write_outcomes_retain(struct node *node, struct replica *replica, int64_t wall_ms) {
    struct log *log = replica->log;
    int64_t last_expired;
    if (log_retain_and_report(log, wall_ms, &last_expired) <= 0) return;

    log_lock(log);
    replica_wake(replica); /* fetches report the new log start */
    if (last_expired >= 0 && replica_leads(replica)) note_early_expiry(node, replica, last_expired);
    log_unlock(log);
}
