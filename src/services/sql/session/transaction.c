/* Under READ COMMITTED, each statement reads up to the ends that the partitions have when it starts. At the
 * higher levels all statements share the same ends (tables/ends.h). Nothing could detect a conflict between
 * two transactions, so SERIALIZABLE refuses a write beside a read. */
#include "services/sql/session/transaction.h"

#include <stdio.h>

#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"
#include "services/sql/tables/object_store.h"
#include "services/sql/tables/tables.h"

enum { SAVEPOINTS_MAX = 10000 };

static const char *const mode_names[] = {"transaction_isolation", "transaction_read_only",
                                         "transaction_deferrable"};
enum { MODES_N = sizeof mode_names / sizeof *mode_names };

/* ---- savepoints ---- */

static void push_savepoint(struct sql_session *session, const char *name) {
    struct sql_savepoint point = {.rows_mark = sql_tables_mark(session->tables),
                                  .portals_made = session->portals_made,
                                  .objects_mark =
                                      sql_object_store_mark(sql_tables_object_store(session->tables))};
    sql_name_cut(name, point.name);
    sql_settings_assign(&point.settings, session->settings);
    sql_settings_assign(&point.lasting, session->transaction.lasting);
    vec_push(&session->transaction.savepoints, point);
}

static void keep_savepoints(struct sql_transaction *transaction, int n) {
    while (transaction->savepoints.n > n) {
        struct sql_savepoint *point = &transaction->savepoints.at[--transaction->savepoints.n];
        sql_settings_assign(&point->settings, NULL);
        sql_settings_assign(&point->lasting, NULL);
    }
}

static void restore_settings(struct sql_session *session, const struct sql_savepoint *point) {
    sql_settings_assign(&session->settings, point->settings);
    sql_settings_assign(&session->transaction.lasting, point->lasting);
}

static void return_to_savepoint(struct sql_session *session, int index) {
    const struct sql_savepoint *point = &session->transaction.savepoints.at[index];
    sql_portals_close_since(session, point->portals_made);
    sql_tables_roll_back(session->tables, point->rows_mark);
    sql_object_store_roll_back(sql_tables_object_store(session->tables), point->objects_mark);
    restore_settings(session, point);
    keep_savepoints(&session->transaction, index + 1);
}

/* ---- beginning and end ---- */

/* chained: the settings whose modes it takes; NULL: it takes the defaults. */
static void begin(struct sql_session *session, const struct sql_setting_values *chained) {
    struct sql_transaction *transaction = &session->transaction;
    transaction->state = chained ? SQL_IN_BLOCK : SQL_IMPLICIT;
    transaction->began_us = session->statement_us;
    transaction->has_queried = transaction->has_read_topics = transaction->has_written = false;

    for (int i = 0; i < MODES_N; i++) {
        char fallback[SQL_NAME_SIZE];
        snprintf(fallback, sizeof fallback, "default_%s", mode_names[i]);
        const char *value = chained ? sql_settings_get(chained, mode_names[i])
                                    : sql_settings_get(session->settings, fallback);
        sql_settings_put(&session->settings, mode_names[i], value);
    }
    sql_settings_assign(&transaction->lasting, session->settings);
    push_savepoint(session, "");
}

static void end(struct sql_session *session) {
    struct sql_transaction *transaction = &session->transaction;
    sql_settings_assign(&session->settings, transaction->lasting);
    sql_settings_assign(&transaction->lasting, NULL);
    keep_savepoints(transaction, 0);
    sql_tables_forget_ends(session->tables);
    transaction->state = SQL_IDLE;
}

void sql_transaction_ensure(struct sql_session *session) {
    if (session->transaction.state == SQL_IDLE) begin(session, NULL);
}

void sql_transaction_roll_back(struct sql_session *session) {
    if (session->transaction.state == SQL_IDLE) return;

    return_to_savepoint(session, 0);
    end(session);
}

/* The definitions come first, because only they can conflict with another session. */
static int store_changes(struct sql_session *session, struct sql_error *error) {
    struct sql_object_store *objects = sql_tables_object_store(session->tables);
    bool has_definitions = sql_object_store_mark(objects) > 0, has_rows = session->transaction.has_written;
    if (!has_definitions && !has_rows) return 0;

    struct sql_receiver *receiver = session->receiver;
    if (receiver->begin_commit && receiver->begin_commit(receiver, error)) return OE_INVALID;

    struct sql_error notice = {0};
    if (has_definitions && sql_object_store_commit(objects, &notice, error)) return OE_INVALID;
    if (*notice.message) sql_session_notify(session, "NOTICE", &notice);

    int err = has_rows ? sql_tables_commit(session->tables, error) : 0;
    if (err && has_definitions)
        sql_session_warn(session, "01000",
                         "the transaction's views and columns were stored before its rows failed");
    return err;
}

static int commit(struct sql_session *session, struct sql_error *error) {
    sql_portals_close_unheld(session);
    if (store_changes(session, error)) {
        sql_transaction_roll_back(session);
        return OE_INVALID;
    }

    const char *warning = sql_tables_commit_warning(session->tables);
    if (session->transaction.has_written && warning) sql_session_warn(session, "01000", warning);
    end(session);
    return 0;
}

int sql_transaction_finish(struct sql_session *session, struct sql_error *error) {
    return session->transaction.state == SQL_IMPLICIT ? commit(session, error) : 0;
}

void sql_transaction_abort(struct sql_session *session) {
    struct sql_transaction *transaction = &session->transaction;
    if (transaction->state == SQL_IMPLICIT) sql_transaction_roll_back(session);
    if (transaction->state != SQL_IN_BLOCK) return;

    restore_settings(session, &transaction->savepoints.at[transaction->savepoints.n - 1]);
    transaction->state = SQL_FAILED;
}

static bool has_seen_begin(const struct sql_session *session) {
    return session->transaction.state == SQL_IN_BLOCK || session->transaction.state == SQL_FAILED;
}

bool sql_transaction_is_block(const struct sql_session *session) {
    return has_seen_begin(session) || session->transaction.is_of_script;
}

/* ---- modes and settings ---- */

bool sql_transaction_repeats_reads(const struct sql_session *session) {
    return strncmp(sql_settings_get(session->settings, "transaction_isolation"), "read ", strlen("read ")) !=
           0;
}

static int check_serializable(const struct sql_session *session, struct sql_error *error) {
    if (!sql_settings_is(session->settings, "transaction_isolation", "serializable")) return 0;

    sql_fail(error, "0A000", "a serializable transaction cannot both read and write topics");
    return sql_add_hint(error, "Use READ COMMITTED.");
}

int sql_transaction_note_read(struct sql_session *session, struct sql_error *error) {
    struct sql_transaction *transaction = &session->transaction;
    if (transaction->has_written && check_serializable(session, error)) return OE_INVALID;
    transaction->has_read_topics = true;
    return 0;
}

int sql_transaction_check_writable(const struct sql_session *session, const char *command,
                                   struct sql_error *error) {
    if (session->options.is_read_only)
        return sql_fail(error, "25006", "cannot execute %s on a read-only server", command);
    if (sql_settings_is(session->settings, "transaction_read_only", "on"))
        return sql_fail(error, "25006", "cannot execute %s in a read-only transaction", command);
    return 0;
}

int sql_transaction_note_write(struct sql_session *session, const char *command, struct sql_error *error) {
    if (sql_transaction_check_writable(session, command, error)) return OE_INVALID;
    if (session->transaction.has_read_topics && check_serializable(session, error)) return OE_INVALID;

    session->transaction.has_written = true;
    return 0;
}

static int check_mode_change(const struct sql_session *session, const char *name, const char *value,
                             struct sql_error *error) {
    bool is_same = sql_settings_is(session->settings, name, value);
    const char *what = "SET TRANSACTION [NOT] DEFERRABLE must be called";

    if (!strcmp(name, "transaction_isolation")) {
        if (is_same) return 0;
        what = "SET TRANSACTION ISOLATION LEVEL must be called";
    } else if (!strcmp(name, "transaction_read_only")) {
        if (is_same || !strcmp(value, "on")) return 0;
        what = "transaction read-write mode must be set";
    }

    if (session->transaction.has_queried) return sql_fail(error, "25001", "%s before any query", what);
    if (session->transaction.savepoints.n > 1)
        return sql_fail(error, "25001", "%s before any savepoint", what);
    return 0;
}

static int set_value(struct sql_session *session, const char *name, const char *value, bool is_local,
                     struct sql_error *error) {
    const struct sql_setting_rule *rule = sql_setting_rule_find(name);
    if (rule && rule->flags & SQL_SETTING_TRANSACTION) {
        if (check_mode_change(session, rule->name, value, error)) return OE_INVALID;
        is_local = true;
    }
    if (sql_settings_change(&session->settings, name, value, error)) return OE_INVALID;

    /* As in PostgreSQL, a setting of the user's own outlives SET LOCAL, as an empty one. */
    struct sql_setting_values **lasting = &session->transaction.lasting;
    if (is_local && sql_settings_find(*lasting, name)) return 0;
    return sql_settings_change(lasting, name, is_local ? "" : value, error);
}

int sql_transaction_set(struct sql_session *session, const char *name, const char *text, bool is_local,
                        struct sql_error *error) {
    struct strbuf value;
    strbuf_init(&value, SQL_SETTINGS_MAX);

    if (!text) text = sql_settings_get(session->initial, name);
    int rc = sql_setting_read(name, text, session->options.user, &value, error);
    if (!rc) rc = set_value(session, name, strbuf_str(&value), is_local, error);
    strbuf_free(&value);
    return rc;
}

int sql_transaction_set_modes(struct sql_session *session, const struct jvalue *modes, const char *prefix,
                              bool is_local, struct sql_error *error) {
    for (uint32_t i = 0; i < jvalue_count(modes); i++) {
        const struct jvalue *mode = jvalue_get(jvalue_item(modes, i), "DefElem");
        const struct jvalue *constant = jvalue_get(jvalue_get(mode, "arg"), "A_Const");
        const char *text = node_text(jvalue_get(constant, "sval"), "sval");
        if (!text) text = tree_integer(jvalue_get(constant, "ival"), "ival") ? "on" : "off";

        char name[SQL_NAME_SIZE];
        snprintf(name, sizeof name, "%s%s", prefix, node_text(mode, "defname"));
        if (sql_transaction_set(session, name, text, is_local, error)) return OE_INVALID;
    }
    return 0;
}

/* ---- the statements ---- */

static int fail_outside_block(const char *command, struct sql_error *error) {
    return sql_fail(error, "25P01", "%s can only be used in transaction blocks", command);
}

static int run_begin(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (has_seen_begin(session))
        sql_session_warn(session, "25001", "there is already a transaction in progress");

    if (sql_transaction_set_modes(session, jvalue_get(portal->statement.node, "options"), "", true, error))
        return OE_INVALID;
    session->transaction.state = SQL_IN_BLOCK;
    return 0;
}

static int run_end(struct sql_portal *portal, bool commits, struct sql_error *error) {
    struct sql_session *session = portal->session;
    bool chains = node_flag(portal->statement.node, "chain");
    if (!has_seen_begin(session)) {
        if (chains) return fail_outside_block(commits ? "COMMIT AND CHAIN" : "ROLLBACK AND CHAIN", error);
        sql_session_warn(session, "25P01", "there is no transaction in progress");
    }

    struct sql_setting_values *modes = NULL;
    sql_settings_assign(&modes, session->settings);
    int rc = 0;
    if (commits && session->transaction.state != SQL_FAILED) {
        rc = commit(session, error);
    } else {
        sql_transaction_roll_back(session);
        portal->tag = "ROLLBACK";
    }

    if (!rc && chains) begin(session, modes);
    sql_settings_assign(&modes, NULL);
    return rc;
}

static int run_commit(struct sql_portal *portal, struct sql_error *error) {
    return run_end(portal, true, error);
}

static int run_rollback(struct sql_portal *portal, struct sql_error *error) {
    return run_end(portal, false, error);
}

static int run_savepoint(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    if (!has_seen_begin(session)) return fail_outside_block("SAVEPOINT", error);
    if (session->transaction.savepoints.n > SAVEPOINTS_MAX) {
        sql_fail(error, "54000", "a transaction has at most %d savepoints", SAVEPOINTS_MAX);
        return sql_add_hint(error, "RELEASE those that are no longer needed.");
    }

    push_savepoint(session, node_text(portal->statement.node, "savepoint_name"));
    return 0;
}

/* The index of the newest one with the statement's name; 0 after an error. */
static int find_savepoint(const struct sql_portal *portal, const char *command, struct sql_error *error) {
    const struct sql_transaction *transaction = &portal->session->transaction;
    if (!has_seen_begin(portal->session)) {
        fail_outside_block(command, error);
        return 0;
    }

    char name[SQL_NAME_SIZE];
    sql_name_cut(node_text(portal->statement.node, "savepoint_name"), name);
    int index = transaction->savepoints.n - 1;
    while (index && strcmp(transaction->savepoints.at[index].name, name)) index--;
    if (!index) sql_fail(error, "3B001", "savepoint \"%s\" does not exist", name);
    return index;
}

static int run_release(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    int index = find_savepoint(portal, "RELEASE SAVEPOINT", error);
    if (!index) return OE_INVALID;

    /* READ ONLY ends with the savepoint after which it was set. */
    const struct sql_setting_values *before = session->transaction.savepoints.at[index].settings;
    sql_settings_put(&session->settings, "transaction_read_only",
                     sql_settings_get(before, "transaction_read_only"));
    keep_savepoints(&session->transaction, index);
    return 0;
}

static int run_rollback_to(struct sql_portal *portal, struct sql_error *error) {
    int index = find_savepoint(portal, "ROLLBACK TO SAVEPOINT", error);
    if (!index) return OE_INVALID;

    return_to_savepoint(portal->session, index);
    portal->session->transaction.state = SQL_IN_BLOCK;
    return 0;
}

const struct sql_statement_kind sql_begin_kind = {"BEGIN", .run = run_begin};
const struct sql_statement_kind sql_start_kind = {"START TRANSACTION", .run = run_begin};
const struct sql_statement_kind sql_commit_kind = {"COMMIT", .run = run_commit, .ends_failure = true};
const struct sql_statement_kind sql_rollback_kind = {"ROLLBACK", .run = run_rollback, .ends_failure = true};
const struct sql_statement_kind sql_savepoint_kind = {"SAVEPOINT", .run = run_savepoint};
const struct sql_statement_kind sql_release_kind = {"RELEASE", .run = run_release};
const struct sql_statement_kind sql_rollback_to_kind = {"ROLLBACK", .run = run_rollback_to,
                                                        .ends_failure = true};
