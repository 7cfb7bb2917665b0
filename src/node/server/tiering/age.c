/* The store has records beyond the end of a log, and none that could show whether they continue it. Either
 * the log is so old that its records have been deleted since, or it has gone back and then taken new writes.
 * Epochs cannot tell if the controller has gone back too. But new writes come after every copy of the history
 * that was lost, and each replica knows when it wrote its last record. */
#include "base/err.h"
#include "base/io/clock.h"
#include "node/replica/replica.h"
#include "node/server/tiering/internal.h"

/* The manifest keeps that time if the objects move to another store, and if the metadata is rebuilt. */
static int read_copy_time(struct tiering *t, const struct tier *tier, const struct remote_found *found,
                          int64_t *copied_ms, struct strbuf *problem) {
    struct remote_segment segment =
        stored_segment(&tier->stored, &(struct stored_segment_id){found->start_offset, found->id});
    struct arena arena;
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);

    int err = tiering_read_manifest(t, &segment, &arena, problem);
    *copied_ms = segment.event_ms;
    arena_free(&arena);
    return err;
}

/* With the log's lock. Would retention.ms delete all local records? Then it does not matter whether the
 * times of their files are true: copying a folder can renew them. */
static bool has_expired(struct log *log) {
    const struct log_config *config = log_config(log);
    if (!config->cleanup_delete || config->retention_ms < 0) return false;

    struct local_segment s;
    int64_t before_ms = clock_wall_ms() - config->retention_ms;
    for (int64_t offset = log_local_start_offset(log); log_local_segment(log, offset, &s); offset = s.end)
        if (log_segment_is_older(log, s.base, before_ms, false, 0) <= 0) return false;
    return true;
}

/* With the log's lock. Producers may send old timestamps, and a restored machine's clock may be slow, so
 * either sign is enough. */
static bool was_written_after(struct log *log, int64_t ms) {
    struct local_segment last;
    if (!log_local_segment(log, log_end_offset(log) - 1, &last)) return false;

    int64_t written_ms = log_segment_written_ms(log, last.base);
    return written_ms < 0 || written_ms > ms ||
           log_segment_is_older(log, last.base, ms + 1, true, clock_wall_ms()) <= 0;
}

int tier_is_newer_than(struct tiering *t, struct tier *tier, const struct remote_found *later,
                       const struct remote_found *own_copy, bool *is_newer, struct strbuf *problem) {
    int64_t later_ms, own_ms = INT64_MAX;
    int err = read_copy_time(t, tier, later, &later_ms, problem);
    if (!err && own_copy) err = read_copy_time(t, tier, own_copy, &own_ms, problem);

    *is_newer = false;
    if (err || own_ms <= later_ms) return err;

    struct log *log = tier->replica->log;
    log_lock(log);
    if (!log_is_open(log))
        err = OE_AGAIN;
    else if (log_local_start_offset(log) == log_end_offset(log))
        *is_newer = own_copy != NULL;
    else
        *is_newer = was_written_after(log, later_ms) && !has_expired(log);
    log_unlock(log);
    return err;
}
