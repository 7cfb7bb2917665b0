/* See eras.h. producers.c does the forgetting, also for batches that are replayed. This file covers the time
 * in which the partition is in a new era and its log is not. */
#include "node/storage/producers/eras.h"

#include "base/assert.h"
#include "base/err.h"
#include "kafka/link/state.h"
#include "kafka/record/control.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir.h"

enum { MARKERS_AT_ONCE = 64, MARKER_BYTES = 128 };

/* A snapshot at the log end has the producers that were just forgotten. */
static int replace_snapshot(struct log *l) {
    struct producers *producers = &l->open->producers;
    char dir[LOG_PATH];
    log_path(l, dir);
    log_exclude_readers(l);

    int err = logdir_begin_changes(l->dir);
    while (!err && producers->writer) err = producers_snapshot_some(producers, log_fs(l), dir);
    if (!err) err = log_persist(l, false);
    if (!err) err = producers_delete_snapshot(producers, log_fs(l), dir, l->end);
    if (err) return err;

    if (producers->extra == l->end) producers->extra = -1;
    if (producers->snapshot_at == l->end) producers->snapshot_at--;
    return producers_snapshot(producers, log_fs(l), dir, l->end != log_active(l)->base);
}

int log_enter_era(struct log *l, int32_t epoch) {
    struct log_open *o = l->open;
    struct producers *producers = &o->producers;
    if (!era_of(epoch) || era_of(epoch) <= producers->era) return 0;
    ASSERT(!o->queued && producers->end_offset == l->end);

    producers_resume_era(producers, &o->epochs);
    if (era_of(epoch) <= producers->era) return 0;

    bool forgot = producers_begin_era(producers, era_of(epoch), l->end);
    int err = forgot && o->count ? replace_snapshot(l) : 0;
    return err ? log_failed(l, err, "writing a snapshot of producers") : 0;
}

/* Writes the markers of the first few transactions into `to`, and returns their size. Each has its producer's
 * own epochs, so that it is valid by Apache Kafka's rules, too. */
static size_t build_markers(const struct log *l, int32_t epoch, int64_t now_ms, uint8_t *to) {
    const struct producers *producers = &l->open->producers;
    size_t len = 0;

    for (int32_t i = 0; i < producers->ongoing.n && i < MARKERS_AT_ONCE; i++) {
        const struct txn *txn = &producers->ongoing.at[i];
        if (txn->first_offset >= producers->era_start) break;

        const struct producer *producer = producers_find(producers, txn->producer_id);
        struct batch_options options = BATCH_OPTIONS_NONE;
        options.base_offset = l->end + i;
        options.leader_epoch = epoch;
        options.transactional = true;
        options.producer_id = producer->id;
        options.producer_epoch = producer->epoch;

        int32_t coordinator_epoch = producer->coordinator_epoch > 0 ? producer->coordinator_epoch : 0;
        len += marker_batch_write(to + len, &options, false, coordinator_epoch, now_ms);
    }
    return len;
}

int log_abort_former_transactions(struct log *l, int32_t epoch, int64_t now_ms) {
    uint8_t markers[MARKERS_AT_ONCE * MARKER_BYTES];
    int64_t end_before = l->end;
    ASSERT(l->open && log_latest_epoch(l) == epoch && control_batch_size(6) <= MARKER_BYTES);

    /* As a follower appends: neither a small max.message.bytes nor a disk that is nearly full may leave a
     * transaction open, because consumers would never get past it. */
    while (producers_have_former_txn(&l->open->producers)) {
        log_exclude_readers(l);

        /* This leader is the author of these batches, so it draws the tag if they begin its epoch. */
        if (log_find_epoch(l, epoch).offset == l->end) epochs_draw_tag(&l->open->epochs);
        int save_err = checksums_save_new_epoch(l);
        if (save_err) return log_failed(l, save_err, "saving epochs");

        struct log_append_result result;
        struct log_append_args args = {.bytes = markers,
                                       .len = build_markers(l, epoch, now_ms, markers),
                                       .leader_epoch = epoch,
                                       .origin = APPEND_REPLICATION,
                                       .now_ms = now_ms};
        int err = log_append_follower(l, &args, &result);
        int write_err = log_write_queue(l, now_ms);
        if (err || write_err) return write_err ? write_err : err;
    }
    return (int)(l->end - end_before);
}

bool log_has_open_transaction(const struct log *l) { return l->open->producers.ongoing.n > 0; }

/* Cleaners see only committed records. After a crash, either mark may be behind. */
int64_t log_known_committed(const struct log *l) {
    return l->clean_point > log_high_watermark(l) ? l->clean_point : log_high_watermark(l);
}

bool log_cut_may_lose_keys(const struct log *l, int64_t offset) {
    return l->config->cleanup_compact && offset < log_known_committed(l);
}

int64_t log_largest_producer_id(const struct log *l) { return l->open->producers.largest_id; }
