/* See store_check.h. */
#include "node/replica/store_check.h"

#include "base/assert.h"
#include "base/err.h"
#include "kafka/record/hole.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/replica/role.h"
#include "node/storage/log_lock.h"
#include "node/storage/remote_part.h"
#include "node/storage/repair/loss.h"

enum { HOLE_OFFSETS = 1 << 30 }; /* in one batch */

bool replica_awaits_store(struct replica *p) {
    bool is_tiered = p->all->remote && log_config(p->log)->remote_storage;
    p->store.unchecked = is_tiered && (p->store.unchecked || log_lost_local_part(p->log));
    if (p->store.unchecked) p->store.wants_job = true;
    return p->store.unchecked;
}

void replica_end_store_check(struct replica *p, int64_t now_ms) {
    ASSERT(replica_leads(p));
    p->store.unchecked = false;
    if (replica_open(p, now_ms)) return;

    replica_advance(p);
    leading_look_for_joiners(p);
    replica_wake(p);
}

static int append_holes(struct replica *p, int64_t end, int64_t now_ms) {
    int err = 0;
    for (int64_t from; !err && (from = log_end_offset(p->log)) < end;) {
        uint8_t hole[BATCH_HEADER];
        struct log_append_result result;
        struct log_append_args args = {.bytes = hole,
                                       .len = sizeof hole,
                                       .leader_epoch = p->leader_epoch,
                                       .origin = APPEND_REPLICATION,
                                       .now_ms = now_ms};
        batch_write_hole(hole, from, end - from > HOLE_OFFSETS ? from + HOLE_OFFSETS : end,
                         log_latest_epoch(p->log));
        log_exclude_readers(p->log);
        err = log_append_follower(p->log, &args, &result);
        if (!err) err = log_write_queue(p->log, now_ms);
    }
    return err;
}

/* The log is marked meanwhile. Otherwise a crash would forget its end, and offsets would be used again. */
static int start_over_with_same_end(struct replica *p, const struct lineage *lineage, const uint8_t *snapshot,
                                    size_t len, int64_t now_ms) {
    int64_t end = log_end_offset(p->log);
    int err = log_set_unconfirmed(p->log, true);
    if (err) return err;

    err = log_start_over(p->log, lineage, snapshot, len, now_ms);
    if (err == OE_CORRUPT) { /* the snapshot is damaged, and nothing has changed */
        log_set_unconfirmed(p->log, false);
        return err;
    }

    if (!err) err = append_holes(p, end, now_ms);
    if (!err) err = log_confirm_end(p->log);
    if (err) log_note_lost_end(p->log, end, "it could not continue after the remote records");
    return err;
}

int replica_go_on_after_store(struct replica *p, const struct lineage *lineage, const uint8_t *snapshot,
                              size_t len, int64_t now_ms) {
    ASSERT(replica_leads(p) && p->store.unchecked);
    int64_t former_end = log_end_offset(p->log);
    bool is_mirror = replica_is_mirror(p); /* its source still has those records */

    bool keeps_end = !is_mirror && former_end > 0 && former_end >= lineage->local_start;
    int err = keeps_end ? start_over_with_same_end(p, lineage, snapshot, len, now_ms)
                        : log_start_over(p->log, lineage, snapshot, len, now_ms);

    /* Also after an error: some of it may have happened. */
    p->begun = false;
    p->mirror_turn++;
    waits_fail(&p->commits, OE_NOT_LEADER);
    waits_fail(&p->flushes, OE_NOT_LEADER);
    leading_cut(p);
    if (!err) replica_end_store_check(p, now_ms);
    return err;
}

/* ---- deletions ---- */

void replica_note_stamp(struct replica *p, int64_t on_ms, int64_t start) {
    p->store.stamped_on_ms = on_ms;
    p->store.stamped_start = start;
    waits_reached(&p->store.deletions, start, 0);
}

bool replica_may_restore_below(const struct replica *p, int64_t on_ms, int64_t offset) {
    if (!p->all->remote || !log_config(p->log)->remote_storage) return false;
    return on_ms > p->store.stamped_on_ms || (p->store.stamped_on_ms && offset > p->store.stamped_start);
}

void replica_await_stamp(struct replica *p, struct commit_waiter *w) {
    ASSERT(replica_leads(p) && w->offset <= log_start_offset(p->log));
    waits_add(&p->store.deletions, w);
    p->store.wants_job = true;
}

int64_t replica_awaited_start(const struct replica *p) {
    return p->store.deletions.last ? p->store.deletions.last->offset : 0;
}
