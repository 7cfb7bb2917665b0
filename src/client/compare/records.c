/* Compares the committed records of each partition, in the range of offsets that both logs have.
 *
 *   - The two logs are read side by side, so batches and compression do not count.
 *   - If only one log of a compacted partition has a record, its cleaners may just have run at different
 *     times. It is then read again, and compared by the last record of each key. But no cleaner changes a
 *     record, so two that differ at one offset are a difference.
 *   - A running link's two logs are both taken as of the shorter one's end. Other logs must end at the same
 *     offset, except for the abort markers that a restore or a failover appends. */
#include <stdio.h>

#include "client/compare/comparison.h"
#include "client/compare/key_table.h"
#include "client/fetch/log_view.h"
#include "client/text/words.h"

enum { KEY_SLOTS = 1 << 20 }; /* 32 MiB for each worker, and twice that while a table is rebuilt */

/* One partition, while a worker compares it. */
struct log_pair {
    struct compare_worker *worker;
    const struct compared_partition *partition;
    struct compare_subject subject;
    int64_t from, to;    /* both logs have these offsets */
    int64_t moved_start; /* records before it were deleted in one cluster while they were read */
    bool is_unreadable;
    int64_t reported; /* progress has been counted up to this offset */

    int64_t equal, different; /* records, or keys */
    int64_t first_offset;     /* where the first difference is */
    const char *first_how;    /* NULL: they were compared by key */
    bool has_lone_records;    /* a compacted partition has records that the other log lacks */
};

static int64_t smaller(int64_t a, int64_t b) { return a < b ? a : b; }
static int64_t larger(int64_t a, int64_t b) { return a > b ? a : b; }

static int64_t common_start(const struct compared_partition *partition) {
    return larger(partition->logs[COMPARE_A].start, partition->logs[COMPARE_B].start);
}

static int64_t common_end(const struct compared_partition *partition) {
    return smaller(partition->logs[COMPARE_A].end, partition->logs[COMPARE_B].end);
}

/* ---- reading ---- */

static struct batch_reader new_reader(const struct log_pair *pair, int side) {
    return (struct batch_reader){&pair->worker->clients[side].admin, pair->partition->logs[side].leader,
                                 .is_compacted = pair->partition->topic->is_compacted};
}

static struct log_view new_view(const struct log_pair *pair, int side) {
    const struct compared_log *logs = pair->partition->logs;
    struct log_view view = {new_reader(pair, side), pair->from, pair->to, logs[side].stable, logs[side].end};

    /* The source knows the end of a transaction before the mirror does. */
    if (pair->partition->topic->is_linked) {
        view.stable = smaller(logs[COMPARE_A].stable, logs[COMPARE_B].stable);
        view.as_of = pair->to;
    }
    return view;
}

static void note_reader_result(struct log_pair *pair, int side, const struct batch_reader *reader) {
    struct cluster_comparison *comparison = pair->worker->comparison;
    pair->moved_start = larger(pair->moved_start, reader->moved_start);

    /* A mirror's start follows its source's. Elsewhere the other cluster may still have those records. */
    if (*reader->error)
        comparison_add_unchecked(comparison, &pair->subject, side, "%s", reader->error);
    else if (reader->moved_start && !pair->partition->topic->is_linked)
        comparison_add_unchecked(comparison, &pair->subject, side,
                                 "the records before offset %lld were deleted while they were being compared",
                                 (long long)reader->moved_start);
    pair->is_unreadable |= *reader->error != 0;
}

static void close_view(struct log_pair *pair, int side, struct log_view *view) {
    note_reader_result(pair, side, &view->reader);
    log_view_free(view);
}

static void count_progress(struct log_pair *pair, int64_t offset) {
    struct cluster_comparison *comparison = pair->worker->comparison;
    offset = smaller(offset, pair->to);
    if (offset <= pair->reported) return;

    comparison->done += offset - pair->reported;
    pair->reported = offset;
    comparison_show_progress(comparison, "reading records",
                             (double)comparison->done / (double)comparison->total);
}

/* ---- side by side ---- */

static bool are_same_bytes(const uint8_t *a, int64_t a_len, const uint8_t *b, int64_t b_len) {
    return a_len == b_len && (a_len <= 0 || !memcmp(a, b, (size_t)a_len));
}

/* The leader epoch is left out: it is no part of a record. */
static bool are_same_batches(const uint8_t *a, const uint8_t *b) {
    return batch_base_offset(a) == batch_base_offset(b) &&
           are_same_bytes(a + BATCH_AT_CRC, batch_size(a) - BATCH_AT_CRC, b + BATCH_AT_CRC,
                          batch_size(b) - BATCH_AT_CRC);
}

/* NULL: they are equal. Otherwise it continues "the record …". */
static const char *describe_difference(const struct record *a, const struct record *b) {
    if (!b) return "is only in A";
    if (!a) return "is only in B";

    if (!are_same_bytes(a->key, a->key_len, b->key, b->key_len)) return "has another key";
    if (!are_same_bytes(a->value, a->value_len, b->value, b->value_len)) return "has another value";
    if (a->header_count != b->header_count ||
        !are_same_bytes(a->headers, (int64_t)a->headers_len, b->headers, (int64_t)b->headers_len))
        return "has other headers";
    return a->timestamp != b->timestamp ? "has another timestamp" : NULL;
}

static bool skip_same_batches(struct log_pair *pair, struct log_view *views) {
    const uint8_t *a = log_view_whole_batch(&views[COMPARE_A]), *b = log_view_whole_batch(&views[COMPARE_B]);
    if (!a || !b || !are_same_batches(a, b)) return false;

    pair->equal += batch_count(a);
    for (int side = 0; side < COMPARE_SIDES; side++) log_view_skip_batch(&views[side]);
    return true;
}

/* Compares the records at the lowest offset that is left. False: there is none, or it cannot be read. */
static bool compare_next_records(struct log_pair *pair, struct log_view *views) {
    const struct record *a = log_view_record(&views[COMPARE_A]), *b = log_view_record(&views[COMPARE_B]);
    if ((!a && !b) || *views[COMPARE_A].reader.error || *views[COMPARE_B].reader.error) return false;

    int64_t offset = smaller(a ? a->offset : INT64_MAX, b ? b->offset : INT64_MAX);
    if (a && a->offset > offset) a = NULL;
    if (b && b->offset > offset) b = NULL;

    const char *how = describe_difference(a, b);
    bool is_deleted =
        offset < larger(views[COMPARE_A].reader.moved_start, views[COMPARE_B].reader.moved_start);
    if (!how) {
        pair->equal++;
    } else if ((!a || !b) && pair->partition->topic->is_compacted) {
        pair->has_lone_records |= !is_deleted;
    } else if (!is_deleted && !pair->different++) {
        pair->first_offset = offset;
        pair->first_how = how;
    }

    if (a) log_view_advance(&views[COMPARE_A]);
    if (b) log_view_advance(&views[COMPARE_B]);
    return true;
}

static void compare_side_by_side(struct log_pair *pair) {
    struct log_view views[] = {new_view(pair, COMPARE_A), new_view(pair, COMPARE_B)};

    for (int64_t fetches = 0; skip_same_batches(pair, views) || compare_next_records(pair, views);) {
        if (fetches != views->reader.fetches) count_progress(pair, views->reader.next);
        fetches = views->reader.fetches;
    }
    for (int side = 0; side < COMPARE_SIDES; side++) close_view(pair, side, &views[side]);
}

/* ---- by key ---- */

static void add_keys(struct log_pair *pair, int side, struct key_table *table) {
    struct log_view view = new_view(pair, side);
    for (const struct record *record; (record = log_view_record(&view)); log_view_advance(&view))
        key_table_add(table, side, record);
    close_view(pair, side, &view);
}

/* Producers keep writing to a link's source. A cleaner removes a key's last record in the range as soon as a
 * newer one is committed, so such a key cannot be compared. */
static void forget_rewritten_keys(struct log_pair *pair, int side, struct key_table *table) {
    struct log_view view = new_view(pair, side);
    struct admin *admin = view.reader.admin;
    struct leaders leaders = {admin, &view.reader.leader, 1, .retry_ms = admin->timeout_ms};
    struct offset_at stable = {.timestamp = OFFSET_LATEST};
    if (leaders_ask_offsets(&leaders, &stable, true))
        batch_reader_fail(&view.reader, pair->to, "the leader does not tell where the log ends");

    view.from = view.stable;
    view.to = view.stable = view.as_of = stable.offset;
    for (const struct record *record; (record = log_view_record(&view)); log_view_advance(&view))
        key_table_forget(table, record);
    close_view(pair, side, &view);
}

static void compare_by_key(struct log_pair *pair) {
    struct key_tally tally = {0};
    struct key_table table;
    key_table_init(&table, pair->worker->comparison->facts.seed, KEY_SLOTS);

    do {
        for (int side = 0; side < COMPARE_SIDES; side++) add_keys(pair, side, &table);
        for (int side = 0; side < COMPARE_SIDES && pair->partition->topic->is_linked; side++)
            forget_rewritten_keys(pair, side, &table);
        key_table_tally(&table, pair->moved_start, &tally);
    } while (!pair->is_unreadable && key_table_next_slice(&table));
    key_table_free(&table);

    pair->equal = tally.equal;
    pair->different = pair->is_unreadable ? 0 : tally.different;
    pair->first_offset = tally.first_offset;
}

/* ---- the ends ---- */

static bool has_only_abort_markers(struct log_pair *pair, int side) {
    struct batch_reader reader = new_reader(pair, side);
    reader.next = pair->to;
    reader.to = pair->partition->logs[side].end;

    /* Offsets that are gone, by compaction or by retention, may have been anything. */
    int64_t markers = 0;
    if (pair->partition->logs[side].start <= pair->to)
        for (const uint8_t *batch; (batch = batch_reader_next(&reader)) && batch_is_abort_marker(batch);)
            markers++;

    note_reader_result(pair, side, &reader);
    batch_reader_release(&reader);
    return markers == reader.to - pair->to;
}

/* Reports the ends if they differ, and returns false then. */
static bool compare_ends(struct log_pair *pair) {
    struct cluster_comparison *comparison = pair->worker->comparison;
    int64_t a = pair->partition->logs[COMPARE_A].end, b = pair->partition->logs[COMPARE_B].end;
    struct compare_subject subject = pair->subject;
    subject.name = COMPARE_LOG_END;

    mutex_lock(&comparison->lock);
    const struct fact *fact = facts_find(&comparison->facts, &subject);
    bool is_lag = pair->partition->topic->is_linked && fact && fact->state == FACT_EQUAL;
    if (is_lag) comparison->report->lag += larger(a, b) - pair->to;
    mutex_unlock(&comparison->lock);
    if (a == b || is_lag || has_only_abort_markers(pair, a > b ? COMPARE_A : COMPARE_B)) return true;

    char texts[COMPARE_SIDES][32];
    snprintf(texts[COMPARE_A], sizeof *texts, "offset %lld", (long long)a);
    snprintf(texts[COMPARE_B], sizeof *texts, "offset %lld", (long long)b);
    comparison_add_difference(comparison, &subject, texts[COMPARE_A], texts[COMPARE_B], "%s in A, %s in B%s",
                              texts[COMPARE_A], texts[COMPARE_B],
                              pair->partition->topic->is_linked ? "; the link has not caught up" : "");
    return false;
}

/* ---- all partitions ---- */

static void report_pair(const struct log_pair *pair) {
    struct cluster_comparison *comparison = pair->worker->comparison;
    mutex_lock(&comparison->lock);
    comparison->report->equal[COMPARE_RECORDS] += pair->equal;
    mutex_unlock(&comparison->lock);
    if (!pair->different) return;

    char count[COUNT_TEXT];
    if (!pair->first_how)
        comparison_add_difference(comparison, &pair->subject, NULL, NULL,
                                  "a reader ends up with other records for %s, the first at offset %lld",
                                  format_count(count, pair->different, "key"), (long long)pair->first_offset);
    else
        comparison_add_difference(comparison, &pair->subject, NULL, NULL, "%s: the first, at offset %lld, %s",
                                  format_count(count, pair->different, "different record"),
                                  (long long)pair->first_offset, pair->first_how);
}

static bool is_readable(const struct compared_partition *partition) {
    return !partition->logs[COMPARE_A].is_unreadable && !partition->logs[COMPARE_B].is_unreadable;
}

static void compare_partition(struct compare_worker *worker, void *arg, int index) {
    const struct compared_partition *partition = &worker->comparison->partitions.at[index];
    if (!is_readable(partition)) return;

    struct log_pair pair = {worker,
                            partition,
                            {COMPARE_RECORDS, partition->topic->name, partition->index},
                            common_start(partition),
                            common_end(partition),
                            .reported = common_start(partition)};

    /* The longer of two compacted logs may have dropped any record that the shorter one has. */
    bool have_same_end = compare_ends(&pair), is_compacted = partition->topic->is_compacted;
    if (pair.from < pair.to && (have_same_end || !is_compacted)) compare_side_by_side(&pair);
    if (pair.has_lone_records && !pair.different) compare_by_key(&pair);

    count_progress(&pair, pair.to);
    report_pair(&pair);
}

void compare_records(struct cluster_comparison *comparison) {
    vec_each (partition, &comparison->partitions) {
        if (is_readable(partition))
            comparison->total += larger(common_end(partition) - common_start(partition), 0);
    }
    comparison_run_tasks(comparison, compare_partition, NULL, comparison->partitions.n);
}
