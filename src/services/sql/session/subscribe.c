/* SUBSCRIBE. A step's rows are kept until it has ended, so a client gets all of them or none, and no query of
 * the engine is open while it waits, or between two FETCHes. */
#include "base/io/clock.h"
#include "services/sql/continuous/positions.h"
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"

enum { ROWS_BYTES_MAX = 64 << 20, NAP_MS = 20 };

struct kept_row {
    struct kept_row *next;
    struct sql_value values[];
};

struct subscription {
    struct sql_output output; /* first */
    struct sql_portal *portal;
    struct sql_stream stream;
    int *places; /* for each of the portal's columns, its position among the step's */
    struct arena rows;
    struct kept_row *first, **last;
    int64_t warned[SQL_PROBLEMS]; /* records that the client has been warned of */
};

int sql_portal_begin_stream(struct sql_portal *portal, struct sql_stream_query *query,
                            struct sql_error *error) {
    if (sql_select_open(portal, error)) return OE_INVALID;

    const struct sql_session *session = portal->session;
    *query = (struct sql_stream_query){session->tables, portal->select->context,
                                       .lookup_bytes = session->options.limits.memory_bytes / 2};
    return sql_read_durations(portal->statement.node, query, error);
}

/* ---- as the stream's output ---- */

/* The client has been sent the columns. `*` may have more by now, and those are left out. */
static int find_columns(struct subscription *subscription, const struct sql_plan *plan,
                        struct sql_error *error) {
    const struct sql_description *rows = &subscription->portal->rows;

    for (int i = 0, place = 0; i < rows->columns_n; i++) {
        const struct sql_result_column *column = &rows->columns[i];
        while (place < plan->columns_n && (strcmp(plan->columns[place].name, column->name) != 0 ||
                                           plan->columns[place].relation != column->relation))
            place++;

        if (place == plan->columns_n || plan->columns[place].type.oid != column->type.oid) {
            sql_fail(error, "0A000", "column \"%s\" has changed during the subscription", column->name);
            return sql_add_hint(error, "Subscribe again. A column with a cast keeps its type.");
        }
        subscription->places[i] = place++;
    }
    return 0;
}

static int begin_step(struct sql_output *output, struct sql_step *step, struct sql_engine **engine,
                      struct sql_error *error) {
    struct subscription *subscription = (struct subscription *)output;
    struct sql_session *session = subscription->portal->session;
    if (find_columns(subscription, &step->plan, error)) return OE_INVALID;

    /* It waits for its turn as long as that takes: its records do not run away. */
    while (sql_session_enter_engine(session, error)) {
        if (strcmp(error->state, "53400") != 0 || sql_session_check_cancel(session, error)) return OE_INVALID;
        clock_sleep_ms(NAP_MS);
    }
    *engine = session->engine;
    return 0;
}

static int keep_row(struct sql_output *output, const struct sql_step *step, const struct sql_value *values,
                    struct sql_error *error) {
    struct subscription *subscription = (struct subscription *)output;
    const struct sql_description *rows = &subscription->portal->rows;
    struct kept_row *row =
        arena_calloc(&subscription->rows, 1, sizeof *row + (size_t)rows->columns_n * sizeof *values);
    if (!row) return sql_fail_memory(error);

    for (int i = 0; i < rows->columns_n; i++) {
        row->values[i] = values[subscription->places[i]];
        if (!sql_value_detach(rows->columns[i].type.oid, &row->values[i], &subscription->rows))
            return sql_fail_memory(error);
    }
    *subscription->last = row;
    subscription->last = &row->next;
    return 0;
}

static void discard_rows(struct sql_output *output) {
    struct subscription *subscription = (struct subscription *)output;
    arena_reset(&subscription->rows);
    subscription->first = NULL;
    subscription->last = &subscription->first;
}

/* ---- waiting for rows ---- */

static void tell_problem(struct subscription *subscription, enum sql_problem problem) {
    struct sql_tally all = {0};
    vec_each (place, &subscription->stream.places) sql_tally_add(&all, place->counts.problems[problem]);
    if (all.records == subscription->warned[problem]) return;

    struct sql_error warning;
    sql_tally_describe(&all, problem, all.records - subscription->warned[problem], &warning);
    sql_session_notify(subscription->portal->session, "WARNING", &warning);
    subscription->warned[problem] = all.records;
}

static int wait_for_step(struct subscription *subscription, struct sql_error *error) {
    struct sql_session *session = subscription->portal->session;
    if (session->receiver->flush(session->receiver, error) || sql_session_set_deadline(session, error))
        return OE_INVALID;

    for (int left = subscription->stream.pause_ms; left > 0; left -= NAP_MS) {
        if (sql_session_check_cancel(session, error)) return OE_INVALID;
        clock_sleep_ms(left < NAP_MS ? left : NAP_MS);
    }
    return sql_session_check_cancel(session, error) ?: sql_session_set_deadline(session, error);
}

static int next_row(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    struct subscription *subscription = portal->own;

    while (!subscription->first) {
        discard_rows(&subscription->output);
        if (wait_for_step(subscription, error)) return OE_INVALID;

        int err = sql_stream_step(&subscription->stream, &subscription->output, error);
        sql_session_leave_engine(portal->session);
        if (err) {
            error->location = -1; /* the statement that runs may be a FETCH */
            return err;
        }
        for (enum sql_problem i = 0; i < SQL_PROBLEMS; i++) tell_problem(subscription, i);
    }

    *row = subscription->first->values;
    subscription->first = subscription->first->next;
    return 0;
}

static bool has_row(const struct sql_portal *portal) {
    return ((const struct subscription *)portal->own)->first != NULL;
}

/* ---- the statement ---- */

static int analyze_subscribe(struct sql_portal *portal, struct sql_error *error) {
    struct sql_stream_query query;
    if (sql_portal_begin_stream(portal, &query, error)) return OE_INVALID;
    query.select = jvalue_get(jvalue_get(portal->statement.node, "query"), "SelectStmt");
    query.parameter_types = portal->parameters.types;
    query.parameters_n = portal->parameters.n;
    query.takes_parameters = portal->parameters.are_allowed;

    struct subscription *subscription = portal->own = arena_calloc(&portal->arena, 1, sizeof *subscription);
    if (!subscription) return sql_fail_memory(error);
    subscription->output = (struct sql_output){begin_step, keep_row, discard_rows};
    subscription->portal = portal;
    arena_init(&subscription->rows, ROWS_BYTES_MAX);
    if (sql_stream_open(&subscription->stream, &query, error)) return OE_INVALID;

    const struct sql_plan *plan = &subscription->stream.first.plan;
    portal->parameters.types = plan->parameters;
    portal->parameters.n = plan->parameters_n;
    portal->rows = (struct sql_description){plan->columns, NULL, plan->columns_n};
    subscription->places = arena_calloc(&portal->arena, (size_t)plan->columns_n + 1, sizeof(int));
    return subscription->places ? 0 : sql_fail_memory(error);
}

/* psql shows a result when it has ended, so this one would seem to hang. */
static void advise_psql(const struct sql_portal *portal) {
    if (!sql_settings_is(portal->session->settings, "application_name", "psql")) return;

    struct sql_error notice;
    sql_fail(&notice, "00000", "psql shows no rows until a statement ends, and a subscription does not");
    sql_add_hint(&notice, "Cancel it, and write COPY (SUBSCRIBE ...) TO STDOUT.");
    for (int i = 0; i < portal->script->n; i++)
        if (portal->script->statements[i].node == portal->statement.node)
            sql_session_notify(portal->session, "NOTICE", &notice);
}

/* A subscription stores no offsets, so its user may wrongly expect it to continue an earlier one. The message
 * has the advice, because many clients show no hint. */
static void tell_default_start(const struct sql_portal *portal, const struct sql_stream *stream) {
    struct sql_error notice;
    sql_fail(&notice, "00000",
             "the subscription begins now, and skips the earlier records of topic \"%s\"; to include them, "
             "write SUBSCRIBE WITH (start = 'earliest'), or give a time as the start",
             stream->topic->name);
    sql_add_hint(&notice,
                 "A subscription never continues an earlier one; a continuous query keeps its place. "
                 "With start = 'latest' there is no such notice.");
    sql_session_notify(portal->session, "NOTICE", &notice);
}

static int run_subscribe(struct sql_portal *portal, struct sql_error *error) {
    struct sql_stream *stream = &((struct subscription *)portal->own)->stream;
    stream->query.parameters = portal->parameters.values;
    const char *start = node_text(portal->statement.node, "start");
    if (sql_transaction_note_read(portal->session, error) || sql_stream_seek(stream, start, error))
        return OE_INVALID;

    struct sql_error notice;
    if (sql_stream_starts_midway(stream, &notice))
        sql_session_notify(portal->session, "NOTICE", &notice);
    else if (!start && sql_stream_skips_records(stream))
        tell_default_start(portal, stream);

    /* Other statements send these after their last row. */
    for (struct sql_warning warning;
         sql_warnings_take(sql_tables_warnings(portal->session->tables), &warning);)
        sql_session_notify(portal->session, "WARNING", &warning.report);

    sql_step_fix_types(&stream->first);
    advise_psql(portal);
    return 0;
}

static int explain_subscribe(struct sql_portal *portal, struct strbuf *out, struct sql_error *error) {
    sql_stream_explain(&((const struct subscription *)portal->own)->stream, out);
    return 0;
}

static void release_subscription(struct sql_portal *portal) {
    struct subscription *subscription = portal->own;
    sql_stream_close(&subscription->stream);
    arena_free(&subscription->rows);
}

const struct sql_statement_kind sql_subscribe_kind = {"SELECT",
                                                      analyze_subscribe,
                                                      run_subscribe,
                                                      next_row,
                                                      .counts_rows = true,
                                                      .is_endless = true,
                                                      .has_row = has_row,
                                                      .explain = explain_subscribe,
                                                      .release = release_subscription};
