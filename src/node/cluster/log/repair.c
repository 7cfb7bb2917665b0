/* Damage to the metadata log. No record of it may be passed over, and none has to be fetched for
 * a repair: a running node has the image, and a starting one follows the leader.
 *
 *   when       | the damage lies                | done
 *   -----------+--------------------------------+------------------------------------------------------------
 *   running    | anywhere, or in a snapshot     | a new snapshot replaces the others and the log below it
 *   at a start | below the newest snapshot      | the same
 *              | after it, and there are other  | the log is cut there. .ottla-reached says how far it had
 *              | voters                         | come: until it is there again, the node does not stand for
 *              |                                | election, and votes as if it had everything
 *              | at its end, on the only voter  | the same cut, and the records are reported as lost
 *              | before whole records, likewise | the node does not start */
#include "node/cluster/log/node_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/repair.h"

#define REACHED_FILE ".ottla-reached"

enum { AGAIN_MS = 1000, REACHED_LIMIT = 64 };

/* ---- at a start ---- */

int kraft_find_damage(struct kraft *k, int64_t from, char **why) {
    int err = log_verify_from(k->log, from), count;
    if (err) return kraft_why(why, err, "%s cannot be read: %s", k->dir, oerr_text(err));

    log_lock(k->log);
    const struct damaged_range *ranges = log_damaged_ranges(k->log, &count);
    for (int i = count - 1; i >= 0; i--)
        if (ranges[i].to > from && ranges[i].from < ranges[i].to) k->damage = ranges[i];
    log_unlock(k->log);

    if (k->damage.to) k->end = k->damage.from > from ? k->damage.from : from;
    if (k->committed > k->end) k->committed = k->end;
    return 0;
}

static char *reached_path(const struct kraft *k) { return xasprintf("%s/" REACHED_FILE, k->dir); }

static int read_reached(struct kraft *k) {
    uint8_t *text;
    size_t n;
    char *path = reached_path(k);
    int err = fs_read_all(k->o.fs, path, REACHED_LIMIT, &text, &n);
    free(path);
    if (err) return err == OE_NOTFOUND ? 0 : err;

    int fields = sscanf((char *)text, "%9" SCNd32 " %18" SCNd64, &k->reached.epoch, &k->reached.offset);
    free(text);
    return fields == 2 ? 0 : OE_CORRUPT;
}

static int save_reached(struct kraft *k, struct raft_end end) {
    char text[REACHED_LIMIT];
    if (raft_end_compare(end, k->reached) <= 0) return 0;
    k->reached = end;

    char *path = reached_path(k);
    int n = snprintf(text, sizeof text, "%d %" PRId64 "\n", end.epoch, end.offset);
    int err = fs_write_atomic(k->o.fs, path, text, (size_t)n);
    free(path);
    return err;
}

/* With the log's lock. */
static int cut_at_damage(struct kraft *k, bool alone, char **why) {
    int64_t now = kraft_wall_ms(k), end = log_end_offset(k->log);
    int32_t epoch = log_latest_epoch(k->log);
    if (alone && k->damage.to < end)
        return kraft_why(
            why, OE_CORRUPT,
            "%s is damaged at offsets %lld to %lld, and no other controller has a copy. Restore it "
            "from a backup. Or lose all later changes of the metadata: truncate its segment %020lld.log "
            "to %u bytes, and every later one to 0",
            k->dir, (long long)k->damage.from, (long long)k->damage.to - 1, (long long)k->damage.segment,
            k->damage.position);

    int err = alone ? log_put_lost_aside(k->log, &k->damage, now)
                    : save_reached(k, (struct raft_end){end, epoch < 0 ? 0 : epoch});
    if (!err && !alone) log_put_aside(k->log, k->end, now, "the metadata is fetched again from the leader");
    if (!err) err = log_truncate_to(k->log, k->end, now);
    if (err) return kraft_why(why, err, "%s cannot be cut at its damage: %s", k->dir, oerr_text(err));

    epoch = log_latest_epoch(k->log);
    k->last_epoch = epoch >= 0 && k->end > k->start ? epoch : k->image->epoch > 0 ? k->image->epoch : 0;
    return 0;
}

int kraft_cut_damage(struct kraft *k, bool alone, char **why) {
    int err = read_reached(k);
    if (err) return kraft_why(why, err, "%s/" REACHED_FILE " cannot be read: %s", k->dir, oerr_text(err));
    if (k->damage.to) {
        log_lock(k->log);
        err = cut_at_damage(k, alone, why);
        log_unlock(k->log);
    }
    if (err || !k->reached.offset) return err;

    char *path = reached_path(k);
    if (alone || raft_end_compare((struct raft_end){k->end, k->last_epoch}, k->reached) >= 0) {
        k->reached = (struct raft_end){0, 0};
        if (!log_flush(k->log, kraft_wall_ms(k))) fs_unlink(k->o.fs, path);
    } else if (k->o.controller) {
        LOG_WARN(
            "kraft",
            "this controller cannot lead until it has fetched the metadata up to offset %lld again. If every "
            "controller has lost those records, delete %s on a majority of them, and restart those",
            (long long)k->reached.offset, path);
    }
    free(path);
    return 0;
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
