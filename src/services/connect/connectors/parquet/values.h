/* Connect's types in Parquet, and their values in the lines of JSON from which DuckDB makes it. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_VALUES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_PARQUET_VALUES_H

#include "base/strbuf.h"
#include "services/connect/data/value.h"

struct sql_token;

enum {
    PARQUET_DECIMAL_DIGITS = 38,
    PARQUET_FIELDS_MAX = 2000, /* the most fields in a schema, including nested ones */
    PARQUET_DEPTH_MAX = 32,
    PARQUET_NAME_MAX = 1000,     /* bytes */
    PARQUET_FIRST_DAY = -719162, /* 0001-01-01 */
    PARQUET_LAST_DAY = 2932896,  /* 9999-12-31 */
    /* DuckDB holds a group of rows in memory, and a null there takes as much as a value. */
    PARQUET_GROUP_ROWS = 122880,
    PARQUET_CELL_BYTES = 16,
};

enum parquet_kind {
    PARQUET_PLAIN, /* a number, a boolean or a string */
    PARQUET_TEXT,  /* as JSON: it has no schema, or no type of Parquet holds all its values */
    PARQUET_BYTES,
    PARQUET_DECIMAL,
    PARQUET_TIME, /* or a date, or a timestamp */
    PARQUET_LIST,
    PARQUET_MAP,
    PARQUET_PAIRS, /* a map whose keys are not strings: a list of structs */
    PARQUET_STRUCT,
};

/* Takes NULL. */
enum parquet_kind parquet_kind_of(const struct connect_schema *schema);
/* The precision that a decimal's schema states, or else PARQUET_DECIMAL_DIGITS. */
int32_t parquet_precision_of(const struct connect_schema *schema);
/* The type of a token of checked JSON, if a glance shows that DuckDB reads it unchanged: BOOLEAN, STRING,
 * FLOAT64, or INT64 within a double's range of integers. Otherwise NULL or JSON. */
enum connect_type parquet_token_type(const struct sql_token *token);

bool parquet_is_utf8(struct kstr text);
/* Can a member of plain JSON give a column this name? */
bool parquet_is_name(struct kstr name);
/* These two return 0 or OE_MALFORMED. */
int parquet_check_map_keys(const struct connect_value *map, struct connect_error *error);
int parquet_check_timestamp(const struct connect_record *record, struct connect_error *error);

/* Appends a string with \xHH escapes, which DuckDB reads as a VARCHAR and casts to a BLOB. */
void parquet_write_bytes(struct kstr bytes, struct strbuf *out);
/* Appends the call that reads a file of lines. columns: 'a': 'VARCHAR', … */
void parquet_write_reader(const char *path, size_t line_max, const struct strbuf *columns,
                          struct strbuf *out);

#endif
