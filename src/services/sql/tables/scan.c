/* A scan of a topic. Each partition with something to read is a part, or several if it is long and the topic
 * has few. The rows of the session's transaction are the last part. A part fetches only when it is asked for
 * rows, and holds memory only from then until its end.
 *
 * A query that wants only its first N rows in some order gets at least those from each partition:
 *
 *   by offset, ascending    it stops after N
 *   by offset, descending   it reads ever larger windows from the end, until they have N
 *   by time, descending     the same. An earlier record may still have a later time, so it then reads on from
 *                           where the time index puts the N-th newest time
 *   by time, ascending      it reads all. After the first N it decodes only those older than one of them */
#include "base/mem.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/decoder.h"
#include "services/sql/tables/guesses.h"
#include "services/sql/tables/latest.h"
#include "services/sql/tables/reader.h"

enum {
    TOP_ROWS_MAX = 1 << 20,
    SPARE_OFFSETS = 2, /* in the first window, for the markers of transactions */
    PIECE_OFFSETS = 1 << 18,
    PIECES = 32,                 /* cutting partitions gives at most this many parts */
    ROWS_BYTES_ENOUGH = 8 << 20, /* in the arena of one read */
    EXPLAINED_PARTITIONS = 16,
};

enum order { ANY_ORDER, FIRST_OFFSETS, LAST_OFFSETS, FIRST_TIMES, LAST_TIMES };

struct part {
    struct topic_scan *scan;
    int32_t partition;        /* -1: the transaction's rows */
    struct sql_ranges ranges; /* those before next_range have been read */
    int next_range;
    struct sql_reader reader;
    struct near_replica near;
    int taken; /* how many of the reader's records, or of the transaction's rows, have been taken */
    struct sql_decoder *decoder;
    bool has_begun, has_ended;
    int64_t matches; /* records that it has kept */

    /* for an order */
    int64_t span; /* offsets in the next window from the end; 0: it reads forwards */
    int64_t earliest_us, latest_us;
    int64_t *times; /* timestamps of the first matches */

    /* for `latest` */
    const int64_t *newest;
    int64_t newest_n;
};

struct topic_scan {
    struct sql_scan base;
    const struct sql_table *table;
    const struct sql_scan_request *request;
    struct sql_selection selection;
    enum order order;
    struct sql_latest *latest;
    VEC(struct part) parts;
    const struct sql_pending_row **pending; /* oldest first */
    int pending_n;
    int64_t offsets; /* to read */
    _Atomic int64_t done;
};

/* ---- opening ---- */

static enum order choose_order(const struct topic_scan *scan) {
    const struct sql_top *top = &scan->request->top;
    if (top->rows <= 0 || top->rows > TOP_ROWS_MAX || scan->table->is_latest || !scan->selection.is_exact)
        return ANY_ORDER;

    switch (top->column - scan->table->layout->fields_n) {
    case SQL_OWN_OFFSET: return top->is_descending ? LAST_OFFSETS : FIRST_OFFSETS;
    case SQL_OWN_TIMESTAMP: return top->is_descending ? LAST_TIMES : FIRST_TIMES;
    default: return ANY_ORDER;
    }
}

static struct part *add_part(struct topic_scan *scan, int32_t partition) {
    vec_push(&scan->parts, (struct part){scan, partition, .earliest_us = INT64_MIN, .latest_us = INT64_MAX});
    return &scan->parts.at[scan->parts.n - 1];
}

static void add_parts_of(struct topic_scan *scan, int32_t partition) {
    const struct sql_ranges *ranges = &scan->selection.ranges[partition];
    int64_t offsets = sql_ranges_count(ranges);
    scan->offsets += offsets;
    if (!offsets) return;

    if (scan->latest) {
        add_part(scan, partition);
        return;
    }

    int64_t pieces = PIECES / scan->table->topic->partitions_n;
    if (pieces > offsets / PIECE_OFFSETS) pieces = offsets / PIECE_OFFSETS;
    if (pieces < 2 || ranges->n > 1 || scan->order != ANY_ORDER) {
        struct part *part = add_part(scan, partition);
        for (int i = 0; i < ranges->n; i++) vec_push(&part->ranges, ranges->at[i]);
        return;
    }

    for (int64_t i = 0, from = ranges->at->from; i < pieces; i++) {
        int64_t to = i == pieces - 1 ? ranges->at->to : from + offsets / pieces;
        struct part *part = add_part(scan, partition);
        vec_push(&part->ranges, (struct sql_range){from, to});
        from = to;
    }
}

static int add_pending_part(struct topic_scan *scan, struct sql_error *error) {
    const struct sql_table *table = scan->table;
    if (table->pinned) return 0;

    for (const struct sql_pending_row *row = table->pending; row; row = row->earlier)
        scan->pending_n += row->sample == table->sample;
    if (!scan->pending_n) return 0;

    scan->pending = calloc((size_t)scan->pending_n, sizeof(struct sql_pending_row *));
    if (!scan->pending) return sql_fail_memory(error);
    int i = scan->pending_n;
    for (const struct sql_pending_row *row = table->pending; row; row = row->earlier)
        if (row->sample == table->sample) scan->pending[--i] = row;

    add_part(scan, -1);
    return scan->latest ? sql_latest_filter_pending(scan->latest, scan->pending, &scan->pending_n, error) : 0;
}

static void end_part(struct part *part) {
    sql_reader_free(&part->reader);
    sql_decoder_destroy(part->decoder);
    vec_free(&part->ranges);
    free(part->times);
    part->decoder = NULL;
    part->times = NULL;
    part->has_ended = true;
}

static bool has_decoded_all(const struct topic_scan *scan) {
    bool is_full = scan->offsets == scan->table->relation.estimated_rows && scan->order == ANY_ORDER &&
                   !scan->latest && !scan->table->pinned && !scan->selection.tests_records;
    for (int i = 0; i < scan->parts.n; i++) is_full &= scan->parts.at[i].has_ended;
    return is_full;
}

static void close_scan(struct sql_scan *base) {
    struct topic_scan *scan = (struct topic_scan *)base;
    if (has_decoded_all(scan))
        sql_guesses_confirm(scan->table, scan->request->columns, scan->request->columns_n);

    vec_each (part, &scan->parts) end_part(part);
    vec_free(&scan->parts);
    sql_latest_destroy(scan->latest);
    sql_selection_free(&scan->selection);
    free(scan->pending);
    free(scan);
}

static int open_scan(const struct sql_relation *relation, const struct sql_scan_request *request,
                     struct sql_scan **out, struct sql_error *error) {
    const struct sql_table *table = (const struct sql_table *)relation;
    if (!table->topic->may_read)
        return sql_fail_topic(error, KERR_TOPIC_AUTHORIZATION_FAILED, table->topic->name, NULL);

    struct topic_scan *scan = xcalloc(1, sizeof *scan);
    scan->table = table;
    scan->request = request;
    int err = sql_selection_init(&scan->selection, table, request, error);
    scan->order = choose_order(scan);
    if (table->is_latest) scan->latest = sql_latest_create(table, &scan->selection, request, &scan->done);

    for (int32_t i = 0; i < table->topic->partitions_n && !err; i++) add_parts_of(scan, i);
    if (!err) err = add_pending_part(scan, error);
    if (err) {
        close_scan(&scan->base);
        return err;
    }

    scan->base.parts = scan->parts.n;
    *out = &scan->base;
    return 0;
}

/* ---- which records a part keeps ---- */

static int64_t times_max(const struct topic_scan *scan) {
    return 2 * scan->request->top.rows + SPARE_OFFSETS;
}

/* The n-th smallest, from 1, of the times that the part has noted. */
static int64_t rank_time(struct part *part, int64_t noted, int64_t n) {
    sort_values(part->times, noted);
    return part->times[n - 1];
}

static bool wants_record(void *context, const struct record *record) {
    struct part *part = context;
    const struct topic_scan *scan = part->scan;
    int64_t rows = scan->request->top.rows, time = sql_time_of_record(record->timestamp);

    if (time < part->earliest_us || time > part->latest_us) return false;
    if (scan->order == FIRST_OFFSETS && part->matches >= rows) return false;
    if (!sql_selection_has(&scan->selection, record)) return false;

    if (part->times && part->matches < times_max(scan)) part->times[part->matches] = time;
    part->matches++;
    if (scan->order == FIRST_TIMES && part->matches == rows)
        part->latest_us = rank_time(part, rows, rows) - 1;
    return true;
}

static bool wants_newest(void *context, const struct record *record) {
    struct part *part = context;
    bool is_next = part->matches < part->newest_n && record->offset == part->newest[part->matches];
    part->matches += is_next;
    return is_next;
}

/* ---- reading ---- */

static int begin_part(struct part *part, struct sql_error *error) {
    const struct topic_scan *scan = part->scan;
    const struct sql_table *table = scan->table;
    part->has_begun = true;
    part->decoder = sql_decoder_create(table, scan->request->columns, scan->request->columns_n);
    if (!part->decoder) return sql_fail_memory(error);
    if (part->partition < 0) return 0;

    part->reader = (struct sql_reader){table->cluster,
                                       table->topic,
                                       part->partition,
                                       scan->request->context->is_cancelled,
                                       sql_decoder_needs(part->decoder),
                                       .context = part};
    if (scan->latest) {
        if (sql_latest_search(scan->latest, part->partition, &part->newest, &part->newest_n, error))
            return OE_INVALID;
        sql_ranges_add_offsets(&part->ranges, part->newest, part->newest_n, (struct sql_range){0, INT64_MAX});
        part->reader.wants = wants_newest;
        return 0;
    }

    if (!scan->latest) part->reader.near = &part->near; /* replicas remove tombstones at their own times */
    if (scan->order != ANY_ORDER || scan->selection.tests_records) part->reader.wants = wants_record;
    if (scan->order == LAST_OFFSETS || scan->order == LAST_TIMES)
        part->span = scan->request->top.rows + SPARE_OFFSETS;
    if (scan->order != FIRST_TIMES && scan->order != LAST_TIMES) return 0;

    part->times = calloc((size_t)times_max(scan), sizeof *part->times);
    return part->times ? 0 : sql_fail_memory(error);
}

/* The windows from the end have enough records. Leaves the ranges in which some may be newer than those. */
static int stop_going_back(struct part *part, struct sql_error *error) {
    const struct topic_scan *scan = part->scan;
    part->span = 0;
    if (scan->order == LAST_OFFSETS) part->ranges.n = 0;
    if (!part->ranges.n) return 0;

    int64_t noted = part->matches < times_max(scan) ? part->matches : times_max(scan);
    int64_t time = rank_time(part, noted, noted - scan->request->top.rows + 1);

    /* Records that tie with the last one are not needed. A bulk load may have given all the same time. */
    part->earliest_us = time + (time < SQL_TIMESTAMP_INFINITY);
    struct sql_retry retry = {scan->table->cluster, scan->table->topic, part->reader.is_cancelled};
    return sql_ranges_cut_at_time(&part->ranges, part->partition, 1, part->earliest_us, &retry, error);
}

/* Leaves the reader without offsets if there are no more. */
static int aim_reader(struct part *part, struct sql_error *error) {
    if (part->span && part->matches >= part->scan->request->top.rows && stop_going_back(part, error))
        return OE_INVALID;
    if (part->next_range >= part->ranges.n) return 0;

    struct sql_range range;
    if (part->span) {
        range = sql_ranges_take_last(&part->ranges, part->span);
        if (part->span < INT32_MAX) part->span *= 4;
    } else {
        range = part->ranges.at[part->next_range++];
    }
    part->reader.next = range.from;
    part->reader.to = range.to;
    return 0;
}

/* Fetches until the reader has records that were not taken, or the part has none left. */
static int fetch_records(struct part *part, struct sql_error *error) {
    struct topic_scan *scan = part->scan;
    struct sql_reader *reader = &part->reader;

    while (part->taken == reader->records_n) {
        if (scan->order == FIRST_OFFSETS && part->matches >= scan->request->top.rows) return 0;
        if (reader->next >= reader->to && aim_reader(part, error)) return OE_INVALID;
        if (reader->next >= reader->to) break;

        int64_t from = reader->next;
        part->taken = 0;
        if (sql_reader_fetch(reader, error)) return OE_INVALID;
        if (!scan->latest) scan->done += reader->next - from;
    }

    /* Compaction has taken a key's newest record since it was found. */
    if (part->taken == reader->records_n && part->matches < part->newest_n)
        return sql_fail_overtaken(error, scan->table->topic->name, part->partition,
                                  part->newest[part->matches]);
    return 0;
}

static bool has_room(const struct sql_rows *rows) {
    return rows->n < SQL_ROWS_MAX && (!rows->n || rows->arena->used < ROWS_BYTES_ENOUGH);
}

static int read_part(struct sql_scan *base, int number, struct sql_rows *rows, struct sql_error *error) {
    struct topic_scan *scan = (struct topic_scan *)base;
    struct part *part = &scan->parts.at[number];
    rows->n = 0;
    if (part->has_ended) return 0;

    int err = part->has_begun ? 0 : begin_part(part, error);
    if (part->partition < 0) {
        while (!err && part->taken < scan->pending_n && has_room(rows)) {
            const struct sql_pending_row *row = scan->pending[part->taken++];
            err = sql_decoder_add_row(part->decoder, &row->record, row->partition, rows, error);
        }
    } else {
        if (!err) err = fetch_records(part, error);
        while (!err && part->taken < part->reader.records_n && has_room(rows))
            err = sql_decoder_add_row(part->decoder, &part->reader.records[part->taken++], part->partition,
                                      rows, error);
    }

    if (!err && !rows->n) end_part(part);
    return err;
}

static double tell_progress(const struct sql_scan *base) {
    const struct topic_scan *scan = (const struct topic_scan *)base;
    return scan->offsets ? (double)scan->done / (double)scan->offsets : 1;
}

/* ---- EXPLAIN ---- */

static void explain_partitions(const struct topic_scan *scan, struct strbuf *out) {
    int partitions = 0;
    for (int i = 0; i < scan->selection.partitions_n; i++) partitions += scan->selection.ranges[i].n > 0;
    strbuf_addf(out, "Partitions: %d of %d, with %lld offsets\n", partitions, scan->selection.partitions_n,
                (long long)scan->offsets);

    for (int i = 0, shown = 0; i < scan->selection.partitions_n && shown < EXPLAINED_PARTITIONS; i++) {
        const struct sql_ranges *ranges = &scan->selection.ranges[i];
        if (!ranges->n) continue;

        strbuf_addf(out, "Partition %d: offsets %lld to %lld", i, (long long)ranges->at->from,
                    (long long)ranges->at[ranges->n - 1].to - 1);
        if (ranges->n > 1)
            strbuf_addf(out, ", %lld of them in %d ranges", (long long)sql_ranges_count(ranges), ranges->n);
        strbuf_adds(out, "\n");
        shown++;
    }
    if (partitions > EXPLAINED_PARTITIONS)
        strbuf_addf(out, "And %d more\n", partitions - EXPLAINED_PARTITIONS);
}

static void explain_scan(const struct sql_scan *base, struct strbuf *out) {
    static const char *const orders[] = {
        [FIRST_OFFSETS] = "Reads only the first",
        [LAST_OFFSETS] = "Reads only the last",
        [FIRST_TIMES] = "Decodes only the oldest",
        [LAST_TIMES] = "Reads only the newest",
    };
    const struct topic_scan *scan = (const struct topic_scan *)base;
    explain_partitions(scan, out);

    if (scan->selection.uses_time_index) strbuf_adds(out, "Begins where the time index says\n");
    if (scan->selection.uses_key_index) strbuf_adds(out, "Reads only where the key index says\n");
    if (scan->order != ANY_ORDER)
        strbuf_addf(out, "%s %lld records of each partition\n", orders[scan->order],
                    (long long)scan->request->top.rows);
    if (scan->latest) strbuf_adds(out, "Finds the newest record of each key, then reads those again\n");
    if (scan->pending_n) strbuf_addf(out, "Rows of this transaction: %d\n", scan->pending_n);

    int fields = 0;
    for (int i = 0; i < scan->request->columns_n; i++)
        fields += scan->request->columns[i] < scan->table->layout->fields_n;
    strbuf_addf(out, "Fields decoded: %d of %d\n", fields, scan->table->layout->fields_n);
}

const struct sql_source sql_topic_source = {open_scan,    read_part,     close_scan,
                                            explain_scan, tell_progress, sql_guesses_retype};
