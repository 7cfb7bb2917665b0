/* What the sink knows of the tables that it writes to, from PostgreSQL's catalog. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TABLE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TABLE_H

#include "base/arena.h"
#include "base/hashmap.h"
#include "services/connect/connectors/postgres/connection.h"
#include "services/connect/connectors/postgres/sink/types.h"

struct pgsink_row;

struct pgsink_column {
    const char *name;
    struct pgsink_type type;
    /* The type for a cast from text. It has no modifier and is no domain, because a cast cuts a string that
     * is too long for those, where an assignment refuses it. */
    const char *cast;
    const char *stored_type; /* the same with its modifier */
    bool is_generated;       /* PostgreSQL computes it */
    bool is_always_identity; /* it can be inserted, but not updated */
    bool has_default;        /* or may have one */
    bool needs_value;        /* an INSERT without it may be refused */
    bool is_in_primary_key;
    bool is_readable;                        /* by our role */
    bool has_warning, is_known_to_differ;    /* for warnings.c */
    bool has_assumed_unit, has_unit_warning; /* see text.h */
};

/* Where the rows that are inserted into a table end up. */
enum pgsink_placement {
    PGSINK_ROWS_STAY,     /* in the table itself, whatever inherits from it */
    PGSINK_ROWS_MAY_MOVE, /* a trigger or a rule may put them into a table that inherits from it */
    PGSINK_ROWS_MOVE,     /* in its partitions, in TimescaleDB's chunks, or in the table behind a view */
};

/* Why a table may differ from its records. These are bits. */
enum pgsink_finding {
    PGSINK_FOUND_MISSING_ROW = 1 << 0,   /* after a write */
    PGSINK_FOUND_REMAINING_ROW = 1 << 1, /* after a delete */
    PGSINK_FOUND_SEVERAL_ROWS = 1 << 2,  /* for one key */
    PGSINK_FOUND_HIDDEN_ROWS = 1 << 3,
    PGSINK_FOUND_CASCADE = 1 << 4,
    PGSINK_FOUND_UNLOGGED = 1 << 5,
};

struct pgsink_table {
    struct arena arena;
    const char *asked_name, *name; /* quoted for SQL; the second has the schema */
    const char *version;           /* changes with the table, and with what is described here */
    bool has_cascading_deletes;    /* deleting a row may change other rows */
    bool may_intercept; /* a trigger, a rule, a view or another server decides what a statement does */
    bool hides_rows;    /* row-level security may hide some from our role */
    bool has_loose_key; /* a unique index takes different texts for equal, as with citext */
    bool is_unlogged;   /* or one of its partitions */
    enum pgsink_placement placement;

    struct pgsink_column *columns;
    int columns_n;
    struct hashmap columns_by_name;

    /* What this transaction has found (inspection.h), and what warnings.c has reported of earlier ones. */
    unsigned findings, reported;
    struct pgsink_column *differing_column; /* or NULL */
    bool is_key_differing;                  /* that column is in the records' key */

    /* For batch.c */
    bool is_in_transaction;
    const struct pgsink_row *pending_row; /* one that is not sent yet, or NULL */
};

struct pgsink_tables {
    struct hashmap by_name;
};

void pgsink_tables_init(struct pgsink_tables *tables, uint64_t seed);
/* Frees them all. They are read again when they are needed. */
void pgsink_tables_forget(struct pgsink_tables *tables);
/* name: quoted for SQL. *table is NULL if there is none. Errors are those of connection.h. */
int pgsink_tables_find(struct pgsink_tables *tables, struct postgres *db, const char *name,
                       struct pgsink_table **table, struct connect_error *error);

/* Asks the catalog whether the table is still as we know it. */
int pgsink_table_is_current(const struct pgsink_table *table, struct postgres *db, bool *is_current,
                            struct connect_error *error);

/* NULL: there is none. */
static inline const struct pgsink_column *pgsink_table_column(const struct pgsink_table *table,
                                                              struct kstr name) {
    return hashmap_get(&table->columns_by_name, name.s, (size_t)name.len);
}

#endif
