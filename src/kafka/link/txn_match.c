/* Determines which parts form one transaction (txn_cut.h). No record names its transaction, but a producer
 * runs one at a time, and all markers of one are written before the next begins. So a producer's parts are
 * sorted by their markers, and the question is where one transaction ends in that list.
 *
 * With version 2 of the protocol, each transaction has an epoch of its own, which settles it. With version 1,
 * neighbours are joined, the closest first, unless they cannot be one transaction:
 *
 *     both have a part in the same log            their outcomes differ
 *     their rounds are more than one apart        the later one's records are newer than the earlier marker
 *
 * Joining too much is the smaller fault: two transactions are then kept or given up together. */
#include "base/mem.h"
#include "base/sort.h"
#include "kafka/link/txn_cut.h"

enum {
    CLOCK_SLACK_MS = 5, /* between a producer's clock and a broker's */
    APART_FACTOR = 8,
};

/* The parts [begin, end) of the sorted list. */
struct range {
    int begin, end;
};

/* The place before a part, where a transaction may begin. */
struct gap {
    int64_t width;
    int at;
};

struct matching {
    struct txn_part *parts;
    bool *begins;   /* for each part: a transaction begins with it */
    int *log_stamp; /* for each log: `stamp` if it was seen in the present comparison */
    int stamp;
};

/* A producer's open parts come last. */
static int compare_parts(const void *left, const void *right) {
    const struct txn_part *a = left, *b = right;
    int order = compare_numbers(a->marker.producer_id, b->marker.producer_id);
    if (!order) order = compare_numbers(a->outcome == TXN_PART_OPEN, b->outcome == TXN_PART_OPEN);
    if (!order) order = compare_numbers(a->marker.epoch, b->marker.epoch);
    if (!order) order = compare_numbers(a->marker.time_ms, b->marker.time_ms);
    if (!order) order = compare_numbers(a->log, b->log);
    return order ? order : compare_numbers(a->marker_offset, b->marker_offset);
}

/* ---- version 2 ---- */

static bool has_own_epoch(const struct txn_part *part) {
    return part->outcome == TXN_PART_COMMITTED && part->epoch >= 0 && part->marker.epoch == part->epoch + 1;
}

/* The parts are sorted. Returns whether it has changed one. */
static bool commit_open_parts(struct txn_parts *parts) {
    bool has_changed = false;
    for (int i = 0; i < parts->n; i++) {
        struct txn_part *open = &parts->at[i];
        if (open->outcome != TXN_PART_OPEN) continue;

        for (int k = i - 1; k >= 0 && parts->at[k].marker.producer_id == open->marker.producer_id; k--) {
            if (!has_own_epoch(&parts->at[k]) || parts->at[k].epoch != open->epoch) continue;
            open->outcome = TXN_PART_COMMITTED;
            open->marker = parts->at[k].marker;
            has_changed = true;
            break;
        }
    }
    return has_changed;
}

/* ---- version 1 ---- */

/* Do its timestamps look like the times at which its records were sent? */
static bool has_fresh_records(const struct txn_part *part) {
    return part->first_ms >= part->marker.time_ms - TXN_SPREAD_MS &&
           part->last_ms <= part->marker.time_ms + CLOCK_SLACK_MS;
}

/* A busy broker may write a marker later than another one writes that of the next transaction. So parts whose
 * records were sent side by side count as closer than others. */
static int64_t gap_width(const struct txn_part *before, const struct txn_part *after) {
    int64_t ms = after->marker.time_ms - before->marker.time_ms;
    bool overlap =
        has_fresh_records(before) && has_fresh_records(after) && after->first_ms <= before->last_ms;
    return overlap ? ms : ms * APART_FACTOR;
}

static bool may_be_one(struct matching *m, struct range earlier, struct range later) {
    const struct txn_part *last_earlier = &m->parts[earlier.end - 1];
    if (last_earlier->outcome != m->parts[later.begin].outcome) return false;

    int32_t first_round = INT32_MAX, last_round = 0;
    m->stamp++;
    for (int i = earlier.begin; i < later.end; i++) {
        const struct txn_part *part = &m->parts[i];
        if (part->round < first_round) first_round = part->round;
        if (part->round > last_round) last_round = part->round;
        if (i < earlier.end) {
            m->log_stamp[part->log] = m->stamp;
            continue;
        }

        /* A timestamp after the part's own marker comes from a wrong clock, and proves nothing. */
        bool is_newer = part->first_ms > last_earlier->marker.time_ms + CLOCK_SLACK_MS &&
                        part->first_ms <= part->marker.time_ms;
        if (is_newer || m->log_stamp[part->log] == m->stamp) return false;
    }
    return last_round - first_round <= 1;
}

static void join_at(struct matching *m, struct range all, int at) {
    struct range earlier = {at - 1, at}, later = {at, at + 1};
    while (!m->begins[earlier.begin]) earlier.begin--;
    while (later.end < all.end && !m->begins[later.end]) later.end++;
    if (!may_be_one(m, earlier, later)) return;

    /* Where rounds are counted, they limit how far apart the markers can be. */
    struct txn_part *before = &m->parts[at - 1], *after = &m->parts[at];
    if (before->round || after->marker.time_ms - before->marker.time_ms <= TXN_SPREAD_MS)
        m->begins[at] = false;
    else
        before->may_continue = true;
}

/* The parts have the same producer and marker epoch. */
static void split_epoch(struct matching *m, struct range all) {
    m->begins[all.begin] = true;
    for (int i = all.begin; i < all.end; i++)
        if (has_own_epoch(&m->parts[i])) return;

    /* Markers of the same millisecond cannot be told apart, and stay together. */
    VEC(struct gap) gaps = {0};
    for (int i = all.begin + 1; i < all.end; i++) {
        int64_t width = gap_width(&m->parts[i - 1], &m->parts[i]);
        m->begins[i] = width > 0;
        if (width > 0) vec_push(&gaps, (struct gap){width, i});
    }

    sort_by_two(gaps.at, gaps.n, width, at);
    vec_each (gap, &gaps) join_at(m, all, gap->at);
    vec_free(&gaps);
}

/* ---- both ---- */

static bool is_same_epoch(const struct txn_part *a, const struct txn_part *b) {
    return a->outcome != TXN_PART_OPEN && b->outcome != TXN_PART_OPEN &&
           a->marker.producer_id == b->marker.producer_id && a->marker.epoch == b->marker.epoch;
}

void txn_match(struct txn_parts *parts, int logs_n) {
    if (!parts->n) return;
    vec_each (part, parts) ASSERT(part->log >= 0 && part->log < logs_n);

    qsort(parts->at, (size_t)parts->n, sizeof *parts->at, compare_parts);
    if (commit_open_parts(parts)) qsort(parts->at, (size_t)parts->n, sizeof *parts->at, compare_parts);

    struct matching m = {.parts = parts->at,
                         .begins = xcalloc((size_t)parts->n, sizeof *m.begins),
                         .log_stamp = xcalloc((size_t)logs_n, sizeof *m.log_stamp)};
    for (struct range epoch = {0, 0}; epoch.end < parts->n;) {
        epoch = (struct range){epoch.end, epoch.end + 1};
        while (epoch.end < parts->n && is_same_epoch(&parts->at[epoch.begin], &parts->at[epoch.end]))
            epoch.end++;
        split_epoch(&m, epoch);
    }

    int32_t txn = -1;
    for (int i = 0; i < parts->n; i++) {
        txn += m.begins[i];
        parts->at[i].txn = txn;
    }
    free(m.begins);
    free(m.log_stamp);
}
