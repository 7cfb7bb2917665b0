/* CREATE, ALTER and DROP CONTINUOUS QUERY. Nothing can undo them, so they stand outside of transactions, as
 * PostgreSQL's CREATE DATABASE does. */
#include "services/sql/continuous/manage.h"
#include "services/sql/continuous/positions.h"
#include "services/sql/continuous/stale_rows.h"
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"
#include "services/sql/tables/guesses.h"
#include "services/sql/tables/object_store.h"

struct creation {
    struct sql_sink sink;
    struct sql_stream stream;
};

static int analyze_create(struct sql_portal *portal, struct sql_error *error) {
    struct sql_stream_query query;
    if (sql_portal_begin_stream(portal, &query, error)) return OE_INVALID;
    struct creation *creation = portal->own = arena_calloc(&portal->arena, 1, sizeof *creation);
    if (!creation) return sql_fail_memory(error);

    const struct jvalue *insert = jvalue_get(jvalue_get(portal->statement.node, "query"), "InsertStmt");
    if (sql_sink_init(&creation->sink, insert, &query, &portal->arena, error) ||
        sql_stream_open(&creation->stream, &query, error))
        return OE_INVALID;
    return sql_sink_prepare(&creation->sink, &creation->stream.first, error);
}

static int explain_create(struct sql_portal *portal, struct strbuf *out, struct sql_error *error) {
    const struct creation *creation = portal->own;
    strbuf_addf(out, "Insert on %s\n  A transaction for each step, %s\n", creation->sink.relation->name,
                creation->stream.has_windows ? "on one node" : "with the partitions shared among the nodes");
    sql_stream_explain(&creation->stream, out);
    return 0;
}

static void release_creation(struct sql_portal *portal) {
    sql_stream_close(&((struct creation *)portal->own)->stream);
}

static int check_alone(const struct sql_portal *portal, struct sql_error *error) {
    const struct sql_session *session = portal->session;
    if (sql_transaction_is_block(session) || session->transaction.has_written ||
        sql_object_store_mark(sql_tables_object_store(session->tables)))
        return sql_fail(error, "25001", "%s cannot run inside a transaction block", portal->tag);
    return sql_transaction_check_writable(session, portal->tag, error);
}

static int run_command(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (check_alone(portal, error) || sql_session_admit(session, error)) return OE_INVALID;

    struct sql_context context = sql_session_context(session);
    struct sql_error notice = {0};
    struct sql_command command = {portal->statement.node, session->tables, &context,
                                  session->options.continuous_user, &notice};
    struct creation *creation = portal->own;

    int err;
    if (creation)
        err = sql_continuous_create(&command, &creation->stream, &creation->sink, error);
    else if (portal->kind == &sql_alter_query_kind)
        err = sql_continuous_alter(&command, error);
    else
        err = sql_continuous_drop(&command, error);
    if (!err && *notice.message) sql_session_notify(session, "NOTICE", &notice);
    if (!err && creation && sql_stream_starts_midway(&creation->stream, &notice))
        sql_session_notify(session, "NOTICE", &notice);
    if (!err && creation && sql_may_leave_stale_rows(&creation->stream, &creation->sink, &notice))
        sql_session_notify(session, "WARNING", &notice);
    if (!err && creation) {
        const struct sql_plan *plan = &creation->stream.first.plan;
        sql_guesses_warn_of_future(plan->guesses, plan->guesses_n);
    }

    bool may_stay_waiting = !err && portal->kind != &sql_drop_query_kind && !session->options.runs_queries;
    if (may_stay_waiting && sql_continuous_stays_waiting(&command, &notice))
        sql_session_notify(session, "WARNING", &notice);
    return err;
}

const struct sql_statement_kind sql_create_query_kind = {"CREATE CONTINUOUS QUERY", analyze_create,
                                                         run_command, .explain = explain_create,
                                                         .release = release_creation};
const struct sql_statement_kind sql_alter_query_kind = {"ALTER CONTINUOUS QUERY", .run = run_command};
const struct sql_statement_kind sql_drop_query_kind = {"DROP CONTINUOUS QUERY", .run = run_command};
