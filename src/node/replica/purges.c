/* See purges.h.
 *
 * Why time is evidence for a first copy: a tombstone gets its delete horizon in the cleaning that removes the
 * records which it deletes. The follower has got such a record from the same leader after its copy began, so
 * the horizon lies at least delete.retention.ms after that. The same holds for a marker and its
 * transaction. */
#include "node/replica/purges.h"

#include <stdatomic.h>

#include "api/fetch.h"
#include "kafka/record/hole.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/storage/log.h"
#include "node/storage/repair/loss.h"

enum {
    FIRST_COUNT_ID = -2, /* the producer id that stands for a count of 0; -1 means "no producer" */
    HOLD_MS = 10 * 60000 /* after a follower's last fetch; a throttle may make it pause for long */
};

void purges_note(struct replica *p, int64_t end) {
    if (end > p->purges.end) p->purges.end = end;
    p->purges.count++;
}

int64_t purges_hold_from(const struct replica *p) {
    int64_t from = INT64_MAX, now_ms = replicas_now(p->all);

    for (int32_t i = 0; p->leading && i < p->leading->n; i++) {
        const struct follower *f = &p->leading->followers[i];
        bool fetches = f->heard && atomic_load(&f->broker->epoch) >= 0 && now_ms - f->fetched_ms < HOLD_MS;
        if (!fetches || (f->in_isr && f->end >= log_high_watermark(p->log))) continue;

        /* Below the purges' end a follower can only count them, so any purge would make it start over. */
        int64_t needs = f->end < p->purges.end ? 0 : f->end;
        if (needs < from) from = needs;
    }
    return from;
}

/* ---- the leader's answer ---- */

void purges_tell(const struct purges *purges, struct fetch_response_aborted_transaction *to) {
    fetch_response_aborted_transaction_init(to);
    to->producer_id = FIRST_COUNT_ID - purges->count;
    to->first_offset = purges->end;
}

/* False: the leader does not report its purges. */
static bool read_purges(const struct fetch_response_partition_data *answer, struct purges *purges) {
    const struct fetch_response_aborted_transaction *reported = answer->aborted_transactions;
    if (answer->aborted_transactions_n != 1 || reported->producer_id > FIRST_COUNT_ID) return false;

    *purges = (struct purges){.end = reported->first_offset, .count = FIRST_COUNT_ID - reported->producer_id};
    return true;
}

/* ---- a follower ---- */

/* Has the log nothing that a tombstone could delete, or a marker could end? */
static bool is_blank(const struct log *log) { return !log_size(log) && !log_producer_count(log); }

/* The end of the last batch that has a gap before it or within it; -1: there is no gap. `next` is the offset
 * that was fetched. */
static int64_t find_gaps_end(const struct krecords *records, int64_t next, bool compacted) {
    size_t len = (size_t)records->len;
    int64_t gaps_end = -1;

    for (size_t at = 0; at < len;) {
        const uint8_t *batch = records->p + at;
        int64_t size = batch_peek(batch, len - at);
        if (size <= 0 || (uint64_t)size > len - at) break;
        if (batch_base_offset(batch) < 0 || batch_base_offset(batch) > INT64_MAX / 2) break;
        at += (size_t)size;

        /* A compressed message of an older format does not show how many records it has. */
        bool has_gap = compacted && batch_last_offset(batch) > next;
        if (batch_magic(batch) >= 2)
            has_gap = batch_base_offset(batch) > next ||
                      (batch_count(batch) <= batch_last_offset_delta(batch) && !batch_is_hole(batch));

        next = batch_last_offset(batch) + 1;
        if (has_gap) gaps_end = next;
    }
    return gaps_end;
}

void purges_end_doubt(struct replica *p) {
    if (p->gaps_in_doubt) log_set_unconfirmed(p->log, false); /* a failure costs a new copy at most */
    p->gaps_in_doubt = false;
}

void purges_begin_fetching(struct purge_evidence *e, struct replica *p, uint32_t connection_losses) {
    if (!is_blank(p->log)) return;

    p->purges.end = 0;
    purges_end_doubt(p);
    *e = (struct purge_evidence){.first_copy = true,
                                 .began_ms = replicas_now(p->all),
                                 .cleanup_changes = atomic_load(&p->topic->cleanup_changes),
                                 .connection_losses = connection_losses};
}

/* The verdict on a gap, if the leader does not report its purges. */
static enum gap_verdict judge_by_time(const struct purge_evidence *e, const struct replica *p,
                                      uint32_t connection_losses) {
    if (!e->first_copy) return GAPS_HARMFUL;

    const struct log_config *config = log_config(p->log);
    bool same_settings = e->cleanup_changes == atomic_load(&p->topic->cleanup_changes) &&
                         e->connection_losses == connection_losses;
    bool in_time =
        !config->cleanup_compact || replicas_now(p->all) - e->began_ms < config->delete_retention_ms;
    return same_settings && in_time ? GAPS_HARMLESS : GAPS_IN_DOUBT;
}

enum gap_verdict purges_judge(struct purge_evidence *e, struct replica *p,
                              const struct fetch_response_partition_data *answer,
                              uint32_t connection_losses) {
    const struct log *log = p->log;
    int64_t end = log_end_offset(log);

    struct purges leaders = {.end = INT64_MAX, .count = -1};
    bool reported = read_purges(answer, &leaders);

    /* Cleaners stay below the high watermark, and tiered topics are not compacted. A leader whose high
     * watermark a crash has set back reports its purges above it, too. Other gaps up there are usual:
     * validation leaves them, and mirrors copy them. */
    bool is_past_cleaner = !reported && end >= answer->high_watermark;
    if (is_past_cleaner && !p->gaps_in_doubt) e->first_copy = false;
    if (is_past_cleaner || log_config(log)->remote_storage) return GAPS_HARMLESS;

    bool none_since = e->has_count && e->count == leaders.count;
    bool proven = is_blank(log) || (reported && (end >= leaders.end || none_since));
    if (proven) {
        e->has_count = reported;
        e->count = leaders.count;
    }

    int64_t gaps_end = find_gaps_end(&answer->records, end, log_config(log)->cleanup_compact);
    if (gaps_end < 0) return GAPS_HARMLESS;

    enum gap_verdict verdict = GAPS_HARMLESS;
    if (!proven) verdict = reported ? GAPS_HARMFUL : judge_by_time(e, p, connection_losses);
    if (verdict == GAPS_IN_DOUBT && !p->gaps_in_doubt && log_set_unconfirmed(p->log, true))
        verdict = GAPS_HARMFUL; /* a restart would forget the doubt */
    if (verdict == GAPS_HARMFUL) return verdict;

    /* This replica may lead next, and then answers for the purges that it has copied. */
    int64_t copied_end = gaps_end < leaders.end ? gaps_end : leaders.end;
    if (copied_end > p->purges.end) p->purges.end = copied_end;
    if (verdict == GAPS_IN_DOUBT) p->gaps_in_doubt = true;
    return verdict;
}
