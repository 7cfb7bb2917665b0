/* A step has two passes over its records. The first decodes nothing: it counts them, bounds the step, and
 * notes their windows. The second is the engine's, over the offsets that the first has chosen. */
#include "services/sql/continuous/stream.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/number.h"
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"
#include "services/sql/catalog/catalog.h"
#include "services/sql/continuous/lookup.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/reader.h"

enum {
    /* Of all partitions together. */
    STEP_OFFSETS = 200000,
    STEP_BYTES = 32 << 20,
    PANES_MAX = 100000,

    PAUSE_MS_LEAST = 10,
    PAUSE_MS_MOST = 200,
    REFRESH_MS = 5000, /* an idle stream looks for new partitions */
    CHECK_MS = 60000,  /* one with windows looks at its topic's configuration */
    SEARCHES_MAX = 8,
    WIDENINGS_MAX = 8, /* in one step */
};

/* ---- opening ---- */

static int check_setting(const struct sql_stream *stream, struct kstr name, struct kstr value,
                         struct sql_error *error) {
    int64_t ms;
    if (kstr_is(name, "cleanup.policy") && value.len > 0 && memmem(value.s, (size_t)value.len, "compact", 7))
        sql_fail(error, "0A000", "windows over the compacted topic \"%s\" are not supported",
                 stream->topic->name);
    else if (kstr_is(name, "retention.ms") && !number_parse(value, 0, INT64_MAX, &ms) &&
             stream->windows.size_us / 1000 + stream->query.grace_us / 1000 >= ms)
        sql_fail(error, "0A000",
                 "windows that last longer than the retention of topic \"%s\" are not supported",
                 stream->topic->name);
    else
        return 0;

    sql_add_detail(
        error, "A window is computed from the topic's records after its grace period, and its %.*s is %.*s.",
        name.len, name.s, value.len, value.s);
    return sql_add_hint(
        error, "Change the topic's configuration. For jobs with state of their own, use Apache Flink.");
}

/* The topic is the state of its windows, so it must keep their records. */
static int check_configuration(struct sql_stream *stream, struct sql_error *error) {
    struct sql_cluster *cluster = sql_tables_cluster(stream->query.tables);
    struct sql_link *link = sql_link_take(cluster);
    struct kstr name = kstr_of(stream->topic->name);
    struct describe_configs_response response = {0};

    int err =
        config_ask(&link->admin, CONFIG_TOPIC, &name, 1, false, &response) ? sql_link_fail(link, error) : 0;
    for (int32_t r = 0; r < response.results_n && !err; r++) {
        const struct describe_configs_response_describe_configs_result *result = &response.results[r];
        if (result->error_code) err = sql_fail_topic(error, result->error_code, name.s, link->admin.client);
        if (result->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
            sql_add_hint(error, "A query with windows needs the right DescribeConfigs on its topic.");

        for (int32_t i = 0; i < result->configs_n && !err; i++)
            err = check_setting(stream, result->configs[i].name, result->configs[i].value, error);
    }
    sql_link_return(cluster, link);
    if (!err) stream->checked_ms = clock_mono_ms();
    return err;
}

/* As for a statement that runs once, a column that is not known makes the samples look further. */
static int compile_first_step(struct sql_stream *stream, struct sql_error *error) {
    for (int searches = 0;; searches++) {
        sql_step_open(&stream->first, &stream->query);
        if (!sql_step_compile(&stream->first, NULL, 0, error)) return 0;

        struct sql_snapshot *snapshot = sql_catalog_snapshot(stream->first.context.catalog);
        if (searches == SEARCHES_MAX || !sql_snapshot_search_fields(snapshot, error)) return OE_INVALID;
        sql_step_close(&stream->first);
    }
}

int sql_stream_open(struct sql_stream *stream, const struct sql_stream_query *query,
                    struct sql_error *error) {
    *stream = (struct sql_stream){*query};
    if (compile_first_step(stream, error)) return OE_INVALID;

    const struct sql_plan *plan = &stream->first.plan;
    stream->query.parameter_types = plan->parameters;
    stream->query.parameters_n = plan->parameters_n;
    stream->topic = sql_step_table(&stream->first, plan->stream_scan)->topic;
    sql_stream_reset(stream);

    for (int i = 0; i < plan->scans_n; i++) {
        const struct sql_topic *topic = sql_step_table(&stream->first, i)->topic;
        if (!topic->may_read) return sql_fail(error, "42501", "permission denied for table %s", topic->name);
    }

    stream->has_windows = plan->window.function != NULL;
    if (!stream->has_windows) return 0;
    if (sql_windows_init(&stream->windows, &plan->window, &stream->query.context, error)) return OE_INVALID;
    return check_configuration(stream, error);
}

void sql_stream_reset(struct sql_stream *stream) {
    vec_each (place, &stream->places) vec_free(&place->panes);
    vec_free(&stream->places);
    vec_free(&stream->ends);
    stream->owns_new_partitions = false;
    stream->origin_us = stream->open_us = -SQL_TIMESTAMP_INFINITY;
    stream->pause_ms = 0;
    stream->share = STEP_OFFSETS;
}

void sql_stream_close(struct sql_stream *stream) {
    sql_stream_reset(stream);
    vec_each (lookup, &stream->lookups) sql_lookup_destroy(*lookup);
    vec_free(&stream->lookups);
    sql_windows_free(&stream->windows);
    sql_step_close(&stream->first);
}

struct sql_place *sql_stream_place(struct sql_stream *stream, int32_t partition) {
    while (stream->places.n <= partition)
        vec_push(&stream->places, (struct sql_place){.is_owned = stream->owns_new_partitions});
    return &stream->places.at[partition];
}

/* ---- the first pass ---- */

/* One try of a step. */
struct attempt {
    struct sql_stream *stream;
    struct sql_output *output;
    struct sql_step step;
    const struct sql_table *table;
    int owned;            /* partitions */
    int64_t watermark_us; /* all records before this time count as arrived */
    int64_t largest;      /* the most that a partition has had of its share */
    bool has_more;
    struct sql_offset_range *ranges; /* for the engine, by partition */
};

struct pass {
    struct attempt *attempt;
    struct sql_place *place;
    int64_t bytes;
    int64_t earliest_us; /* of the records that are in time; INT64_MAX: there are none */
};

/* A record is late if one of its windows has closed without it. */
static bool note_window(struct pass *pass, const struct record *record) {
    struct sql_stream *stream = pass->attempt->stream;
    int64_t us = sql_time_of_record(record->timestamp);
    struct sql_span span = sql_windows_at(&stream->windows, us);
    if (span.last_us < stream->open_us) return true;

    sql_panes_add(&pass->place->panes, span, record->offset, PANES_MAX / pass->attempt->owned + 1);
    if (us < pass->earliest_us) pass->earliest_us = us;
    return span.first_us < stream->open_us && stream->origin_us < stream->open_us;
}

/* The reader need keep no record. */
static bool note_record(void *context, const struct record *record) {
    struct pass *pass = context;
    struct sql_place *place = pass->place;
    if (record->offset < place->next) return false;

    bool is_late = pass->attempt->stream->has_windows && note_window(pass, record);
    pass->bytes += (int64_t)record->key_len + record->value_len + 2;
    place->next = record->offset + 1;
    if (record->offset < place->seen) return false;

    place->seen = place->next;
    place->counts.in++;
    place->counts.late += is_late;
    return false;
}

static int check_extent(const struct sql_topic *topic, int32_t partition, const struct sql_place *place,
                        struct sql_error *error) {
    const struct sql_partition *extent = &topic->partitions[partition];
    if (place->needed < extent->start)
        return sql_fail_overtaken(error, topic->name, partition, place->needed);
    if (place->seen <= extent->end) return 0;

    return sql_fail(error, "58030",
                    "partition %d of topic \"%s\" ends at offset %lld, but the query has come to %lld",
                    partition, topic->name, (long long)extent->end, (long long)place->seen);
}

/* A partition that has been read to its end vouches for the present. One that has not vouches only for the
 * earliest record that it has just had, so that a single clock that is ahead closes nothing. */
static int read_ahead(struct attempt *attempt, int32_t partition, struct sql_error *error) {
    const struct sql_table *table = attempt->table;
    struct sql_place *place = &attempt->stream->places.at[partition];
    if (check_extent(table->topic, partition, place, error)) return OE_INVALID;

    int64_t from = place->next, end = table->topic->partitions[partition].end;
    int64_t share = STEP_OFFSETS / attempt->owned + 1;
    if (share > attempt->stream->share) share = attempt->stream->share;
    struct pass pass = {attempt, place, .earliest_us = INT64_MAX};
    struct sql_reader reader = {
        table->cluster,       table->topic,     partition,    table->cluster->is_cancelled,
        .wants = note_record, .context = &pass, .next = from, .to = end - from > share ? from + share : end};

    int err = 0;
    while (!err && reader.next < reader.to && pass.bytes <= STEP_BYTES / attempt->owned)
        err = sql_reader_fetch(&reader, error);
    sql_reader_free(&reader);
    if (err) return err;

    place->next = reader.next;
    if (place->seen < place->next) place->seen = place->next;
    place->has_changed |= place->next > from;
    if (place->next - from > attempt->largest) attempt->largest = place->next - from;
    if (place->next == end) return 0;

    /* After a restart, no window closes until the records that were counted as in time are known again. */
    attempt->has_more = true;
    if (place->next < place->seen || pass.earliest_us == INT64_MAX)
        pass.earliest_us = -SQL_TIMESTAMP_INFINITY;
    if (pass.earliest_us < attempt->watermark_us) attempt->watermark_us = pass.earliest_us;
    return 0;
}

/* ---- choosing what the engine reads ---- */

static int64_t first_open_window(struct sql_stream *stream, int64_t watermark_us) {
    if (!sql_timestamp_is_finite(watermark_us)) return stream->open_us;

    int64_t us = sql_windows_at(&stream->windows, watermark_us - stream->query.grace_us).first_us;
    return us > stream->open_us ? us : stream->open_us;
}

/* The share also bounds the panes that one step closes. */
static void choose_windows(struct attempt *attempt) {
    struct sql_stream *stream = attempt->stream;
    int64_t until_us = first_open_window(stream, attempt->watermark_us);

    attempt->largest = 0;
    vec_each (place, &stream->places) {
        if (place->panes.n > attempt->largest) attempt->largest = place->panes.n;
        if (place->panes.n <= stream->share || place->panes.at[stream->share].span.last_us >= until_us)
            continue;
        until_us = place->panes.at[stream->share].span.last_us;
        attempt->has_more = true;
    }
    if (attempt->largest > stream->share) attempt->largest = stream->share;
    attempt->step.windows = (struct sql_streaming){stream->open_us, until_us};
}

/* Returns whether there is anything to read. */
static bool choose_ranges(struct attempt *attempt) {
    const struct sql_stream *stream = attempt->stream;
    const struct sql_streaming *windows = &attempt->step.windows;
    bool has_any = false;

    for (int32_t i = 0; i < attempt->table->topic->partitions_n; i++) {
        const struct sql_place *place = &stream->places.at[i];
        struct sql_range range = {0};
        if (place->is_owned && !stream->has_windows) range = (struct sql_range){place->needed, place->next};
        if (windows->from_us < windows->to_us) range = sql_panes_before(&place->panes, windows->to_us);

        attempt->ranges[i] = (struct sql_offset_range){i, range.from, range.to};
        has_any |= range.from < range.to;
    }
    return has_any;
}

/* ---- the second pass ---- */

static int use_lookups(struct attempt *attempt, struct sql_error *error) {
    struct sql_stream *stream = attempt->stream;
    struct sql_plan *plan = &attempt->step.plan;
    struct sql_plan_scan *scans =
        arena_memdup(&attempt->step.arena, plan->scans, (size_t)plan->scans_n * sizeof *scans);
    if (!scans) return sql_fail_memory(error);

    for (int i = 0; i < plan->scans_n; i++) {
        if (i == stream->lookups.n) vec_push(&stream->lookups, sql_lookup_create());
        if (i != plan->stream_scan &&
            sql_lookup_update(stream->lookups.at[i], sql_step_table(&attempt->step, i), scans[i].is_used,
                              stream->query.lookup_bytes / (plan->scans_n - 1), &scans[i].relation, error))
            return OE_INVALID;
    }
    plan->scans = scans;
    return 0;
}

static int run_engine(struct attempt *attempt, int64_t *rows, struct sql_error *error) {
    struct sql_step *step = &attempt->step;
    struct sql_output *output = attempt->output;
    const struct sql_table *table = attempt->table;
    struct sql_engine *engine;
    if (sql_snapshot_pin(table->snapshot, table->topic->name, attempt->ranges, table->topic->partitions_n,
                         error) ||
        sql_step_compile(step, NULL, 0, error) || output->begin(output, step, &engine, error))
        return OE_INVALID;

    /* A name may have come to mean something else, such as a new field in the place of a lookup's. */
    if (sql_step_table(step, step->plan.stream_scan) != table ||
        !step->plan.window.function == attempt->stream->has_windows)
        return sql_fail(error, "0A000", "the meaning of the query has changed while it was going on");

    struct sql_query *query;
    struct sql_execution execution = {&step->plan, step->query->parameters, &step->context};
    if (use_lookups(attempt, error) || sql_query_begin(engine, &execution, &query, error)) return OE_INVALID;

    const struct sql_value *row;
    int err;
    while (!(err = sql_query_next(query, &row, error)) && row &&
           !(err = output->add_row(output, step, row, error)))
        ++*rows;
    sql_query_end(query);
    return err;
}

/* ---- a step ---- */

static int find_topic(struct attempt *attempt, struct sql_error *error) {
    struct sql_stream *stream = attempt->stream;
    attempt->table = sql_step_find_topic(&attempt->step, stream->topic->name, error);
    if (!attempt->table) return OE_INVALID;

    /* A broker whose metadata lags may know fewer partitions. */
    const struct sql_topic *topic = attempt->table->topic;
    if (!uuid_equal(&topic->id, &stream->topic->id))
        return sql_fail(error, "72000", "topic \"%s\" has been deleted and created again", topic->name);
    if (!topic->partitions_n || topic->partitions_n < stream->places.n)
        return sql_fail(error, "58030", "the cluster does not name all partitions of topic \"%s\"",
                        topic->name);
    sql_stream_place(stream, topic->partitions_n - 1);

    stream->ends.n = 0;
    for (int32_t i = 0; i < topic->partitions_n; i++)
        if (stream->places.at[i].is_owned)
            vec_push(&stream->ends, (struct offset_at){kstr_of(stream->topic->name), i,
                                                       topic->partitions[i].leader, OFFSET_LATEST});
    attempt->owned = stream->ends.n;

    attempt->ranges =
        arena_calloc(&attempt->step.arena, (size_t)topic->partitions_n, sizeof *attempt->ranges);
    return attempt->ranges ? 0 : sql_fail_memory(error);
}

static void advance(struct attempt *attempt, int64_t rows) {
    struct sql_stream *stream = attempt->stream;
    if (stream->has_windows) stream->open_us = attempt->step.windows.to_us;

    vec_each (place, &stream->places) {
        if (!place->is_owned) continue;
        sql_panes_close(&place->panes, stream->open_us);
        struct sql_range open = sql_panes_before(&place->panes, SQL_TIMESTAMP_INFINITY);
        int64_t needed = open.to ? open.from : place->next;

        place->has_changed |= rows || needed != place->needed;
        place->needed = needed;
        place->counts.out += rows; /* all count for the first one */
        rows = 0;
    }
}

static int try_step(struct attempt *attempt, struct sql_error *error) {
    struct sql_stream *stream = attempt->stream;
    attempt->watermark_us = attempt->step.context.statement_us; /* from before the ends are asked for */
    if (find_topic(attempt, error)) return OE_INVALID;

    /* Without windows there are no panes, so a copy of the places can undo the first pass. */
    size_t size = (size_t)stream->places.n * sizeof *stream->places.at;
    const void *before = arena_memdup(&attempt->step.arena, stream->places.at, size);
    int err = before ? 0 : sql_fail_memory(error);
    for (int32_t i = 0; i < stream->places.n && !err; i++)
        if (stream->places.at[i].is_owned) err = read_ahead(attempt, i, error);

    int64_t rows = 0;
    if (!err && stream->has_windows) choose_windows(attempt);
    if (!err && choose_ranges(attempt)) err = run_engine(attempt, &rows, error);
    if (!err) advance(attempt, rows);
    if (err && before && !stream->has_windows) memcpy(stream->places.at, before, size);
    return err;
}

/* Would a smaller step help? With a bad record it does as far as the records before it go. */
static bool depends_on_records(const struct sql_error *error) {
    return error->state[0] == '2' || !strcmp(error->state, "53200") || !strcmp(error->state, "54000");
}

static int take_step(struct sql_stream *stream, struct sql_output *output, struct sql_error *error) {
    for (int widenings = 0;;) {
        struct attempt attempt = {stream, output};
        sql_step_open(&attempt.step, &stream->query);
        int err = try_step(&attempt, error);
        sql_step_close(&attempt.step);

        if (!err) {
            stream->stepped_ms = clock_mono_ms();
            stream->pause_ms = attempt.has_more ? 0 : PAUSE_MS_LEAST;
            if (stream->share < STEP_OFFSETS) stream->share *= 2;
            return 0;
        }

        output->discard(output);
        if (!strcmp(error->state, SQL_STATE_WIDENED) && ++widenings < WIDENINGS_MAX) continue;
        if (!depends_on_records(error) || attempt.largest <= 1) return err;
        stream->share = (attempt.largest + 7) / 8;
    }
}

/* While nothing happens, this is all that a stream asks the cluster. */
static int check_due(struct sql_stream *stream, bool *is_due, struct sql_error *error) {
    *is_due = !stream->pause_ms || clock_mono_ms() - stream->stepped_ms >= REFRESH_MS ||
              (stream->has_windows && first_open_window(stream, clock_wall_ms() * 1000) > stream->open_us);
    if (*is_due) return 0;

    struct sql_cluster *cluster = sql_tables_cluster(stream->query.tables);
    struct sql_retry retry = {cluster, stream->topic, cluster->is_cancelled};
    if (sql_topic_ask_offsets(&retry, stream->ends.at, stream->ends.n, error)) return OE_INVALID;
    vec_each (end, &stream->ends) *is_due |= end->offset != stream->places.at[end->partition].next;
    return 0;
}

int sql_stream_step(struct sql_stream *stream, struct sql_output *output, struct sql_error *error) {
    bool is_due = false;
    if (check_due(stream, &is_due, error)) return OE_INVALID;
    if (!is_due) {
        stream->pause_ms = 2 * stream->pause_ms < PAUSE_MS_MOST ? 2 * stream->pause_ms : PAUSE_MS_MOST;
        return 0;
    }

    if (stream->has_windows && clock_mono_ms() - stream->checked_ms >= CHECK_MS &&
        check_configuration(stream, error))
        return OE_INVALID;
    return take_step(stream, output, error);
}

/* ---- EXPLAIN ---- */

static void explain_windows(const struct sql_stream *stream, struct strbuf *out) {
    const struct sql_windows *windows = &stream->windows;
    strbuf_adds(out, windows->slide_us ? "  Hopping windows: " : "  Tumbling windows: ");
    sql_windows_describe(windows, out);

    strbuf_adds(out, "\n  Grace period: ");
    sql_value_write(SQL_INTERVAL, SQL_FORMAT_TEXT, &(struct sql_value){.interval.us = stream->query.grace_us},
                    &stream->query.context, out);
    strbuf_adds(out,
                "\n  A step notes the times of the new records, and reads those of the windows that close\n");

    int64_t times = windows->slide_us ? (windows->size_us - 1) / windows->slide_us + 1 : 1;
    if (times > 1) strbuf_addf(out, "  Each record is decoded up to %lld times\n", (long long)times);
}

static int count_used(const struct sql_plan_scan *scan, int columns_n) {
    int n = 0;
    for (int i = 0; i < columns_n; i++) n += scan->is_used[i];
    return n;
}

void sql_stream_explain(const struct sql_stream *stream, struct strbuf *out) {
    const struct sql_plan *plan = &stream->first.plan;
    int fields_n = sql_step_table(&stream->first, plan->stream_scan)->layout->fields_n;
    strbuf_addf(out, "Stream on public.%s\n  Partitions: %d\n", stream->topic->name,
                stream->topic->partitions_n);
    if (stream->has_windows)
        explain_windows(stream, out);
    else
        strbuf_addf(out, "  A step reads the new records, up to about %d offsets or %d MB\n", STEP_OFFSETS,
                    STEP_BYTES >> 20);
    strbuf_addf(out, "  Fields decoded: %d of %d\n", count_used(&plan->scans[plan->stream_scan], fields_n),
                fields_n);

    for (int i = 0; i < plan->scans_n; i++) {
        const struct sql_relation *relation = plan->scans[i].relation;
        if (i == plan->stream_scan) continue;

        strbuf_addf(out, "Lookup in latest.%s\n", relation->name);
        strbuf_addf(out, "  Loaded once from %lld offsets; a step reads only its new records\n",
                    (long long)relation->estimated_rows);
        strbuf_addf(out, "  Columns in memory: %d of %d\n", count_used(&plan->scans[i], relation->columns_n),
                    relation->columns_n);
    }
}
