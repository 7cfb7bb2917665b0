/* A point that says that it is atomic needs only its markers (ends.c). Two cases need a check of the batches
 * around the ends (kafka/link/txn_cut.h):
 *
 *     --until          What follows the ends is known, so a transaction that is committed in one log is
 *                      completed in the others.
 *     any other point  Nothing follows. A transaction that is probably torn is given up, and one that only
 *                      may be is named. */
#include "client/backup/restore/torn.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "client/backup/naming.h"
#include "kafka/link/txn_cut.h"
#include "kafka/record/batch.h"

enum {
    NEAR_BYTES = 32 << 20, /* are read of a log on each side of its end */
    NEAR_MS = 10 * 60 * 1000,
    NEAR_PARTS = 32,
    NOTING_MS = 100, /* how long before its time a point may have noted an end */
};

struct repair {
    struct backup *backup;
    struct plan *plan;
    struct txn_parts parts; /* under the backup's lock */
    int64_t *ends;          /* the end offset of each of the plan's logs */
};

/* The point that has the log's last piece. */
static const struct point *last_point_of(const struct plan *plan, const struct plan_log *log) {
    return log->next ? plan->later : &plan->point;
}

/* ---- reading ---- */

static void scan_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece,
                       struct txn_scan *scan) {
    if (piece->is_known && piece->producer_id < 0) return;
    if (plan_read_piece(worker, plan, piece)) return;

    const uint8_t *bytes = worker->buffer + piece->at;
    for (int64_t at = 0; at < piece->len; at += batch_size(bytes + at)) txn_scan_batch(scan, bytes + at);
}

static void scan_log(struct backup_worker *worker, void *arg, int index) {
    struct repair *repair = arg;
    const struct plan *plan = repair->plan;
    const struct plan_log *log = &plan->logs[index];
    struct plan_piece *pieces = log->pieces.at;

    int first = log->pieces.n;
    while (first > 0 && pieces[first - 1].object->end > log->end) first--;
    int end = first;
    for (int64_t bytes = 0; first > 0 && bytes < NEAR_BYTES;) bytes += pieces[--first].object->size;
    for (int64_t bytes = 0; end < log->pieces.n && bytes < NEAR_BYTES;) bytes += pieces[end++].object->size;

    int64_t time_ms = plan->later ? plan->options->until_ms : plan->point.taken_ms;
    struct txn_scan scan = {index, .since_ms = time_ms - NEAR_MS, .focus = log->end, .nearest = NEAR_PARTS};
    txn_scan_begin(&scan, clock_entropy());
    for (int i = first; i < end && !worker->backup->failed; i++) scan_piece(worker, plan, &pieces[i], &scan);

    struct txn_parts parts = {0};
    txn_scan_end(&scan, &parts);

    /* The points know of commits whose markers they lack. */
    if (log->next && end == log->pieces.n) {
        point_each (marker, &log->next->markers) txn_parts_commit(&parts, index, log->next->end, marker);
    }
    if (log->before && (first == 0 || pieces[first].object->base < log->before->end)) {
        point_each (marker, &log->before->markers) {
            struct txn_part *part = txn_parts_commit(&parts, index, log->before->end, marker);
            if (part) part->is_kept = true;
        }
    }

    mutex_lock(&worker->backup->lock);
    vec_each (part, &parts) vec_push(&repair->parts, *part);
    mutex_unlock(&worker->backup->lock);
    vec_free(&parts);
    worker->backup->done++;
}

/* ---- ends that nothing follows ---- */

static void name_doubt(struct naming *naming, const struct plan *plan, const struct txn_doubt *doubt) {
    const struct plan_log *log = &plan->logs[doubt->log];
    const char *topic = log->saved->name;
    if (doubt->role == TXN_ROLE_BEHIND)
        naming_add(naming, "producer %lld may lack records in '%s' partition %d",
                   (long long)doubt->producer_id, topic, log->partition);
    else
        naming_add(naming, "producer %lld is %s in '%s' partition %d at offsets %lld to %lld",
                   (long long)doubt->producer_id, doubt->role == TXN_ROLE_COMMITTED ? "committed" : "aborted",
                   topic, log->partition, (long long)doubt->first, (long long)doubt->last);
}

static void name_lowered_ends(const struct repair *repair, const int64_t *before) {
    struct naming naming = {
        repair->backup,
        "the point has only a part of some transactions, which were being committed at its time. "
        "They are aborted everywhere, though a group's commit may already count them, and "
        "these offsets are left out"};
    for (int i = 0; i < repair->plan->logs_n; i++) {
        const struct plan_log *log = &repair->plan->logs[i];
        const struct point_partition *saved = log->next ? log->next : log->before;
        if (repair->ends[i] < before[i])
            naming_add(&naming, "%lld to %lld of '%s' partition %d%s", (long long)repair->ends[i],
                       (long long)before[i] - 1, log->saved->name, log->partition,
                       repair->ends[i] < saved->exact_from ? " (it is compacted, so it may then lack keys)"
                                                           : "");
    }
    naming_flush(&naming);
}

static void resolve_doubts(struct repair *repair) {
    const struct plan *plan = repair->plan;
    struct txn_log *logs = xcalloc((size_t)plan->logs_n + 1, sizeof *logs);
    int64_t *before = xcalloc((size_t)plan->logs_n + 1, sizeof *before);
    for (int i = 0; i < plan->logs_n; i++) {
        logs[i].complete_ms = last_point_of(plan, &plan->logs[i])->taken_ms;
        before[i] = repair->ends[i];
    }

    /* To give up an older transaction would cost too many of the records behind it. */
    struct txn_doubts doubts = {0};
    int64_t recent_ms = (plan->later ? plan->later : &plan->point)->taken_ms - TXN_SPREAD_MS;
    txn_find_doubts(&repair->parts, logs, plan->logs_n, NOTING_MS, &doubts);
    vec_each (doubt, &doubts) {
        bool is_first = doubt == doubts.at || doubt[-1].producer_id != doubt->producer_id;
        if (is_first && doubt->likely_txn >= 0 && doubt->likely_ms >= recent_ms)
            txn_cut_lower(&repair->parts, doubt->likely_txn, repair->ends);
    }
    name_lowered_ends(repair, before);

    struct naming naming = {repair->backup,
                            "the point does not tell whether it has all parts of these transactions"};
    doubts.n = 0;
    txn_find_doubts(&repair->parts, logs, plan->logs_n, NOTING_MS, &doubts);
    vec_each (doubt, &doubts) name_doubt(&naming, plan, doubt);
    naming_flush(&naming);

    vec_free(&doubts);
    free(before);
    free(logs);
}

/* ---- --until ---- */

static void name_late_markers(const struct repair *repair) {
    struct naming naming = {
        repair->backup,
        "these records are aborted, because their marker is much later than that time. If it was "
        "only delayed, the rest of their transaction is committed"};
    point_each (part, &repair->parts) {
        if (!part->may_continue || !part->is_kept || part[1].is_kept) continue;

        const struct plan_log *log = &repair->plan->logs[part[1].log];
        naming_add(&naming, "producer %lld in '%s' partition %d before offset %lld",
                   (long long)part->marker.producer_id, log->saved->name, log->partition,
                   (long long)part[1].marker_offset);
    }
    naming_flush(&naming);
}

static bool has_commit(const struct point_group *group, const struct point_commit *wanted) {
    point_each (commit, &group->commits) {
        if (commit->partition == wanted->partition && !strcmp(commit->topic, wanted->topic))
            return commit->offset == wanted->offset;
    }
    return false;
}

/* Has `group` a commit in a restored topic that `other` lacks? Either may be NULL: it has no commits. */
static bool has_more_commits(const struct plan *plan, const struct point_group *group,
                             const struct point_group *other) {
    if (!group) return false;
    point_each (commit, &group->commits) {
        if (plan_find_topic(plan, commit->topic) && !(other && has_commit(other, commit))) return true;
    }
    return false;
}

/* Are there committed transactions between the time of the groups' commits and the logs' ends? */
static bool has_transactions_between(const struct repair *repair, bool commits_are_later) {
    const struct plan *plan = repair->plan;
    point_each (part, &repair->parts) {
        const struct point_partition *before = plan->logs[part->log].before;
        if (commits_are_later && part->outcome == TXN_PART_COMMITTED && !part->is_kept) return true;
        if (!commits_are_later && part->is_kept && (!before || part->end > before->end)) return true;
    }

    /* Further from the ends, only the count of the batches with a broker's time shows markers. */
    for (const struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        const char *timestamps = point_topic_config(log->saved, "message.timestamp.type");
        int64_t kept = log->cut.kept.margin[CLOCK_OF_BROKER], all = log->cut.all.margin[CLOCK_OF_BROKER];
        if (timestamps && !strcmp(timestamps, "LogAppendTime")) continue;
        if (commits_are_later ? all != kept : kept != 0) return true;
    }
    return false;
}

/* A point has the groups' commits of its own time only, and does not record which were made in transactions.
 * Earlier ones make a group repeat work. Later ones make it skip work, which the user must accept. */
static int check_commits(const struct repair *repair) {
    const struct plan *plan = repair->plan;
    bool are_later = plan->later == &plan->point;
    if (plan->options->selection.without & BACKUP_GROUPS || !has_transactions_between(repair, are_later))
        return 0;

    struct naming naming = {repair->backup,
                            "transactions since the point before are restored, but the committed offsets are "
                            "that point's. If one of these groups commits in transactions, it writes their "
                            "records again; `--point` restores both as of one moment"};
    if (are_later)
        naming.sentence =
            "transactions after that time are left out, but the committed offsets are later. If "
            "one of these groups commits in transactions, it skips input whose output is missing";

    point_each (group, &plan->later->groups) {
        const struct point_group *before = are_later ? NULL : point_find_group(&plan->point, group->name);
        if (has_more_commits(plan, group, before) || has_more_commits(plan, before, group))
            naming_add(&naming, "'%s'", group->name);
    }

    /* A commit that has gone, with its group or its topic, may have moved before that. */
    point_each (group, &plan->point.groups) {
        if (!point_find_group(plan->later, group->name) && has_more_commits(plan, group, NULL))
            naming_add(&naming, "'%s'", group->name);
    }
    naming_flush(&naming);

    if (!are_later || !naming.count || plan->options->inexact) return 0;
    return backup_fail(
        repair->backup,
        "the backup does not have these groups' offsets as they were at that time, so nothing was "
        "restored. Leave them out with `--without groups`, or accept that with --inexact, and then "
        "set them with `ottla group reset`");
}

/* ---- the whole ---- */

void torn_name_skews(struct backup *backup, const struct txn_parts *parts, int logs_n) {
    struct naming naming = {backup,
                            "the brokers' clocks seem to differ, so the last transactions of these producers "
                            "may be restored only in part. Synchronize the clocks"};
    struct txn_skews skews = {0};
    txn_find_skews(parts, logs_n, &skews);

    vec_each (skew, &skews)
        naming_add(&naming, "producer %lld (by %lld ms)", (long long)skew->producer_id, (long long)skew->ms);
    naming_flush(&naming);
    vec_free(&skews);
}

static void take_markers_of_point(struct plan *plan) {
    for (struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        ASSERT(log->before && log->end == log->before->end);
        point_each (marker, &log->before->markers) vec_push(&log->markers, *marker);
    }
}

static void move_ends(struct repair *repair) {
    struct plan *plan = repair->plan;
    for (int i = 0; i < plan->logs_n; i++) repair->ends[i] = plan->logs[i].end;
    txn_match(&repair->parts, plan->logs_n);
    txn_cut_raise(&repair->parts, repair->ends);

    torn_name_skews(repair->backup, &repair->parts, plan->logs_n);
    if (!(plan->later ? plan->later : &plan->point)->is_atomic) resolve_doubts(repair);
    if (plan->later) name_late_markers(repair);

    for (int i = 0; i < plan->logs_n; i++) plan->logs[i].end = repair->ends[i];
    point_each (part, &repair->parts) {
        if (txn_part_needs_marker(part, repair->ends)) vec_push(&plan->logs[part->log].markers, part->marker);
    }
}

int torn_repair(struct backup *backup, struct plan *plan) {
    if (!plan->later && plan->point.is_atomic) {
        take_markers_of_point(plan);
        return 0;
    }

    struct repair repair = {backup, plan, .ends = xcalloc((size_t)plan->logs_n + 1, sizeof *repair.ends)};
    int status =
        backup_run_tasks(backup, "matching transactions", plan->logs_n, scan_log, &repair, plan->logs_n);
    if (!status) move_ends(&repair);
    if (!status && plan->later) status = check_commits(&repair);

    vec_free(&repair.parts);
    free(repair.ends);
    return status;
}
