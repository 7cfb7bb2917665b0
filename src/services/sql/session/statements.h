/* The kinds of statements. A new one is a struct here and a row in statements.c; portals, prepared statements
 * and both protocols then work with it. */
#ifndef OTTLA_SERVICES_SQL_SESSION_STATEMENTS_H
#define OTTLA_SERVICES_SQL_SESSION_STATEMENTS_H

#include "services/sql/session/portal.h"

/* Each function may be NULL. */
struct sql_statement_kind {
    const char *tag; /* unless a function gives the portal another */
    /* Finds the portal's columns and the types of its parameters, and changes nothing else. */
    int (*analyze)(struct sql_portal *portal, struct sql_error *error);
    /* Does the work, once, when the parameters have values. It may store the portal's rows. */
    int (*run)(struct sql_portal *portal, struct sql_error *error);
    /* Gives the rows that were not stored: *row lives until the next call, and is NULL after the last. */
    int (*next)(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error);
    bool counts_rows;  /* its tag is followed by the number of rows that were sent */
    bool ends_failure; /* it may run in a transaction that has failed */
    bool can_repeat;   /* until its first row it tells the client nothing, and changes nothing but rows */
    bool is_endless;   /* its rows come as records arrive */
    /* For an endless kind: is the next row available already? */
    bool (*has_row)(const struct sql_portal *portal);
    /* For a streaming query: appends the lines of EXPLAIN. */
    int (*explain)(struct sql_portal *portal, struct strbuf *out, struct sql_error *error);
    void (*release)(struct sql_portal *portal); /* frees what `own` holds */
};

/* Never NULL: what we do not have gets a kind that refuses it. */
const struct sql_statement_kind *sql_statement_kind_of(const struct sql_statement *statement);

extern const struct sql_statement_kind sql_select_kind, sql_parquet_kind, sql_insert_kind, sql_copy_kind,
    sql_explain_kind;
extern const struct sql_statement_kind sql_begin_kind, sql_start_kind, sql_commit_kind, sql_rollback_kind,
    sql_savepoint_kind, sql_release_kind, sql_rollback_to_kind;
extern const struct sql_statement_kind sql_set_kind, sql_show_kind, sql_discard_kind;
extern const struct sql_statement_kind sql_prepare_kind, sql_execute_kind, sql_deallocate_kind;
extern const struct sql_statement_kind sql_declare_kind, sql_fetch_kind, sql_close_kind;
extern const struct sql_statement_kind sql_create_table_kind, sql_alter_table_kind, sql_create_view_kind,
    sql_create_schema_kind, sql_rename_kind, sql_drop_kind;
extern const struct sql_statement_kind sql_subscribe_kind, sql_create_query_kind, sql_alter_query_kind,
    sql_drop_query_kind;

/* Opens the portal's select, and gives all but the `select` of a streaming query. */
struct sql_stream_query;
int sql_portal_begin_stream(struct sql_portal *portal, struct sql_stream_query *query,
                            struct sql_error *error);

#endif
