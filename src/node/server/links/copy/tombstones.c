/* A source removes tombstones and markers after delete.retention.ms. A mirror that has not copied them by
 * then would keep deleted keys, or an open transaction, forever. client/fetch/tombstones.h has the rule that
 * stops it, and this file measures its times. They are not stored: after a restart or a change of leader, the
 * mirror counts as away since its last record was written. */
#include <stdlib.h>

#include "kafka/record/batch.h"
#include "node/replica/replica.h"
#include "node/server/links/copy/copying.h"
#include "node/storage/log.h"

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

/* When the mirror was last in touch with its source, as far as its log and its state show. */
static int64_t estimate_in_touch(const struct copy *c, int64_t written_ms) {
    const struct mirror_config *mirror = &c->topic->mirror;
    if (written_ms < 0) return mirror->since_ms;

    /* A new mirror copies old records. Any later state may have followed a long stop. */
    bool is_new = mirror->state == MIRROR_FOLLOWING && mirror->revision == 0;
    return is_new && mirror->since_ms > written_ms ? mirror->since_ms : written_ms;
}

void tombstones_note_absence(struct copy *c, int64_t absence_ms) {
    if (absence_ms > c->absence_ms) c->absence_ms = absence_ms;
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

static bool meets_gap(const struct tombstone_watch *watch, int64_t next, const struct krecords *records) {
    for (int64_t at = 0, size; at < records->len && next < watch->suspect_end; at += size) {
        const uint8_t *batch = records->p + at;
        size = batch_peek(batch, (size_t)(records->len - at));
        if (size <= 0 || size > records->len - at) break;
        if (batch_last_offset(batch) < next) continue;

        if (tombstone_watch_doubts(watch, next, batch)) return true;
        next = batch_last_offset(batch) + 1;
    }
    return false;
}

bool tombstones_missed(struct copy *c, const struct fetch_response_partition_data *answer, int64_t now_ms) {
    const struct log_config *config = log_config(c->replica->log);

    /* A mirror that is empty, or that starts over, has nothing that a tombstone would delete. */
    bool has_keys = config->cleanup_compact && c->start < c->end && answer->log_start_offset <= c->end;
    if (!has_keys) c->empty_ms = now_ms;

    int64_t since_ms = c->lag.complete_ms > c->began_ms ? c->lag.complete_ms : c->began_ms;
    int64_t behind_ms =
        c->source_end > c->end ? now_ms - (since_ms > c->empty_ms ? since_ms : c->empty_ms) : 0;

    /* A short absence must not widen the range that an earlier, long one has made suspect. */
    int64_t absence_ms = c->absence_ms > config->delete_retention_ms ? c->absence_ms : 0;
    if (behind_ms <= config->delete_retention_ms) behind_ms = 0;
    tombstone_watch_note(&c->watch, c->end, has_keys ? c->start : c->end, answer->high_watermark, absence_ms,
                         behind_ms);
    c->watch.allowed_ms = config->delete_retention_ms;
    c->absence_ms = 0;

    /* Refills begin after the rewind, so they cover what the source has during it. A later tombstone may come
     * after a follower's refill, even while the leader's own is still due. */
    if (c->requested_refill && has_keys) c->refill_end = answer->high_watermark;
    return meets_gap(&c->watch, c->refill_end > c->end ? c->refill_end : c->end, &answer->records);
}
