#include "services/sql/session/statements.h"

#include "services/sql/session/tree.h"

/* ---- what is refused ---- */

#define NEWER_RECORD                                                                                         \
    "Records never change. INSERT a newer one with the same _key, or a tombstone (only a _key), and read "   \
    "the table of the same name in the schema latest."

static const struct refusal {
    const char *node, *name, *hint;
} refusals[] = {
    {"CommentStmt", "COMMENT", "The catalog keeps no comments. In dbt, turn persist_docs off."},
    {"CreateForeignTableStmt", "CREATE FOREIGN TABLE", "CREATE TABLE declares the columns of a topic."},
    {"CreateRoleStmt", "CREATE ROLE", "The users are Kafka's: see `ottla user`."},
    {"CreateTableAsStmt", "CREATE ... AS",
     "Use CREATE VIEW (in dbt, materialized='view'). To store the rows, run `ottla topic create NAME`, then "
     "INSERT INTO NAME SELECT ..."},
    {"DeleteStmt", "DELETE", NEWER_RECORD},
    {"GrantStmt", "GRANT or REVOKE", "The rights are Kafka's: see `ottla acl`."},
    {"IndexStmt", "CREATE INDEX",
     "Indexes are not needed for conditions on _partition, _offset, _timestamp and _key."},
    {"ListenStmt", "LISTEN", "SUBSCRIBE SELECT ... follows a topic."},
    {"LockStmt", "LOCK",
     "Topics have no locks: a statement reads up to the end offsets that they have when it starts."},
    {"MergeStmt", "MERGE", NEWER_RECORD},
    {"NotifyStmt", "NOTIFY", "INSERT a record into a topic."},
    {"TransactionStmt", "a prepared transaction", "Use COMMIT."},
    {"TruncateStmt", "TRUNCATE", "Delete the topic and create it again, or lower its retention.ms."},
    {"UpdateStmt", "UPDATE", NEWER_RECORD},
    {"VacuumStmt", "VACUUM or ANALYZE", "Topics need neither."},
    {NULL, "this statement",
     "Topics are read with SELECT and COPY TO, and written with INSERT and COPY FROM."},
};

static int refuse(struct sql_portal *portal, struct sql_error *error) {
    const struct refusal *refusal = refusals;
    while (refusal->node && strcmp(refusal->node, portal->statement.kind)) refusal++;

    sql_fail(error, "0A000", "%s is not supported", refusal->name);
    return sql_add_hint(error, "%s", refusal->hint);
}

static const struct sql_statement_kind refused_kind = {"", .analyze = refuse};

/* ---- the table ---- */

static const struct sql_statement_kind empty_kind = {NULL, .ends_failure = true};
/* Pools send it before they hand a connection on. Nothing listens. */
static const struct sql_statement_kind unlisten_kind = {.tag = "UNLISTEN"};

static const struct {
    const char *node;
    const struct sql_statement_kind *kind;
    const char *variant; /* the node's member `kind`; NULL: any */
} kinds[] = {
    {"SelectStmt", &sql_select_kind, NULL},
    {"InsertStmt", &sql_insert_kind, NULL},
    {"CopyStmt", &sql_copy_kind, NULL},
    {"ExplainStmt", &sql_explain_kind, NULL},
    {"TransactionStmt", &sql_begin_kind, "TRANS_STMT_BEGIN"},
    {"TransactionStmt", &sql_start_kind, "TRANS_STMT_START"},
    {"TransactionStmt", &sql_commit_kind, "TRANS_STMT_COMMIT"},
    {"TransactionStmt", &sql_rollback_kind, "TRANS_STMT_ROLLBACK"},
    {"TransactionStmt", &sql_savepoint_kind, "TRANS_STMT_SAVEPOINT"},
    {"TransactionStmt", &sql_release_kind, "TRANS_STMT_RELEASE"},
    {"TransactionStmt", &sql_rollback_to_kind, "TRANS_STMT_ROLLBACK_TO"},
    {"VariableSetStmt", &sql_set_kind, NULL},
    {"VariableShowStmt", &sql_show_kind, NULL},
    {"DiscardStmt", &sql_discard_kind, NULL},
    {"UnlistenStmt", &unlisten_kind, NULL},
    {"PrepareStmt", &sql_prepare_kind, NULL},
    {"ExecuteStmt", &sql_execute_kind, NULL},
    {"DeallocateStmt", &sql_deallocate_kind, NULL},
    {"DeclareCursorStmt", &sql_declare_kind, NULL},
    {"FetchStmt", &sql_fetch_kind, NULL},
    {"ClosePortalStmt", &sql_close_kind, NULL},
    {"CreateStmt", &sql_create_table_kind, NULL},
    {"AlterTableStmt", &sql_alter_table_kind, NULL},
    {"ViewStmt", &sql_create_view_kind, NULL},
    {"CreateSchemaStmt", &sql_create_schema_kind, NULL},
    {"RenameStmt", &sql_rename_kind, NULL},
    {"DropStmt", &sql_drop_kind, NULL},
    {"SubscribeStmt", &sql_subscribe_kind, NULL},
    {"CreateQueryStmt", &sql_create_query_kind, NULL},
    {"AlterQueryStmt", &sql_alter_query_kind, NULL},
    {"DropQueryStmt", &sql_drop_query_kind, NULL},
};

const struct sql_statement_kind *sql_statement_kind_of(const struct sql_statement *statement) {
    if (!statement->kind) return &empty_kind;

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (strcmp(kinds[i].node, statement->kind)) continue;
        if (!kinds[i].variant || node_text_is(statement->node, "kind", kinds[i].variant))
            return kinds[i].kind;
    }
    return &refused_kind;
}
