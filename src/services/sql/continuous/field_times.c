/* The first pass for windows on a field. The time may be any expression over the record, so the engine
 * computes it, by a query that the compiler has made beside the plan. */
#include "services/sql/continuous/attempt.h"
#include "services/sql/values/time/calendar.h"

struct timed_record {
    int32_t partition;
    int64_t offset, us; /* NULL is infinity */
};

struct timed_records {
    VEC_OF(struct timed_record);
};

/* Replaces *out by the records of these ranges that pass the query's conditions. */
static int compute_times(struct sql_attempt *attempt, struct sql_engine *engine,
                         const struct sql_offset_range *ranges, int ranges_n, struct timed_records *out,
                         struct sql_error *error) {
    static const struct sql_result_column columns[] = {
        {"partition", {SQL_INT4, -1}}, {"offset", {SQL_INT8, -1}}, {"time", {SQL_TIMESTAMPTZ, -1}}};
    struct sql_plan plan = attempt->step.plan;
    plan.text = plan.window.times_text;
    plan.columns = columns;
    plan.columns_n = sizeof columns / sizeof *columns;

    struct sql_query *query;
    struct sql_execution execution = {&plan, attempt->step.query->parameters, &attempt->step.context};
    if (sql_snapshot_pin(attempt->table->snapshot, attempt->table->topic->name, ranges, ranges_n, error))
        return OE_INVALID;

    /* A plan that reads a mixed field as text has its own copy of the table. */
    ((struct sql_table *)sql_step_table(&attempt->step, plan.stream_scan))->pinned = attempt->table->pinned;
    if (sql_query_begin(engine, &execution, &query, error)) return OE_INVALID;

    const struct sql_value *row;
    int err;
    out->n = 0;
    while (!(err = sql_query_next(query, &row, error)) && row)
        vec_push(out, (struct timed_record){(int32_t)row[0].integer, row[1].integer,
                                            row[2].is_null ? SQL_TIMESTAMP_INFINITY : row[2].integer});
    sql_query_end(query);
    return err;
}

static bool is_bad_value(const struct sql_error *error) {
    return !strncmp(error->state, "22", 2) && strcmp(error->state, SQL_STATE_WIDENED) != 0;
}

/* The engine does not say at which row it has failed, so this finds the record by bisection. */
static void name_bad_record(struct sql_attempt *attempt, struct sql_engine *engine,
                            struct timed_records *scratch, struct sql_error *error) {
    for (int32_t i = 0; i < attempt->table->topic->partitions_n; i++) {
        struct sql_offset_range bad = attempt->ranges[i];
        if (bad.from == bad.to || !compute_times(attempt, engine, &bad, 1, scratch, error)) continue;

        while (is_bad_value(error) && bad.to - bad.from > 1) {
            struct sql_offset_range half = {i, bad.from, bad.from + (bad.to - bad.from) / 2};
            if (compute_times(attempt, engine, &half, 1, scratch, error))
                bad.to = half.to;
            else
                bad.from = half.to;
        }
        if (!is_bad_value(error)) return;

        sql_add_detail(error, "The record is in partition %d at offset %lld.", i, (long long)bad.from);
        sql_add_hint(error, "Use CASE to give such records the time NULL.");
        return;
    }
}

/* A record whose window outlasts the topic's retention would be deleted before that closes. */
static void note_record(struct sql_attempt *attempt, const struct timed_record *record) {
    struct sql_stream *stream = attempt->stream;
    int64_t ahead_ms = record->us / 1000 - attempt->step.context.statement_us / 1000;
    if (sql_timestamp_is_finite(record->us) && ahead_ms < stream->spare_retention_ms)
        sql_attempt_note_time(attempt, record->partition, record->offset, record->us);
    else if (!attempt->is_replay)
        sql_stream_count_problem(stream, SQL_NO_TIME, record->partition, record->offset);
}

int sql_attempt_note_field_times(struct sql_attempt *attempt, struct sql_error *error) {
    struct sql_engine *engine;
    if (sql_attempt_compile(attempt, &engine, error)) return OE_INVALID;

    struct timed_records records = {0};
    int err =
        compute_times(attempt, engine, attempt->ranges, attempt->table->topic->partitions_n, &records, error);
    if (err && is_bad_value(error)) name_bad_record(attempt, engine, &records, error);
    if (!err) err = sql_attempt_count_misfits(attempt, error);

    for (int i = 0; i < records.n && !err; i++) note_record(attempt, &records.at[i]);
    vec_free(&records);
    return err;
}
