/* A source removes tombstones and markers after delete.retention.ms. A mirror that has not copied them by
 * then would keep deleted keys, or an open transaction, forever. So it is stopped if two things are true:
 *
 * 1. It has been away for longer than that, or has been that far behind.
 * 2. An offset that the source filled meanwhile has no record any more.
 *
 * The second spares a topic that was quiet, or that was not cleaned. The first needs no state of its own:
 * after a restart or a change of leader, the mirror counts as away since its last record was written. */
#include <stdlib.h>

#include "kafka/record/batch.h"
#include "node/replica/replica.h"
#include "node/server/links/copy/copying.h"
#include "node/storage/log.h"

enum {
    AWAY_MIN_MS = 1000,      /* a check of the source takes some round trips, and is no absence */
    BEHIND_MIN_MS = 3600000, /* so that a first copy can finish, however short the retention */
};

/* The largest timestamp in the last batch; -1: it has none. False: the batch cannot be read. */
static bool read_last_timestamp(const struct copy *c, int64_t *timestamp) {
    uint8_t *batch;
    size_t len;
    *timestamp = -1;
    if (c->start == c->end) return true;
    if (log_read_batch(c->replica->log, c->end - 1, &batch, &len)) return false;

    *timestamp = batch_max_timestamp(batch);
    free(batch);
    return true;
}

/* When the mirror was last in touch with its source, as far as its log and its state tell. */
static int64_t estimate_in_touch(const struct copy *c, int64_t written_ms) {
    const struct mirror_config *mirror = &c->topic->mirror;
    if (written_ms < 0) return mirror->since_ms;

    /* A new mirror copies old records. Any later state may have followed a long stop. */
    bool is_new = mirror->state == MIRROR_FOLLOWING && mirror->revision == 0;
    return is_new && mirror->since_ms > written_ms ? mirror->since_ms : written_ms;
}

void tombstones_note_absence(struct copy *c, int64_t away_ms) {
    if (away_ms > c->away_ms) c->away_ms = away_ms;
}

void tombstones_resume(struct copy *c, int64_t now_ms) {
    if (c->in_touch_ms < 0) {
        int64_t written_ms;
        bool is_read = read_last_timestamp(c, &written_ms);
        if (written_ms > now_ms) written_ms = -1;
        c->began_ms = c->in_touch_ms =
            estimate_in_touch(c, is_read ? written_ms : 0); /* in doubt, long ago */

        /* Not in_touch_ms: during its first copy a mirror may lack records of any age. */
        if (c->lag.complete_ms < 0) c->lag.complete_ms = written_ms;
    }
    tombstones_note_absence(c, now_ms - c->in_touch_ms);
}

static bool has_hole(const struct krecords *records, int64_t from, int64_t to) {
    size_t len = records->len > 0 ? (size_t)records->len : 0;

    for (size_t at = 0; at < len && from < to;) {
        const uint8_t *batch = records->p + at;
        int64_t size = batch_peek(batch, len - at);
        if (size <= 0 || (uint64_t)size > len - at || batch_magic(batch) < 2) break;
        at += (size_t)size;
        if (batch_last_offset(batch) < from) continue;

        if (batch_base_offset(batch) > from || batch_count(batch) <= batch_last_offset_delta(batch))
            return true;
        from = batch_last_offset(batch) + 1;
    }
    return false;
}

bool tombstones_missed(struct copy *c, const struct fetch_response_partition_data *answer, int64_t now_ms) {
    const struct log_config *config = log_config(c->replica->log);
    bool was_away = c->away_ms > AWAY_MIN_MS && c->away_ms > config->delete_retention_ms;
    c->away_ms = 0;

    /* An empty mirror has nothing that a tombstone would delete. */
    if (!config->cleanup_compact || c->start == c->end || answer->log_start_offset > c->end) {
        c->suspect_end = 0;
        c->empty_ms = now_ms;
        return false;
    }

    int64_t since_ms = c->lag.complete_ms > c->began_ms ? c->lag.complete_ms : c->began_ms;
    int64_t behind_ms = now_ms - (since_ms > c->empty_ms ? since_ms : c->empty_ms);
    bool far_behind =
        c->source_end > c->end && behind_ms > BEHIND_MIN_MS && behind_ms > config->delete_retention_ms;
    if ((was_away || far_behind) && answer->high_watermark > c->suspect_end)
        c->suspect_end = answer->high_watermark;

    /* Refills begin after the rewind, so they cover what the source has during it. A later tombstone may come
     * after a follower's refill, even while the leader's own is still due. */
    if (c->requested_refill) c->refill_end = answer->high_watermark;
    return has_hole(&answer->records, c->refill_end > c->end ? c->refill_end : c->end, c->suspect_end);
}
