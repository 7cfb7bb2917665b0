/* Each call that may take time is a stretch of work between begin_work and end_work. Within it a cancel
 * counts, the timeout runs, and the engine may be entered; at its end an error aborts the transaction. */
#include "services/sql/session/session.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/sql/session/prepared.h"
#include "services/sql/session/setting_list.h"
#include "services/sql/session/statements.h"
#include "services/sql/tables/tables.h"
#include "services/sql/tables/warnings.h"
#include "services/sql/values/scalar.h"

enum { TAG_SIZE = 64, ATTEMPTS_MAX = 8 };

/* ---- for the other files ---- */

struct sql_context sql_session_context(const struct sql_session *session) {
    const struct sql_setting_values *settings = session->settings;
    return (struct sql_context){.zone = settings->zone,
                                .transaction_us = session->transaction.began_us,
                                .statement_us = session->statement_us,
                                .extra_float_digits = settings->extra_float_digits,
                                .user = session->options.user,
                                .database = session->options.database,
                                .process_id = session->options.process_id,
                                .search_path = (const char *const *)settings->search_path,
                                .settings = settings->rows,
                                .settings_n = settings->n,
                                .is_cancelled = &session->is_cancelled};
}

int sql_session_check_cancel(const struct sql_session *session, struct sql_error *error) {
    if (!atomic_load(&session->is_cancelled)) return 0;
    return sql_fail(error, "57014", "canceling statement due to user request");
}

int sql_session_admit(struct sql_session *session, struct sql_error *error) {
    struct sql_receiver *receiver = session->receiver;

    if (!session->is_admitted && receiver->admit) {
        int64_t left_ms = session->deadline_ms - clock_mono_ms();
        if (left_ms < 1) left_ms = session->deadline_ms ? 1 : 0;
        if (receiver->admit(receiver, session->text, left_ms, error)) return OE_INVALID;
    }
    session->is_admitted = true;
    return 0;
}

int sql_session_enter_engine(struct sql_session *session, struct sql_error *error) {
    if (sql_session_admit(session, error)) return OE_INVALID;
    return session->engine ? 0 : sql_engine_open(&session->options.limits, &session->engine, error);
}

void sql_session_leave_engine(struct sql_session *session) {
    if (session->is_admitted && session->receiver->leave) session->receiver->leave(session->receiver);
    session->is_admitted = false;
}

int sql_session_set_deadline(struct sql_session *session, struct sql_error *error) {
    int64_t own_ms = session->settings->timeout_ms, max_ms = session->options.timeout_max_ms;
    int64_t now = clock_mono_ms();
    session->deadline_ms = own_ms ? session->began_ms + own_ms : 0;
    if (max_ms && (!own_ms || session->deadline_ms > now + max_ms)) session->deadline_ms = now + max_ms;

    if (session->deadline_ms && sql_alarm_set(&session->alarm, session->deadline_ms - now))
        return sql_fail(error, "53000", "cannot start a thread for statement_timeout");
    return 0;
}

void sql_session_notify(struct sql_session *session, const char *severity, const struct sql_error *notice) {
    const char *least = sql_settings_get(session->settings, "client_min_messages");
    if (!strcmp(least, "error") || (!strcmp(least, "warning") && strcmp(severity, "WARNING"))) return;
    session->receiver->notice(session->receiver, severity, notice);
}

void sql_session_warn(struct sql_session *session, const char *state, const char *message) {
    struct sql_error warning;
    sql_fail(&warning, state, "%s", message);
    sql_session_notify(session, "WARNING", &warning);
}

/* ---- stretches of work ---- */

static void report_settings(struct sql_session *session) {
    if (session->reported == session->settings) return;

    int n;
    const struct sql_setting_rule *rules = sql_setting_rules(&n);
    for (int i = 0; i < n; i++) {
        const char *value = session->settings->rows[i].value;
        bool is_known = session->reported && !strcmp(session->reported->rows[i].value, value);
        if (rules[i].flags & SQL_SETTING_REPORTED && !is_known)
            session->receiver->setting(session->receiver, rules[i].name, value);
    }
    sql_settings_assign(&session->reported, session->settings);
}

static void begin_work(struct sql_session *session) {
    session->statement_us = clock_wall_ms() * 1000;
    atomic_store(&session->is_cancelled, false);
    atomic_store(&session->is_working, true);
}

static int check_not_failed(const struct sql_session *session, struct sql_error *error) {
    if (session->transaction.state != SQL_FAILED) return 0;
    return sql_fail(error, "25P02",
                    "current transaction is aborted, commands ignored until end of transaction block");
}

static int begin_statement(struct sql_session *session, const struct sql_script *script,
                           const struct sql_statement *statement, struct sql_error *error) {
    if (!sql_statement_kind_of(statement)->ends_failure && check_not_failed(session, error))
        return OE_INVALID;
    sql_transaction_ensure(session);
    session->text = script->text;
    session->began_ms = clock_mono_ms();
    return sql_session_set_deadline(session, error);
}

static int end_statement(struct sql_session *session, int rc, struct sql_error *error) {
    sql_session_leave_engine(session);
    if (rc) sql_warnings_clear(sql_tables_warnings(session->tables));
    if (!sql_alarm_clear(&session->alarm)) return rc;

    /* A statement that has come to its end in spite of the alarm must not take the next one with it. */
    atomic_store(&session->is_cancelled, false);
    if (!rc || strcmp(error->state, "57014")) return rc;

    sql_fail(error, "57014", "canceling statement due to statement timeout");
    int64_t own_ms = session->settings->timeout_ms, max_ms = session->options.timeout_max_ms;
    if (max_ms && (!own_ms || own_ms > max_ms))
        sql_add_hint(error, "The server allows a statement %" PRId64 " ms.", max_ms);
    return rc;
}

static int end_work(struct sql_session *session, int rc, struct sql_error *error) {
    rc = end_statement(session, rc, error);
    if (rc) sql_transaction_abort(session);
    atomic_store(&session->is_working, false);
    atomic_store(&session->is_cancelled, false);
    report_settings(session);
    return rc;
}

/* The same after work on a text that the client has just sent. */
static int end_work_on(struct sql_session *session, const char *text, int rc, struct sql_error *error) {
    if (rc) sql_script_suggest_quotes(text, error);
    return end_work(session, rc, error);
}

/* ---- the session ---- */

int sql_session_open(const struct sql_session_options *options, struct sql_session **out,
                     struct sql_error *error) {
    struct sql_setting_values *initial;
    if (sql_settings_create(options->user, options->settings, options->settings_n, &initial, error))
        return OE_INVALID;

    struct sql_session *session = *out = xcalloc(1, sizeof *session);
    session->options = *options;
    session->receiver = options->receiver;
    session->tables = sql_tables_create(&session->options.cluster);
    sql_tables_cancel_by(session->tables, &session->is_cancelled);
    sql_listing_offer(&session->queries, session->tables);
    session->initial = initial;
    sql_settings_assign(&session->settings, initial);
    hashmap_init(&session->prepared, clock_entropy());
    sql_alarm_init(&session->alarm, &session->is_cancelled);
    mutex_init(&session->lock);

    report_settings(session);
    return 0;
}

void sql_session_close(struct sql_session *session) {
    if (!session) return;

    sql_transaction_roll_back(session);
    sql_portals_close_since(session, 0);
    sql_prepared_drop_all(session);
    sql_prepared_drop(session, "");
    sql_engine_close(session->engine);
    sql_tables_destroy(session->tables);

    sql_settings_assign(&session->settings, NULL);
    sql_settings_assign(&session->initial, NULL);
    sql_settings_assign(&session->reported, NULL);
    vec_free(&session->transaction.savepoints);
    vec_free(&session->portals);
    hashmap_free(&session->prepared);
    sql_alarm_free(&session->alarm);
    mutex_destroy(&session->lock);
    free(session);
}

void sql_session_cancel(struct sql_session *session) {
    if (atomic_load(&session->is_working)) atomic_store(&session->is_cancelled, true);
}

double sql_session_progress(struct sql_session *session) {
    mutex_lock(&session->lock);
    double progress = session->watched ? sql_query_progress(session->watched) : -1;
    mutex_unlock(&session->lock);
    return progress;
}

char sql_session_status(const struct sql_session *session) {
    if (session->transaction.state == SQL_FAILED) return 'E';
    return session->transaction.state == SQL_IN_BLOCK ? 'T' : 'I';
}

int64_t sql_session_idle_timeout_ms(const struct sql_session *session) {
    bool is_outside = sql_session_status(session) == 'I';
    return sql_setting_ms(sql_settings_get(
        session->settings, is_outside ? "idle_session_timeout" : "idle_in_transaction_session_timeout"));
}

void sql_session_abort(struct sql_session *session) {
    sql_transaction_abort(session);
    report_settings(session);
}

/* ---- rows ---- */

/* Starts the portal. *row: the next one; NULL: there is none, or it may be long in coming. */
static int read_first_row(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error) {
    *row = NULL;
    if (sql_portal_start(portal, error)) return OE_INVALID;
    return portal->rows.columns_n < 0 || portal->kind->is_endless ? 0 : sql_portal_next(portal, row, error);
}

/* Sends that row and those after it. rows_max 0: all. */
static int send_rows(struct sql_portal *portal, const struct sql_value *row, int64_t rows_max, int64_t *count,
                     struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (portal->kind->is_endless && sql_portal_next(portal, &row, error)) return OE_INVALID;

    for (*count = 0; row;) {
        struct sql_context context = sql_portal_context(portal); /* each row may have called set_config */
        if (session->receiver->row(session->receiver, &portal->rows, row, &context, error)) return OE_INVALID;
        if (++*count == rows_max) break;
        if (sql_portal_next(portal, &row, error)) return OE_INVALID;
    }

    struct sql_warning warning;
    while (sql_warnings_take(sql_tables_warnings(session->tables), &warning))
        sql_session_notify(session, "WARNING", &warning.report);
    return 0;
}

static void print_tag(const struct sql_portal *portal, int64_t count, char tag[TAG_SIZE]) {
    if (portal->counts_rows)
        snprintf(tag, TAG_SIZE, "%s %" PRId64, portal->tag, count);
    else
        snprintf(tag, TAG_SIZE, "%s", portal->tag);
}

/* ---- attempts ---- */

/* A column's type comes from a sample of the records, and widens when a scan meets one that does not fit. A
 * statement that has not sent a row yet then begins again. */
struct attempts {
    int made;
    int64_t rows_mark;
    bool had_read_topics;
};

static struct attempts begin_attempts(const struct sql_session *session) {
    return (struct attempts){0, sql_tables_mark(session->tables), session->transaction.has_read_topics};
}

/* false: the error stands. */
static bool undo_for_next_attempt(struct attempts *attempts, const struct sql_portal *failed,
                                  const struct sql_error *error) {
    if (strcmp(error->state, SQL_STATE_WIDENED) || !failed->kind->can_repeat ||
        ++attempts->made == ATTEMPTS_MAX)
        return false;

    sql_tables_roll_back(failed->session->tables, attempts->rows_mark);
    sql_warnings_clear(sql_tables_warnings(failed->session->tables));
    failed->session->transaction.has_read_topics = attempts->had_read_topics;
    return true;
}

/* ---- the simple protocol ---- */

/* The caller releases *out. */
static int start_statement(struct sql_session *session, struct sql_script *script,
                           const struct sql_statement *statement, struct sql_portal **out,
                           const struct sql_value **row, struct sql_error *error) {
    struct attempts attempts = begin_attempts(session);

    for (;;) {
        struct sql_portal *portal = *out = sql_portal_create(session, script, statement);
        if (portal->kind == &sql_select_kind && session->options.limits.output_path)
            portal->kind = &sql_parquet_kind;
        if (!sql_portal_analyze(portal, error) && !read_first_row(portal, row, error)) return 0;
        if (!undo_for_next_attempt(&attempts, portal, error)) return OE_INVALID;
        sql_portal_release(portal);
    }
}

static int run_statement(struct sql_session *session, struct sql_script *script, int index,
                         char tag[TAG_SIZE], struct sql_error *error) {
    const struct sql_statement *statement = &script->statements[index];
    if (sql_session_check_cancel(session, error) || begin_statement(session, script, statement, error))
        return OE_INVALID;

    struct sql_portal *portal;
    const struct sql_value *row = NULL;
    int64_t count = 0;
    int rc = start_statement(session, script, statement, &portal, &row, error);
    if (!rc && portal->rows.columns_n >= 0)
        rc = session->receiver->describe(session->receiver, &portal->rows, error);
    if (!rc) rc = send_rows(portal, row, 0, &count, error);
    if (!rc) print_tag(portal, count, tag);

    sql_portal_release(portal);
    return end_statement(session, rc, error);
}

static int run_script(struct sql_session *session, struct sql_script *script, struct sql_error *error) {
    if (!script->n) {
        if (sql_transaction_finish(session, error)) return OE_INVALID;
        session->receiver->complete(session->receiver, NULL);
    }

    for (int i = 0; i < script->n; i++) {
        char tag[TAG_SIZE];
        if (run_statement(session, script, i, tag, error)) return OE_INVALID;

        /* The last tag says that the rows are stored, so it waits for the commit. */
        if (i == script->n - 1 && sql_transaction_finish(session, error)) return OE_INVALID;
        session->receiver->complete(session->receiver, tag);
    }
    return 0;
}

int sql_session_run(struct sql_session *session, const char *text, struct sql_error *error) {
    begin_work(session);
    sql_prepared_drop(session, "");
    sql_portals_close(session, "");

    struct sql_script *script;
    if (sql_script_parse(text, &script, error)) return end_work_on(session, text, OE_INVALID, error);

    session->transaction.is_of_script = script->n > 1;
    int rc = run_script(session, script, error);
    session->transaction.is_of_script = false;
    sql_script_release(script);
    return end_work_on(session, text, rc, error);
}

/* ---- the extended protocol ---- */

static int prepare_script(struct sql_session *session, const char *name, struct sql_script *script,
                          const uint32_t *types, int types_n, struct sql_error *error) {
    if (script->n > 1)
        return sql_fail(error, "42601", "cannot insert multiple commands into a prepared statement");
    struct sql_statement statement = script->n ? script->statements[0] : (struct sql_statement){0};
    if (begin_statement(session, script, &statement, error)) return OE_INVALID;

    struct sql_portal *portal = sql_portal_create(session, script, &statement);
    uint32_t *named = arena_calloc(&portal->arena, (size_t)types_n + 1, sizeof *named);
    for (int i = 0; named && i < types_n; i++) named[i] = types[i] == SQL_UNKNOWN ? 0 : types[i];
    portal->parameters = (struct sql_parameters){named, NULL, types_n, true};

    int rc = named ? sql_portal_analyze(portal, error) : sql_fail_memory(error);
    if (!rc) rc = sql_prepared_add(portal, name, error);
    sql_portal_release(portal);
    return rc;
}

int sql_session_prepare(struct sql_session *session, const char *name, const char *text,
                        const uint32_t *types, int types_n, struct sql_error *error) {
    begin_work(session);
    if (!*name) sql_prepared_drop(session, name);

    struct sql_script *script;
    if (sql_script_parse(text, &script, error)) return end_work_on(session, text, OE_INVALID, error);

    int rc = prepare_script(session, name, script, types, types_n, error);
    sql_script_release(script);
    return end_work_on(session, text, rc, error);
}

static enum sql_format format_at(const enum sql_format *formats, int n, int index) {
    return n ? formats[n == 1 ? 0 : index] : SQL_FORMAT_TEXT;
}

static int read_parameters(struct sql_portal *portal, const struct sql_binding *binding,
                           struct sql_error *error) {
    struct sql_context context = sql_portal_context(portal);
    struct sql_value *values =
        arena_calloc(&portal->arena, (size_t)binding->parameters_n + 1, sizeof *values);
    if (!values) return sql_fail_memory(error);
    portal->parameters.values = values;

    for (int i = 0; i < binding->parameters_n; i++) {
        struct kstr bytes = binding->parameters[i];
        values[i] = SQL_NULL;
        if (bytes.len < 0) continue;

        enum sql_format format = format_at(binding->parameter_formats, binding->parameter_formats_n, i);
        if (format == SQL_FORMAT_TEXT && sql_check_encoding(bytes, error)) return OE_INVALID;
        bytes.s = arena_strndup(&portal->arena, bytes.len ? bytes.s : "", (size_t)bytes.len);
        if (!bytes.s) return sql_fail_memory(error);

        struct sql_type type = sql_type_of(portal->parameters.types[i]);
        if (sql_value_read(type, format, bytes, &context, &portal->arena, &values[i], error))
            return OE_INVALID;
    }
    return 0;
}

static int set_result_formats(struct sql_portal *portal, const struct sql_binding *binding,
                              struct sql_error *error) {
    int n = portal->rows.columns_n;
    if (n < 0) return 0;
    if (binding->result_formats_n > 1 && binding->result_formats_n != n)
        return sql_fail(error, "08P01", "bind message has %d result formats but query has %d columns",
                        binding->result_formats_n, n);

    enum sql_format *formats = arena_calloc(&portal->arena, (size_t)n + 1, sizeof *formats);
    if (!formats) return sql_fail_memory(error);
    for (int i = 0; i < n; i++) formats[i] = format_at(binding->result_formats, binding->result_formats_n, i);
    portal->rows.formats = formats;
    return 0;
}

/* Analyzes the statement with the types in which its parameters were sent. */
static int open_for_binding(struct sql_session *session, const struct sql_prepared *prepared,
                            const struct sql_binding *binding, struct sql_portal **out,
                            struct sql_error *error) {
    if (!prepared->guessed_types) return sql_prepared_open(session, prepared, out, error);

    uint32_t *types = xcalloc((size_t)binding->parameters_n, sizeof *types);
    for (int i = 0; i < binding->parameters_n; i++) {
        types[i] = prepared->parameters.types[i];
        if (format_at(binding->parameter_formats, binding->parameter_formats_n, i) == SQL_FORMAT_BINARY)
            types[i] = sql_prepared_binary_type(session, prepared, i, binding->parameters[i]);
    }

    struct sql_prepared retyped = *prepared;
    retyped.parameters.types = types;
    int rc = sql_prepared_open(session, &retyped, out, error);
    free(types);
    return rc;
}

static int bind_portal(struct sql_session *session, const struct sql_binding *binding,
                       struct sql_error *error) {
    const struct sql_prepared *prepared = sql_prepared_find(session, binding->statement, error);
    if (!prepared) return OE_INVALID;
    if (binding->parameter_formats_n > 1 && binding->parameter_formats_n != binding->parameters_n)
        return sql_fail(error, "08P01", "bind message has %d parameter formats but %d parameters",
                        binding->parameter_formats_n, binding->parameters_n);
    if (binding->parameters_n != prepared->parameters.n)
        return sql_fail(error, "08P01",
                        "bind message supplies %d parameters, but prepared statement \"%s\" requires %d",
                        binding->parameters_n, prepared->name, prepared->parameters.n);
    if (begin_statement(session, prepared->script, &prepared->statement, error)) return OE_INVALID;

    struct sql_portal *portal = NULL;
    int rc = open_for_binding(session, prepared, binding, &portal, error);
    if (!rc) rc = read_parameters(portal, binding, error);
    if (!rc) rc = set_result_formats(portal, binding, error);
    if (!rc) rc = sql_portals_add(portal, binding->portal, error);
    sql_portal_release(portal);
    return rc;
}

int sql_session_bind(struct sql_session *session, const struct sql_binding *binding,
                     struct sql_error *error) {
    begin_work(session);
    return end_work(session, bind_portal(session, binding, error), error);
}

/* NULL after an error. */
static struct sql_portal *find_portal(const struct sql_session *session, const char *name,
                                      struct sql_error *error) {
    struct sql_portal *portal = sql_portals_find(session, name);
    if (!portal) sql_fail(error, "34000", "portal \"%s\" does not exist", name);
    return portal;
}

int sql_session_describe_statement(struct sql_session *session, const char *name, const uint32_t **parameters,
                                   int *parameters_n, struct sql_description *rows, struct sql_error *error) {
    struct sql_prepared *prepared = sql_prepared_find(session, name, error);
    if (!prepared || (prepared->rows.columns_n >= 0 && check_not_failed(session, error)))
        return end_work(session, OE_INVALID, error);

    prepared->keeps_rows = true;
    *parameters = sql_prepared_describe_parameters(session, prepared);
    *parameters_n = prepared->parameters.n;
    *rows = prepared->rows;
    return 0;
}

int sql_session_describe_portal(struct sql_session *session, const char *name, struct sql_description *rows,
                                struct sql_error *error) {
    const struct sql_portal *portal = find_portal(session, name, error);
    if (!portal || (portal->rows.columns_n >= 0 && check_not_failed(session, error)))
        return end_work(session, OE_INVALID, error);

    *rows = portal->rows;
    return 0;
}

/* *portal: a reference, which may be replaced by another. */
static int start_bound_portal(struct sql_portal **portal, const struct sql_value **row,
                              struct sql_error *error) {
    struct attempts attempts = begin_attempts((*portal)->session);
    bool was_started = (*portal)->is_started;

    while (read_first_row(*portal, row, error)) {
        if (was_started || !undo_for_next_attempt(&attempts, *portal, error)) return OE_INVALID;

        struct sql_portal *renewed = sql_portals_renew(*portal);
        if (!renewed) return OE_INVALID;
        sql_portal_release(*portal);
        *portal = renewed;
    }
    return 0;
}

static int send_result(struct sql_portal *portal, const struct sql_value *row, int64_t rows_max,
                       bool *is_suspended, struct sql_error *error) {
    struct sql_session *session = portal->session;
    int64_t count;
    if (send_rows(portal, row, rows_max, &count, error)) return OE_INVALID;

    *is_suspended = rows_max && count == rows_max;
    if (*is_suspended) return 0;

    char tag[TAG_SIZE];
    if (portal->tag) print_tag(portal, count, tag);
    session->receiver->complete(session->receiver, portal->tag ? tag : NULL);
    return 0;
}

int sql_session_execute(struct sql_session *session, const char *name, int64_t rows_max, bool *is_suspended,
                        struct sql_error *error) {
    begin_work(session);
    *is_suspended = false;
    struct sql_portal *portal = find_portal(session, name, error);
    if (!portal) return end_work(session, OE_INVALID, error);

    portal->references++; /* COMMIT, for one, closes its own portal */
    const struct sql_value *row = NULL;
    int rc = begin_statement(session, portal->script, &portal->statement, error);
    if (!rc) rc = start_bound_portal(&portal, &row, error);
    if (!rc) rc = send_result(portal, row, rows_max > 0 ? rows_max : 0, is_suspended, error);
    sql_portal_release(portal);
    return end_work(session, rc, error);
}

void sql_session_close_statement(struct sql_session *session, const char *name) {
    sql_prepared_drop(session, name);
}

void sql_session_close_portal(struct sql_session *session, const char *name) {
    sql_portals_close(session, name);
}

int sql_session_sync(struct sql_session *session, struct sql_error *error) {
    begin_work(session);
    return end_work(session, sql_transaction_finish(session, error), error);
}
