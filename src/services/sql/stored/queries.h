/* The records of the topic with the continuous queries, for the SQL service and for the alerts. They are
 * JSON:
 *
 *   query/ID     {"body": "{…}", "signature": …, "paused": false, "revision": 7}
 *   failure/ID   {"revision": 7, "final": true, "state": "22012", "message": …, "node": …}
 *   token/ID     {"follows": …, "token": …, "signature": …, "issued_ms": …, "expires_ms": …}
 *
 * The body is a text, so that its signature is of bytes that never change (continuous/rights.h). Each change
 * gives the record another revision, and a failure counts only for the one that it names. The token that has
 * taken over from a body's own has a key of its own, so that writing it starts no new revision. A record that
 * cannot be read counts as a tombstone. No I/O; any thread. */
#ifndef OTTLA_SERVICES_SQL_STORED_QUERIES_H
#define OTTLA_SERVICES_SQL_STORED_QUERIES_H

#include "base/json/value.h"
#include "base/vec.h"
#include "client/state/table.h"
#include "services/sql/values/error.h"

/* Begins all transactional ids of SQL, and the names of queries' groups. */
#define SQL_TRANSACTIONAL_PREFIX "ottla-sql-"

enum {
    SQL_QUERIES_MAX = 1000,
    SQL_BODY_MAX = 256 << 10, /* bytes */
    SQL_QUERY_NAME_BYTES = 63,
    SQL_ID_SIZE = 17, /* hex digits, and a NUL */
    SQL_GROUP_SIZE = 128,
    SQL_NODE_SIZE = 320,
    SQL_TOKEN_TEXT = 256, /* for a token's id, owner or signature */
};

/* What a query is. Its texts borrow from the tree. */
struct sql_body {
    const char *id, *name, *owner, *text;
    const char *zone;
    const struct jvalue *search_path; /* an array of names */
    int64_t grace_us, recompute_us;

    /* What its creator has found. */
    const char *source, *target;
    struct uuid source_id;
    const char *windows;         /* as sql_windows_describe says; "": it has none */
    int64_t partitions_n;        /* in the source topic */
    const struct jvalue *fields; /* {topic: {field: OID}}, for topics of plain JSON */

    bool has_password;             /* its creator has logged in by SCRAM, so the cluster knows that user */
    const char *token;             /* the id of its creator's delegation token; "": none */
    int64_t issued_ms, expires_ms; /* that token's life */
};

/* Appends its text. */
void sql_body_write(const struct sql_body *body, struct strbuf *out);
/* false: it is malformed. */
bool sql_body_read(struct kstr text, struct arena *arena, struct sql_body *out);
/* The group that has a query's offsets. Its transactional ids begin with the same. */
void sql_body_group(const struct sql_body *body, char group[SQL_GROUP_SIZE]);

struct sql_failure {
    int64_t time_ms; /* timestamp of its record; 0: there is none */
    bool is_final;   /* otherwise the query is started again */
    struct sql_error error;
    char node[SQL_NODE_SIZE];
};

/* Has the query failed for good, or recently? A process that still fails reports again in time. */
bool sql_failure_is_current(const struct sql_failure *failure);

/* A delegation token, and its signature of a body. */
struct sql_grant {
    char token[SQL_TOKEN_TEXT], signature[SQL_TOKEN_TEXT];
    int64_t issued_ms, expires_ms;
};

struct sql_definition {
    struct sql_body body;
    const char *body_text, *signature;
    bool is_paused;
    int64_t revision;
    int64_t changed_ms; /* wall clock: of its record */
    struct sql_failure failure;
    /* The creator's, and the one that the query runs with now. Neither has been checked. */
    struct sql_grant first_grant, grant;

    /* private */
    int64_t offset; /* offset of its record */
    struct arena arena;
};

/* The oldest first. Begins as zeros, and owns them. */
struct sql_queries {
    VEC_OF(struct sql_definition *);
};

/* Replaces them by those of the locked table. */
void sql_queries_load(struct sql_queries *queries, const struct state_table *table);
void sql_queries_free(struct sql_queries *queries);
/* Does the locked table still have the record that this was loaded from? */
bool sql_definition_is_current(const struct sql_definition *definition, const struct state_table *table);

/* ---- the records of changes ---- */

/* Its id, body_text, signature and is_paused, with a new revision. verb: for the audit log; "create",
 * "replace", "pause" or "resume". */
void sql_queries_add_definition(struct state_batch *batch, const struct sql_definition *definition,
                                const char *verb);
void sql_queries_add_removal(struct state_batch *batch, const struct sql_body *body);
void sql_queries_add_grant(struct state_batch *batch, const struct sql_definition *definition,
                           const struct sql_grant *grant);
/* failure NULL: it is over. */
void sql_queries_add_failure(struct state_batch *batch, const struct sql_definition *definition,
                             const struct sql_failure *failure);

#endif
