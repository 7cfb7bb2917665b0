/* The continuous queries of a cluster. They are in one compacted partition, as JSON:
 *
 *   query/ID     {"body": "{…}", "signature": …, "paused": false, "revision": 7}
 *   failure/ID   {"revision": 7, "final": true, "state": "22012", "message": …, "node": …}
 *   token/ID     {"follows": …, "token": …, "signature": …, "issued_ms": …, "expires_ms": …}
 *
 * The body is a text, so that its signature is of bytes that never change (rights.h). Each change gives the
 * record another revision, and a failure counts only for the one that it names. The token that has
 * taken over from a body's own has a key of its own, so that writing it cannot undo a user's change. A record
 * that cannot be read counts as a tombstone. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_DEFINITIONS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_DEFINITIONS_H

#include "base/json/value.h"
#include "base/vec.h"
#include "services/sql/tables/cluster.h"

#define SQL_QUERIES_TOPIC "__ottla_queries"

enum {
    SQL_QUERIES_MAX = 1000,
    SQL_BODY_MAX = 256 << 10, /* bytes */
    SQL_ID_SIZE = 17,         /* hex digits, and a NUL */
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
    int64_t partitions_n;        /* of the source */
    const struct jvalue *fields; /* {topic: {field: OID}}, for topics of plain JSON */

    const char *token;             /* the id of its creator's delegation token; "": none */
    int64_t issued_ms, expires_ms; /* that token's life */
};

/* Appends its text. */
void sql_body_write(const struct sql_body *body, struct strbuf *out);
/* false: it is malformed. */
bool sql_body_read(struct kstr text, struct arena *arena, struct sql_body *out);
/* The group that has its offsets. Its transactional ids begin with the same. */
void sql_body_group(const struct sql_body *body, char group[SQL_GROUP_SIZE]);

struct sql_failure {
    int64_t time_ms; /* of its record; 0: there is none */
    bool is_final;   /* otherwise the query is started again */
    struct sql_error error;
    char node[SQL_NODE_SIZE];
};

struct sql_definition {
    struct sql_body body;
    const char *body_text, *signature;
    bool is_paused;
    int64_t revision;
    struct sql_failure failure;
    struct arena arena;
};

/* A delegation token, and its signature of a body. */
struct sql_grant {
    char token[SQL_TOKEN_TEXT], signature[SQL_TOKEN_TEXT];
    int64_t issued_ms, expires_ms;
};

struct sql_successor {
    char id[SQL_ID_SIZE], follows[SQL_TOKEN_TEXT]; /* of the query, and of the token in its body */
    struct sql_grant grant;
};

/* Zeroed, with the cluster set, it is ready. */
struct sql_definitions {
    struct sql_cluster *cluster;
    VEC(struct sql_definition *) all;     /* in the order in which they were first read */
    VEC(struct sql_successor) successors; /* apart, since compaction may leave one before its query */
    bool has_topic;
    struct uuid topic_id;
    int64_t next, read_ms;
};

void sql_definitions_free(struct sql_definitions *definitions);
/* Reads on to the end. Definitions that have changed are freed. After an error, some may be missing. */
int sql_definitions_read(struct sql_definitions *definitions, struct sql_error *error);
/* The first one; NULL: there is none. */
const struct sql_definition *sql_definitions_by_name(const struct sql_definitions *definitions,
                                                     const char *name);
const struct sql_definition *sql_definitions_by_id(const struct sql_definitions *definitions, const char *id);

/* The creator's, and the one that the query runs with now. Neither has been checked. */
struct sql_grant sql_definition_first_grant(const struct sql_definition *definition);
struct sql_grant sql_definitions_grant(const struct sql_definitions *definitions,
                                       const struct sql_definition *definition);

/* After an error of these, the record may be there nevertheless. They do not read. */

/* Writes its id, body_text, signature and is_paused with a new revision. Creates the topic if that was
 * missing. */
int sql_definitions_put(struct sql_definitions *definitions, const struct sql_definition *definition,
                        struct sql_error *error);
int sql_definitions_remove(struct sql_definitions *definitions, const char *id, struct sql_error *error);
int sql_definitions_put_grant(struct sql_definitions *definitions, const struct sql_definition *definition,
                              const struct sql_grant *grant, struct sql_error *error);
/* failure NULL: it is over. */
int sql_definitions_report(struct sql_definitions *definitions, const struct sql_definition *definition,
                           const struct sql_failure *failure, struct sql_error *error);

#endif
