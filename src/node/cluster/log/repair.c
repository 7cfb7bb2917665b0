/* Damage to the metadata log. No record of it may be passed over, and none has to be fetched for
 * a repair: a running node has the image, and a starting one follows the leader.
 *
 *   when       | the damage lies            | done
 *   -----------+----------------------------+---------------------------------------------------------
 *   running    | anywhere, or in a snapshot | a new snapshot replaces the others and the log below it
 *   at a start | below the newest snapshot  | the same
 *              | after it                   | the log is cut there, if vouch.c lets the node start */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/loss.h"
#include "node/storage/repair/repair.h"

enum { AGAIN_MS = 1000 };

/* ---- at a start ---- */

int kraft_find_damage(struct kraft *k, int64_t *end, char **why) {
    int err = log_verify_from(k->log, k->end), count;
    if (err) return kraft_why(why, err, "%s cannot be read: %s", k->dir, oerr_text(err));

    log_lock(k->log);
    const struct damaged_range *ranges = log_damaged_ranges(k->log, &count);
    for (int i = count - 1; i >= 0; i--)
        if (ranges[i].to > k->end && ranges[i].from < ranges[i].to) *end = ranges[i].from;
    log_unlock(k->log);
    return 0;
}

/* With the log's lock. */
static int truncate_to_usable(struct kraft *k) {
    int64_t now = kraft_wall_ms(k);
    bool is_short = k->found_end > k->end;
    if (!k->starts_over && !is_short) return 0;

    /* Records that others may count on are cut only under a durable doubt, or by an operator's decision. */
    ASSERT(!is_short || k->has_loss);
    ASSERT(!is_short || !k->o.controller || k->promises.doubt >= RAFT_DOUBT_LOG || k->is_accepted);
    if (is_short) {
        LOG_WARN("kraft", "%s is damaged or incomplete from offset %lld on", k->dir, (long long)k->end);
        log_put_aside(k->log, k->end, now, "they cannot be replayed");
    }
    if (k->end > image_end(k->image)) return log_truncate_to(k->log, k->end, now);

    LOG_WARN("kraft", "%s does not continue the newest snapshot: the log starts over at offset %lld", k->dir,
             (long long)k->end);
    k->start = k->end;
    return log_truncate_fully(k->log, k->end, now);
}

int kraft_cut_log(struct kraft *k, char **why) {
    log_lock(k->log);
    int err = truncate_to_usable(k);
    ASSERT(err || log_end_offset(k->log) == k->end);

    /* From here on the node's doubt stands for what is missing. A snapshot replaces the unchecked rest. */
    if (!err && log_lacks_files(k->log)) {
        k->needs_manifest = true;
        k->renews = k->start < image_end(k->image);
        err = log_note_caught_up(k->log);
    }
    log_unlock(k->log);
    return err ? kraft_why(why, err, "%s cannot be cut at its damage: %s", k->dir, oerr_text(err)) : 0;
}

/* ---- while it runs ---- */

void kraft_renew_snapshot(struct kraft *k) { k->renews = true; }

int64_t kraft_repair_due_ms(const struct kraft *k) {
    if (k->writes_snapshot) return INT64_MAX; /* a repair writes one, too, perhaps with the same name */
    return k->settled && (k->renews || log_needs_repair(k->log)) ? k->repair_ms : INT64_MAX;
}

static bool has_damaged_records(struct kraft *k) {
    int count;
    bool any = false;
    log_lock(k->log);
    const struct damaged_range *ranges = log_damaged_ranges(k->log, &count);
    for (int i = 0; i < count; i++) any |= ranges[i].from < ranges[i].to && ranges[i].to > k->start;
    log_unlock(k->log);
    return any;
}

/* Ranges below the log start need no copy: their bytes are dropped. */
static void drop_damaged_bytes(struct kraft *k) {
    struct repair *r;
    for (int n = 0; (r = repair_begin(k->log, n)); repair_end(r))
        if (repair_apply(r, kraft_wall_ms(k), "its own bytes, which were read again")) n++;
    log_complete(k->log, kraft_wall_ms(k));
}

void kraft_repair(struct kraft *k) {
    k->repair_ms = kraft_mono_ms(k) + AGAIN_MS;
    if (log_verify_suspect(k->log)) return;

    /* Damage among the records that are not committed yet stays until they are. */
    bool has_news = image_end(k->image) > k->start;
    if ((k->renews || (has_news && has_damaged_records(k))) && !k->in_transaction &&
        image_end(k->image) > 0) {
        k->renews = kraft_replace_snapshots(k) != 0;
        if (!k->renews)
            LOG_WARN("kraft", "%s is repaired: a new snapshot replaces everything below offset %lld", k->dir,
                     (long long)k->start);
    }
    drop_damaged_bytes(k);
}
