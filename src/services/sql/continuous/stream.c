/* A step has two passes over its records. The first decodes nothing: it counts them, bounds the step, and
 * notes their windows. The second is the engine's, over the offsets that the first has chosen. Windows on a
 * field need the engine for the first pass too (field_times.c). */
#include "services/sql/continuous/stream.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "client/fetch/divergence.h"
#include "base/number.h"
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"
#include "services/sql/catalog/catalog.h"
#include "services/sql/continuous/attempt.h"
#include "services/sql/continuous/lookup.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/guesses.h"

enum {
    PAUSE_MS_LEAST = 10,
    PAUSE_MS_MOST = 200,
    HOLD_STEP_MS = 500, /* between its commits while windows wait after an outage */
    REFRESH_MS = 5000,  /* an idle stream looks for new partitions */
    CHECK_MS = 60000,   /* one with windows looks at its topic's configuration */
    SEARCHES_MAX = 8,
    WIDENINGS_MAX = 8, /* in one step */
};

/* ---- opening ---- */

static int check_setting(struct sql_stream *stream, struct kstr name, struct kstr value,
                         struct sql_error *error) {
    bool is_retention = kstr_is(name, "retention.ms");
    if (is_retention) {
        int64_t ms;
        if (number_parse(value, 0, INT64_MAX, &ms)) ms = INT64_MAX; /* -1: forever */
        stream->spare_retention_ms = ms - stream->windows.size_us / 1000 -
                                     (stream->query.grace_us + stream->query.recompute_us) / 1000;
    }

    if (kstr_is(name, "cleanup.policy") && value.len > 0 && memmem(value.s, (size_t)value.len, "compact", 7))
        sql_fail(error, "0A000", "windows over the compacted topic \"%s\" are not supported",
                 stream->topic->name);
    else if (is_retention && stream->spare_retention_ms <= 0)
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
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    struct kstr name = kstr_of(stream->topic->name);
    struct describe_configs_response response = {0};

    int err = config_ask(&pooled->admin, CONFIG_TOPIC, &name, 1, false, &response)
                  ? sql_fail_client(pooled, error)
                  : 0;
    for (int32_t r = 0; r < response.results_n && !err; r++) {
        const struct describe_configs_response_describe_configs_result *result = &response.results[r];
        if (result->error_code) err = sql_fail_topic(error, result->error_code, name.s, pooled->admin.client);
        if (result->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
            sql_add_hint(error, "A query with windows needs the right DescribeConfigs on its topic.");

        for (int32_t i = 0; i < result->configs_n && !err; i++)
            err = check_setting(stream, result->configs[i].name, result->configs[i].value, error);
    }
    pooled_client_return(pooled);
    if (!err) stream->checked_ms = clock_mono_ms();
    return err;
}

/* Each step reads a literal such as 'now' again, so its windows would not be those of the step before. */
static int check_windows_stay(struct sql_stream *stream, struct sql_error *error) {
    struct sql_step step;
    sql_step_open(&step, &stream->query);
    step.context.transaction_us = step.context.statement_us -= 2 * SQL_DAY_US;

    int err = sql_step_compile(&step, NULL, 0, error);
    if (!err && !sql_windows_match(&stream->windows, &step.plan.window)) {
        sql_fail(error, "0A000", "windows that depend on the present time are not supported");
        err = sql_add_hint(error, "Give date_bin a fixed origin, such as '2000-01-01'.");
    }
    sql_step_close(&step);
    return err;
}

/* As for a statement that runs once, a column that is not known makes the samples look further. */
static int compile_first_step(struct sql_stream *stream, struct sql_error *error) {
    for (int searches = 0;; searches++) {
        sql_step_open(&stream->first, &stream->query);
        const struct sql_plan *plan = &stream->first.plan;
        if (!sql_step_compile(&stream->first, NULL, 0, error) &&
            !sql_guesses_check(plan->guesses, plan->guesses_n, error))
            return 0;

        struct sql_snapshot *snapshot = sql_catalog_snapshot(stream->first.context.catalog);
        if (searches == SEARCHES_MAX || !sql_snapshot_search_fields(snapshot, error)) return OE_INVALID;
        sql_step_close(&stream->first);
    }
}

int sql_stream_open(struct sql_stream *stream, const struct sql_stream_query *query,
                    struct sql_error *error) {
    *stream = (struct sql_stream){*query, .spare_retention_ms = INT64_MAX};
    if (compile_first_step(stream, error)) return OE_INVALID;

    const struct sql_plan *plan = &stream->first.plan;
    stream->query.parameter_types = plan->parameters;
    stream->query.parameters_n = plan->parameters_n;
    stream->topic = sql_step_table(&stream->first, plan->stream_scan)->topic;
    sql_stream_reset(stream);

    for (int i = 0; i < plan->scans_n; i++) {
        const struct sql_topic *topic = sql_step_table(&stream->first, i)->topic;
        if (!topic->may_read)
            return sql_fail_topic(error, KERR_TOPIC_AUTHORIZATION_FAILED, topic->name, NULL);
    }

    stream->has_windows = plan->window.function != NULL;
    if (!stream->has_windows) return 0;
    if (sql_windows_init(&stream->windows, &plan->window, &stream->query.context, error)) return OE_INVALID;
    return check_windows_stay(stream, error) ?: check_configuration(stream, error);
}

void sql_stream_reset(struct sql_stream *stream) {
    vec_each (place, &stream->places) vec_free(&place->panes);
    vec_free(&stream->places);
    vec_free(&stream->ends);
    stream->owns_new_partitions = false;
    stream->origin_us = stream->kept_us = stream->open_us = stream->watermark_us = -SQL_TIMESTAMP_INFINITY;
    stream->stale = (struct sql_streaming){0};
    stream->delay = (struct sql_delay){0};
    stream->pause_ms = 0;
    stream->share = SQL_STEP_OFFSETS;
}

void sql_stream_close(struct sql_stream *stream) {
    sql_stream_reset(stream);
    vec_each (lookup, &stream->lookups) sql_lookup_destroy(*lookup);
    vec_free(&stream->lookups);
    vec_free(&stream->untyped);
    sql_windows_free(&stream->windows);
    sql_step_close(&stream->first);
}

struct sql_place *sql_stream_place(struct sql_stream *stream, int32_t partition) {
    while (stream->places.n <= partition)
        vec_push(&stream->places, (struct sql_place){.is_owned = stream->owns_new_partitions});
    return &stream->places.at[partition];
}

void sql_stream_count_problem(struct sql_stream *stream, enum sql_problem problem, int32_t partition,
                              int64_t offset) {
    struct sql_place *place = &stream->places.at[partition];
    sql_tally_add(&place->counts.problems[problem], (struct sql_tally){1, partition, offset});
    place->has_changed = true;
}

/* ---- the first pass ---- */

struct pass {
    struct sql_attempt *attempt;
    struct sql_place *place;
    int32_t partition;
    int64_t bytes;
};

/* The reader need keep no record. */
static bool note_record(void *context, const struct record *record) {
    struct pass *pass = context;
    struct sql_place *place = pass->place;
    if (record->offset < place->next) return false;

    const struct sql_stream *stream = pass->attempt->stream;
    if (stream->has_windows && !stream->windows.window.field)
        sql_attempt_note_time(pass->attempt, pass->partition, record->offset,
                              sql_time_of_record(record->timestamp));
    pass->attempt->step.has_tombstones |= !record->value;
    pass->bytes += (int64_t)record->key_len + record->value_len + 2;
    place->next = record->offset + 1;
    if (record->offset < place->seen) return false;

    place->seen = place->next;
    place->counts.in++;
    return false;
}

/* The reader has not fetched yet. */
static int check_extent(struct sql_reader *reader, struct sql_place *place, struct sql_error *error) {
    const struct sql_topic *topic = reader->topic;
    const struct sql_partition *extent = &topic->partitions[reader->partition];
    if (place->needed < extent->start)
        return sql_fail_overtaken(error, topic->name, reader->partition, place->needed);
    if (sql_check_truncation(reader, &place->read, place->seen, error)) return OE_INVALID;
    if (place->seen <= extent->end) return 0;

    return sql_fail(
        error, "58030",
        "partition %d of topic \"%s\" ends at offset %lld, but the query has already reached %lld",
        reader->partition, topic->name, (long long)extent->end, (long long)place->seen);
}

/* The target keeps the rows of the records that are gone. false: the query cannot go back, or does not know
 * how far. */
static bool go_back_to_fork(struct sql_attempt *attempt, const struct sql_reader *reader) {
    const struct position_check *check = &reader->check;
    struct sql_place *place = &attempt->stream->places.at[reader->partition];
    bool knows_fork = check->verdict == POSITION_FORKED || check->verdict == POSITION_UNRELATED;
    if (!knows_fork || !attempt->stream->may_go_back) return false;

    /* The pass may have read on before it met the cut. The engine has seen nothing from `needed` on. */
    int64_t offset = check->offset < place->needed ? check->offset : place->needed;
    if (offset < place->needed)
        sql_tally_add(&place->counts.problems[SQL_TRUNCATED],
                      (struct sql_tally){place->needed - offset, reader->partition, offset});
    divergence_go_back(&place->read.position, check);
    reader_position_move(&place->read.position, offset);
    place->needed = place->next = place->seen = offset;
    if (place->checked > offset) place->checked = offset;
    place->has_changed = attempt->has_more = true;
    attempt->ranges[reader->partition] =
        (struct sql_offset_range){reader->partition, place->next, place->next};
    return true;
}

/* An idle query makes no fetch that would keep the watch. */
static void watch_tombstones(struct sql_reader *reader, struct sql_place *place) {
    const struct sql_partition *extent = &reader->topic->partitions[reader->partition];
    reader->watch = &place->watch;
    tombstone_watch_touch(&place->watch, place->next, extent->start, extent->end, clock_wall_ms());
    place->has_changed |=
        tombstone_watch_time(&place->watch, place->next) - place->stored_ms >= TOMBSTONES_STORE_MS;
}

/* Reads up to `share` offsets, and makes them the attempt's range. */
static int read_ahead(struct sql_attempt *attempt, int32_t partition, int64_t share,
                      struct sql_error *error) {
    const struct sql_table *table = attempt->table;
    struct sql_place *place = &attempt->stream->places.at[partition];
    int64_t from = place->next, end = table->topic->partitions[partition].end;
    int64_t to = attempt->is_replay ? place->seen - place->known : end;

    struct pass pass = {attempt, place, partition};
    struct sql_reader reader = {
        table->cluster,       table->topic,     partition,    table->cluster->is_cancelled,
        .wants = note_record, .context = &pass, .next = from, .to = to - from > share ? from + share : to};
    reader.near = &place->near;
    if (attempt->stream->applies_deletes) watch_tombstones(&reader, place);
    int err = check_extent(&reader, place, error);
    while (!err && reader.next < reader.to && pass.bytes <= SQL_STEP_BYTES / attempt->owned)
        err = sql_reader_fetch(&reader, error);
    sql_reader_free(&reader);
    if (err) return go_back_to_fork(attempt, &reader) ? 0 : err;

    place->next = reader.next;
    if (place->seen < place->next) place->seen = place->next;
    place->has_changed |= place->next > from;
    if (place->next - from > attempt->largest) attempt->largest = place->next - from;
    attempt->ranges[partition] = (struct sql_offset_range){partition, from, place->next};
    if (place->next + place->known >= place->seen) {
        place->next = place->seen;
        place->known = 0;
    }
    attempt->has_more |= place->next < end;
    return 0;
}

static int read_without_windows(struct sql_attempt *attempt, struct sql_error *error) {
    int64_t share = SQL_STEP_OFFSETS / attempt->owned + 1;
    if (share > attempt->stream->share) share = attempt->stream->share;

    vec_each (end, &attempt->stream->ends) {
        if (read_ahead(attempt, end->partition, share, error)) return OE_INVALID;
    }
    return 0;
}

static void note_contact(struct sql_stream *stream) {
    if (!stream->has_doubted_leader)
        sql_delay_note_contact(&stream->delay, clock_wall_ms() * 1000, stream->query.grace_us);
}

/* Reads nothing while windows are left to close, so that the share can be small without harm to the
 * watermark. No window closes in a replay: the records that were counted as in time must be known again. */
static int read_with_windows(struct sql_attempt *attempt, struct sql_error *error) {
    struct sql_stream *stream = attempt->stream;
    const struct sql_table *table = attempt->table;
    struct sql_retry retry = {table->cluster, table->topic, table->cluster->is_cancelled,
                              .counts_uncommitted = true};
    if (sql_topic_ask_offsets(&retry, stream->ends.at, stream->ends.n, error)) return OE_INVALID;
    stream->has_doubted_leader = false;
    vec_each (end, &stream->ends)
        stream->has_doubted_leader |= table->topic->leaders[end->partition].is_unconfirmed;
    note_contact(stream);

    bool is_busy = sql_stream_would_close(stream, stream->watermark_us);
    vec_each (place, &stream->places)
        attempt->is_replay |= place->next < place->seen || place->held.is_outdated;
    attempt->has_more = is_busy || attempt->is_replay;

    int64_t share = is_busy ? 0 : SQL_STEP_OFFSETS / attempt->owned + 1;
    vec_each (high, &stream->ends) {
        attempt->arrivals[high->partition] = (struct sql_arrivals){INT64_MAX, INT64_MAX, INT64_MIN};
        if (read_ahead(attempt, high->partition, share, error)) return OE_INVALID;
    }

    /* A smaller share means fewer windows, which would not help against an error in this pass. */
    bool has_read = attempt->largest > 0;
    attempt->largest = 0;
    if (has_read && stream->windows.window.field && sql_attempt_note_field_times(attempt, error))
        return OE_INVALID;

    int64_t watermark_us = sql_attempt_find_watermark(attempt);
    if (!is_busy && !attempt->is_replay) stream->watermark_us = watermark_us;
    return 0;
}

/* ---- the second pass ---- */

/* Returns whether there is anything to read. */
static bool choose_ranges(struct sql_attempt *attempt) {
    const struct sql_stream *stream = attempt->stream;
    struct sql_streaming windows = attempt->step.windows;
    bool has_any = false;

    for (int32_t i = 0; i < attempt->table->topic->partitions_n; i++) {
        const struct sql_place *place = &stream->places.at[i];
        struct sql_range range = {0};
        if (place->is_owned && !stream->has_windows) range = (struct sql_range){place->needed, place->next};
        if (!sql_has_no_windows(windows))
            range = sql_panes_between(&place->panes, windows.from_us, windows.to_us);

        attempt->ranges[i] = (struct sql_offset_range){i, range.from, range.to};
        has_any |= range.from < range.to;
    }
    return has_any;
}

static int use_lookups(struct sql_attempt *attempt, struct sql_error *error) {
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

    /* A table that is loaded again counts its misfits again. */
    struct sql_tally misfits = {0};
    vec_each (lookup, &stream->lookups) sql_tally_add(&misfits, sql_lookup_misfits(*lookup));
    struct sql_place *first = &stream->places.at[stream->ends.at->partition];
    if (misfits.records > first->counts.problems[SQL_LOOKUP_MISFIT].records) {
        first->counts.problems[SQL_LOOKUP_MISFIT] = misfits;
        first->has_changed = true;
    }
    return 0;
}

int sql_attempt_compile(struct sql_attempt *attempt, struct sql_engine **engine, struct sql_error *error) {
    struct sql_step *step = &attempt->step;
    struct sql_output *output = attempt->output;
    const struct sql_table *table = attempt->table;
    if (sql_snapshot_pin(table->snapshot, table->topic->name, attempt->ranges, table->topic->partitions_n,
                         error) ||
        sql_step_compile(step, NULL, 0, error) || output->begin(output, step, engine, error))
        return OE_INVALID;

    /* A name may have come to mean something else, such as a new field in the place of a lookup's. */
    const struct sql_stream *stream = attempt->stream;
    bool has_same_windows = stream->has_windows ? sql_windows_match(&stream->windows, &step->plan.window)
                                                : !step->plan.window.function;
    if (sql_step_table(step, step->plan.stream_scan)->relation.oid != table->relation.oid ||
        !has_same_windows)
        return sql_fail(error, "0A000", "the meaning of the query has changed while it was running");

    sql_step_fix_types(step);
    sql_warnings_clear(table->warnings); /* those of an attempt that has failed */
    return 0;
}

/* A tombstone for which the query has no key is counted, and gives no row. */
static bool is_lost_delete(struct sql_attempt *attempt, const struct sql_value *row) {
    if (!attempt->step.passes_deletes) return false;
    const struct sql_value *added = row + attempt->step.plan.columns_n - SQL_DELETE_COLUMNS;
    if (added[SQL_DELETE_KIND].integer != SQL_ROW_KEYLESS_DELETE) return false;

    sql_stream_count_problem(attempt->stream, SQL_LOST_DELETE, (int32_t)added[SQL_DELETE_PARTITION].integer,
                             added[SQL_DELETE_OFFSET].integer);
    return true;
}

static int run_engine(struct sql_attempt *attempt, int64_t *rows, struct sql_error *error) {
    struct sql_step *step = &attempt->step;
    struct sql_engine *engine;
    if (sql_attempt_compile(attempt, &engine, error)) return OE_INVALID;

    struct sql_query *query;
    struct sql_execution execution = {&step->plan, step->query->parameters, &step->context};
    if (use_lookups(attempt, error) || sql_query_begin(engine, &execution, &query, error)) return OE_INVALID;

    const struct sql_value *row;
    int err = 0;
    while (!err && !(err = sql_query_next(query, &row, error)) && row) {
        if (is_lost_delete(attempt, row)) continue;
        err = attempt->output->add_row(attempt->output, step, row, error);
        ++*rows;
    }
    sql_query_end(query);
    return err ?: sql_attempt_count_misfits(attempt, error);
}

/* ---- a step ---- */

int sql_stream_check_topic(const struct sql_stream *stream, const struct uuid *id, struct sql_error *error) {
    if (uuid_equal(id, &stream->topic->id)) return 0;
    return sql_fail(error, "72000", "topic \"%s\" has been deleted and created again", stream->topic->name);
}

static int find_topic(struct sql_attempt *attempt, struct sql_error *error) {
    struct sql_stream *stream = attempt->stream;
    attempt->table = sql_step_find_topic(&attempt->step, stream->topic->name, error);
    if (!attempt->table || sql_stream_check_topic(stream, &attempt->table->topic->id, error))
        return OE_INVALID;

    /* A broker whose metadata lags may know fewer partitions. */
    const struct sql_topic *topic = attempt->table->topic;
    if (!topic->partitions_n || topic->partitions_n < stream->places.n)
        return sql_fail(error, "58030", "the cluster does not name all partitions of topic \"%s\"",
                        topic->name);
    sql_stream_place(stream, topic->partitions_n - 1);

    stream->ends.n = 0;
    for (int32_t i = 0; i < topic->partitions_n; i++)
        if (stream->places.at[i].is_owned)
            vec_push(&stream->ends, (struct offset_at){kstr_of(stream->topic->name), i,
                                                       topic->leaders[i].node, OFFSET_LATEST});
    attempt->owned = stream->ends.n;

    attempt->ranges =
        arena_calloc(&attempt->step.arena, (size_t)topic->partitions_n, sizeof *attempt->ranges);
    attempt->arrivals =
        arena_calloc(&attempt->step.arena, (size_t)topic->partitions_n, sizeof *attempt->arrivals);
    return attempt->ranges && attempt->arrivals ? 0 : sql_fail_memory(error);
}

/* Such a stream commits how long it has waited. Otherwise one that restarts often would wait forever. */
static bool waits_after_outage(struct sql_stream *stream) {
    return stream->has_windows && sql_delay_is_holding(&stream->delay) &&
           sql_stream_would_close(stream, clock_wall_ms() * 1000);
}

static void advance(struct sql_attempt *attempt, int64_t rows) {
    struct sql_stream *stream = attempt->stream;
    if (stream->has_windows && !attempt->is_replay)
        sql_stream_close_windows(stream, attempt->step.windows.to_us);
    if (stream->has_windows) sql_stream_count_held(stream);
    if (waits_after_outage(stream)) stream->places.at[0].has_changed = true;

    vec_each (place, &stream->places) {
        if (!place->is_owned) continue;
        sql_panes_forget(&place->panes, stream->kept_us);
        struct sql_range kept = sql_panes_between(&place->panes, stream->kept_us, SQL_TIMESTAMP_INFINITY);
        int64_t needed = kept.to && kept.from < place->next ? kept.from : place->next;

        place->has_changed |= rows || needed != place->needed;
        place->needed = needed;
        place->counts.out += rows; /* all count for the first one */
        rows = 0;
    }
}

static int try_step(struct sql_attempt *attempt, struct sql_error *error) {
    struct sql_stream *stream = attempt->stream;
    if (find_topic(attempt, error)) return OE_INVALID;
    if (stream->has_windows) sql_attempt_note_deletions(attempt);

    /* A copy of the places can undo the first pass, as long as that has left their panes alone. */
    size_t size = (size_t)stream->places.n * sizeof *stream->places.at;
    const void *before = arena_memdup(&attempt->step.arena, stream->places.at, size);
    if (!before) return sql_fail_memory(error);
    int err = stream->has_windows ? read_with_windows(attempt, error) : read_without_windows(attempt, error);

    int64_t rows = 0;
    if (!err && stream->has_windows) sql_attempt_choose_windows(attempt);
    if (!err && choose_ranges(attempt)) err = run_engine(attempt, &rows, error);
    if (!err) advance(attempt, rows);
    if (err && !attempt->has_changed_panes) memcpy(stream->places.at, before, size);
    return err;
}

/* Would a smaller step help? With a bad record it does as far as the records before it go. */
static bool depends_on_records(const struct sql_error *error) {
    return error->state[0] == '2' || !strcmp(error->state, "53200") || !strcmp(error->state, "54000");
}

static int take_step(struct sql_stream *stream, struct sql_output *output, struct sql_error *error) {
    for (int widenings = 0;;) {
        struct sql_attempt attempt = {stream, output};
        sql_step_open(&attempt.step, &stream->query);
        int err = try_step(&attempt, error);
        bool was_overtaken = err && stream->has_windows && attempt.ranges && !strcmp(error->state, "72000") &&
                             sql_attempt_was_overtaken(&attempt);
        sql_step_close(&attempt.step);

        if (!err) {
            stream->stepped_ms = clock_mono_ms();
            stream->pause_ms = attempt.is_held_back ? PAUSE_MS_MOST : PAUSE_MS_LEAST;
            if (attempt.has_more) stream->pause_ms = 0;
            if (stream->share < SQL_STEP_OFFSETS) stream->share *= 2;
            return 0;
        }

        output->discard(output);
        if (was_overtaken) continue;
        if (!strcmp(error->state, SQL_STATE_WIDENED) && ++widenings < WIDENINGS_MAX) continue;
        if (!depends_on_records(error) || attempt.largest <= 1) return err;
        stream->share = (attempt.largest + 7) / 8;
    }
}

/* While nothing happens, this is all that a stream asks the cluster. */
static int check_due(struct sql_stream *stream, bool *is_due, struct sql_error *error) {
    int64_t idle_ms = waits_after_outage(stream) ? HOLD_STEP_MS : REFRESH_MS;
    *is_due = !stream->pause_ms || clock_mono_ms() - stream->stepped_ms >= idle_ms ||
              (stream->has_windows &&
               sql_stream_would_close(stream, sql_delay_clock(&stream->delay, clock_wall_ms() * 1000)));
    if (*is_due) return 0;

    struct sql_cluster *cluster = sql_tables_cluster(stream->query.tables);
    struct sql_retry retry = {cluster, stream->topic, cluster->is_cancelled};
    if (sql_topic_ask_offsets(&retry, stream->ends.at, stream->ends.n, error)) return OE_INVALID;
    note_contact(stream);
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
