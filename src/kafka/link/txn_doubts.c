/* Finds the transactions that may be torn where the logs' continuation is not known (txn_cut.h). Each log is
 * asked about a producer's kept transactions, from the last one backwards. It is beyond doubt for one if
 *
 *   - it has the producer's marker of that transaction or of a later one, or
 *   - it was complete when that was committed, and has no open part that may belong to it. */
#include "base/mem.h"
#include "kafka/link/txn_cut.h"

enum {
    HABIT = 3,        /* so many transactions in a row make it likely that the next one uses a log, too */
    UNUSED_LOGS = 10, /* that are listed for one producer, of those that it was not seen to write to */
};

struct kept_txn {
    int32_t txn;
    int64_t time_ms;        /* the time of its last marker: version 1 may have joined two transactions */
    int64_t last_record_ms; /* -1: not known */
    int16_t epoch;          /* the producer epoch of its records; -1: not known */
    int16_t marker_epoch;
    int parts_n;
};

/* What one producer has done in one log. */
struct usage {
    bool is_used;
    const struct txn_part *marked;   /* its last part with a marker */
    int streak, last_kept;           /* so many kept ones in a row, up to that index, use it and other logs */
    const struct txn_part *unmarked; /* its part without a marker */
    int64_t first, last;             /* the offsets of its doubted, committed parts; -1: none */
};

struct inquiry {
    const struct txn_log *logs;
    int logs_n, slack_ms;
    int64_t *marked_ms; /* for each log: the time of its last marker */
    struct txn_doubts *doubts;

    /* The producer at hand. */
    const struct txn_part *parts, *parts_end;
    VEC(struct kept_txn) kept;
    struct usage *usages; /* for each log */
};

static void list_kept(struct inquiry *q) {
    q->kept.n = 0;
    for (const struct txn_part *part = q->parts; part < q->parts_end; part++) {
        if (!part->is_kept) continue;
        if (!q->kept.n || q->kept.at[q->kept.n - 1].txn != part->txn)
            vec_push(&q->kept, (struct kept_txn){part->txn, -1, -1, -1, part->marker.epoch});

        struct kept_txn *kept = &q->kept.at[q->kept.n - 1];
        kept->time_ms = part->marker.time_ms;
        if (part->last_ms > kept->last_record_ms) kept->last_record_ms = part->last_ms;
        if (part->epoch > kept->epoch) kept->epoch = part->epoch;
        kept->parts_n++;
    }
}

static void list_usages(struct inquiry *q) {
    for (int log = 0; log < q->logs_n; log++)
        q->usages[log] = (struct usage){.last_kept = -1, .first = -1, .last = -1};

    int index = 0;
    for (const struct txn_part *part = q->parts; part < q->parts_end; part++) {
        struct usage *usage = &q->usages[part->log];
        usage->is_used = true;
        if (part->marker_offset == TXN_NO_OFFSET) {
            usage->unmarked = part;
            continue;
        }

        usage->marked = part;
        if (!part->is_kept) continue;
        while (q->kept.at[index].txn != part->txn) index++;
        if (index > usage->last_kept + 1 || q->kept.at[index].parts_n == 1) usage->streak = 0;
        usage->streak += q->kept.at[index].parts_n > 1;
        usage->last_kept = index;
    }
}

static bool was_complete(const struct inquiry *q, int32_t log, int64_t time_ms) {
    const struct usage *usage = &q->usages[log];
    if (q->marked_ms[log] > time_ms) return true;
    if (!usage->is_used) return !q->logs[log].concerns_all || q->logs[log].complete_ms >= time_ms;
    return q->logs[log].complete_ms - q->slack_ms >= time_ms;
}

/* Was the open part certainly begun after that transaction? */
static bool has_later_epoch(const struct txn_part *open, const struct kept_txn *kept) {
    return open->epoch > (kept->epoch >= 0 ? kept->epoch : kept->marker_epoch);
}

/* Does the log have the marker of that transaction, or a later one of its producer? */
static bool has_marker_of(const struct usage *usage, const struct kept_txn *kept) {
    const struct txn_part *marked = usage->marked;
    if (!marked || marked->txn != kept->txn) return marked && marked->txn > kept->txn;

    bool has_own_epoch = kept->epoch >= 0 && kept->epoch < kept->marker_epoch;
    return has_own_epoch || marked->marker.time_ms >= kept->time_ms - 1;
}

static bool is_doubted(const struct inquiry *q, int32_t log, int index) {
    const struct kept_txn *kept = &q->kept.at[index];
    const struct usage *usage = &q->usages[log];
    const struct txn_part *open = usage->unmarked;
    if (has_marker_of(usage, kept)) return false;
    if (open && has_later_epoch(open, kept)) return false;
    if (!was_complete(q, log, kept->time_ms)) return true;
    if (!open || open->is_kept || open->epoch < kept->epoch) return false;

    /* The marker may be late. It cannot be later than the producer's next transaction. */
    if (index + 1 < q->kept.n && was_complete(q, log, kept[1].time_ms)) return false;
    return open->first_ms < kept->time_ms;
}

static bool is_likely_torn(const struct inquiry *q, int32_t log, int index) {
    const struct kept_txn *kept = &q->kept.at[index];
    const struct usage *usage = &q->usages[log];
    const struct txn_part *open = usage->unmarked;
    if (usage->marked && usage->marked->txn == kept->txn) return false;

    if (open) {
        bool is_fresh = open->first_ms >= kept->time_ms - TXN_SPREAD_MS;
        if (open->epoch < kept->marker_epoch && open->epoch <= kept->epoch) return true;
        if (is_fresh && open->first_ms <= kept->last_record_ms) return true;
        if (open->first_ms > kept->time_ms) return false;
    }
    return usage->streak >= HABIT && usage->last_kept == index - 1;
}

static void add_doubt(struct inquiry *q, int32_t log, enum txn_role role, int64_t first, int64_t last) {
    vec_push(q->doubts, (struct txn_doubt){q->parts->marker.producer_id, log, role, first, last});
}

static void add_committed(struct inquiry *q, int32_t first_txn) {
    for (const struct txn_part *part = q->parts; part < q->parts_end; part++) {
        if (!part->is_kept || part->txn < first_txn) continue;

        /* If a part's records were not read, its marker is all that can be named. */
        struct usage *usage = &q->usages[part->log];
        if (part->first < 0 && part->marker_offset == TXN_NO_OFFSET) continue;
        if (usage->first < 0) usage->first = part->first >= 0 ? part->first : part->marker_offset;
        usage->last = part->first >= 0 ? part->end - 1 : part->marker_offset;
    }

    for (int32_t log = 0; log < q->logs_n; log++) {
        const struct usage *usage = &q->usages[log];
        if (usage->first >= 0) add_doubt(q, log, TXN_ROLE_COMMITTED, usage->first, usage->last);
    }
}

static void doubt_producer(struct inquiry *q) {
    list_kept(q);
    if (!q->kept.n) return;
    list_usages(q);

    int first_doubt = q->doubts->n, earliest = q->kept.n, likely = q->kept.n, unused = 0;
    for (int32_t log = 0; log < q->logs_n; log++) {
        int index = q->kept.n;
        while (index > 0 && is_doubted(q, log, index - 1)) {
            index--;
            if (index < likely && is_likely_torn(q, log, index)) likely = index;
        }
        if (index == q->kept.n) continue;
        if (index < earliest) earliest = index;

        const struct usage *usage = &q->usages[log];
        if (usage->unmarked && !usage->unmarked->is_kept)
            add_doubt(q, log, TXN_ROLE_ABORTED, usage->unmarked->first, usage->unmarked->end - 1);
        else if (usage->is_used || ++unused <= UNUSED_LOGS)
            add_doubt(q, log, TXN_ROLE_BEHIND, -1, -1);
    }
    if (earliest == q->kept.n) return;

    add_committed(q, q->kept.at[earliest].txn);
    for (int i = first_doubt; i < q->doubts->n; i++) {
        q->doubts->at[i].likely_txn = likely < q->kept.n ? q->kept.at[likely].txn : -1;
        q->doubts->at[i].likely_ms = likely < q->kept.n ? q->kept.at[likely].time_ms : -1;
    }
}

void txn_find_doubts(const struct txn_parts *parts, const struct txn_log *logs, int logs_n, int slack_ms,
                     struct txn_doubts *doubts) {
    if (!parts->n) return;
    struct inquiry q = {.logs = logs,
                        .logs_n = logs_n,
                        .slack_ms = slack_ms,
                        .marked_ms = xcalloc((size_t)logs_n, sizeof *q.marked_ms),
                        .doubts = doubts,
                        .usages = xcalloc((size_t)logs_n, sizeof *q.usages)};
    const struct txn_part *end = parts->at + parts->n;

    for (const struct txn_part *part = parts->at; part < end; part++) {
        if (part->marker_offset != TXN_NO_OFFSET && part->marker.time_ms > q.marked_ms[part->log])
            q.marked_ms[part->log] = part->marker.time_ms;
    }

    for (q.parts = q.parts_end = parts->at; q.parts < end; q.parts = q.parts_end) {
        while (q.parts_end < end && q.parts_end->marker.producer_id == q.parts->marker.producer_id)
            q.parts_end++;
        doubt_producer(&q);
    }

    vec_free(&q.kept);
    free(q.usages);
    free(q.marked_ms);
}
