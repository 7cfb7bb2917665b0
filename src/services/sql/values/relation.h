/* A table that a query can read: a topic, or a table of the catalog. The engine keeps no rows of its own, and
 * gets them all through this interface. */
#ifndef OTTLA_SERVICES_SQL_VALUES_RELATION_H
#define OTTLA_SERVICES_SQL_VALUES_RELATION_H

#include "services/sql/values/value.h"

struct sql_column {
    const char *name;
    struct sql_type type;

    /* The rest is only for the fields of topics. */
    bool is_guessed;  /* the type comes from a sample of plain JSON */
    bool is_untyped;  /* guessed, and text only because no value has been seen */
    bool holds_times; /* guessed, and the sample has ISO times among its strings */

    bool is_mixed;        /* guessed to be a number, but the sample has strings too */
    bool is_fixed_number; /* guessed to be a number, and a stream keeps it so */
    uint32_t number_type; /* the guessed type of a mixed column that a statement reads as text; otherwise 0 */
    bool is_also_number;  /* that statement makes numbers of such texts */
};

enum sql_comparison { SQL_EQUAL, SQL_AT_LEAST, SQL_AT_MOST };

/* What all wanted rows have in common. It only lets a scan read less: the engine checks each row again. */
struct sql_bound {
    int column;
    enum sql_comparison comparison;
    const struct sql_value *values; /* not null, of the column's type; SQL_EQUAL: one of them */
    int values_n;
};

/* The values of an integer or timestamptz column from `least` to `most`. */
struct sql_top_range {
    int column;
    int64_t least, most;
};

enum { SQL_TOP_RANGES_MAX = 4 };

/* The query reads nothing else, and wants only its first rows in the order of one column. */
struct sql_top {
    int64_t rows; /* LIMIT plus OFFSET; 0: it is no such query */
    int column;
    bool is_descending;
    /* Unlike bounds, these are exact: only rows that are in all of them count. */
    struct sql_top_range ranges[SQL_TOP_RANGES_MAX];
    int ranges_n;
};

/* Borrowed until the scan is closed. */
struct sql_scan_request {
    const int *columns; /* those that are wanted, as indexes of the relation's; there may be none */
    int columns_n;
    const struct sql_bound *bounds;
    int bounds_n;
    struct sql_top top;
    const struct sql_context *context;
    int64_t key_bytes; /* the memory in which a table of `latest` looks for each key's record; 0: no limit */
};

enum { SQL_ROWS_MAX = 2048 };

/* Some rows: columns[i][r] is the request's column i in row r. */
struct sql_rows {
    struct sql_value **columns;
    int n;
    struct arena *arena; /* for their texts; the reader resets it before the next rows */
};

/* What each source's own struct begins with. */
struct sql_scan {
    int parts; /* which threads may read side by side, each by one thread at a time */
};

struct sql_relation;

/* The engine's threads call these. */
struct sql_source {
    int (*open)(const struct sql_relation *relation, const struct sql_scan_request *request,
                struct sql_scan **out, struct sql_error *error);
    /* Gives up to SQL_ROWS_MAX rows; none: the part has ended. Texts may also lie in the part's own memory,
     * until its next call. Blocks. */
    int (*read)(struct sql_scan *scan, int part, struct sql_rows *rows, struct sql_error *error);
    void (*close)(struct sql_scan *scan);
    /* Appends lines for EXPLAIN that say what will be read. May be NULL. */
    void (*explain)(const struct sql_scan *scan, struct strbuf *out);
    /* From 0 to 1. Any thread; may be NULL. */
    double (*progress)(const struct sql_scan *scan);
    /* Only for topics, and called by the compiler: a copy that borrows these columns, among which mixed ones
     * have become text. NULL: the arena is full. */
    const struct sql_relation *(*retype)(const struct sql_relation *relation, struct sql_column *columns,
                                         struct arena *arena);
};

struct sql_relation {
    uint32_t oid;
    const char *schema, *name;
    const struct sql_column *columns;
    int columns_n;
    int64_t estimated_rows;
    const struct sql_source *source;
    const struct sql_error *columns_error; /* why some of its columns are not known; NULL: all are */
    bool is_topic;
    bool is_sampled; /* a topic of plain JSON, whose records may have fields that are no columns yet */
};

/* What a plan takes for granted about a sampled relation: that a column has only integers, since the plan
 * divides it, or that no record has a field, since the plan takes that name from an outer query. */
struct sql_guess {
    const struct sql_relation *relation;
    const char *name;
    int column; /* -1: the field is taken to be absent */
};

#endif
