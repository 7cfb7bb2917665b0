/* What a session's tables keep between statements. snapshot.c reads it, and transaction.c writes rows. */
#ifndef OTTLA_SERVICES_SQL_TABLES_STATE_H
#define OTTLA_SERVICES_SQL_TABLES_STATE_H

#include "services/sql/tables/commit.h"

struct schema_store;

/* The memory of a transaction's rows. The transaction holds it, and so does each snapshot that sees rows. */
struct sql_row_memory {
    struct arena arena;
    atomic_int holders;
};

struct sql_tables {
    struct sql_cluster cluster;
    struct sql_warnings warnings;
    struct sql_object_store *objects;
    const struct sql_relation *offered; /* may be NULL */

    /* Protects the fields down to the next blank line, the samples, and what snapshots have found. */
    struct mutex lock;
    struct hashmap samples; /* by topic */
    size_t samples_kept;    /* by the last search for those of deleted topics */
    struct sql_ends *ends;  /* that snapshots share; NULL: none has needed them yet */
    int64_t transactions;   /* how many have ended */
    struct schema_store *store;
    struct registry *registry;       /* as it was last read; NULL: not yet, or it cannot be read */
    struct sql_error registry_error; /* why that is missing or incomplete; without a state: it is complete */

    struct sql_row_memory *row_memory; /* NULL: the transaction has never had a row */
    const struct sql_pending_row *newest;
    VEC(struct sql_sample *) written; /* the topics that it has had rows for */
    uint64_t keyless_bytes;           /* chooses the partition for rows without a key */
    struct sql_committer committer;
};

void sql_row_memory_release(struct sql_row_memory *memory); /* NULL is allowed */

#endif
