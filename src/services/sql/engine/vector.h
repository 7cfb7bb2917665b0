/* Between our values and DuckDB's vectors, which hold a column of up to SQL_ROWS_MAX rows. A reader or writer
 * belongs to one thread, and lasts as long as its vector. Each type here may have SQL_SET_OF. */
#ifndef OTTLA_SERVICES_SQL_ENGINE_VECTOR_H
#define OTTLA_SERVICES_SQL_ENGINE_VECTOR_H

#include "services/sql/engine/duckdb.h"
#include "services/sql/functions/function.h"

/* The deepest is a set of arrays of int2vector. */
enum { VECTOR_LISTS_MAX = 3 };

/* DuckDB's type for each storage, and for lists of it, lists of those, and so on. */
struct vector_types {
    struct duck_factory *factory;
    struct duck_logical_type *plain[SQL_STORE_ARRAY], *lists[VECTOR_LISTS_MAX][SQL_STORE_ARRAY], *any;
};

/* *types is zero at first; destroy it also after a failure. */
int vector_types_create(struct vector_types *types, struct duck_factory *factory, struct sql_error *error);
void vector_types_destroy(struct vector_types *types);
/* Borrowed. */
struct duck_logical_type *vector_type_of(const struct vector_types *types, uint32_t type);

/* ---- reading ---- */

struct vector_source {
    struct duck_vector_view view;
    int type_id;
};

struct vector_reader {
    struct vector_source levels[VECTOR_LISTS_MAX + 1]; /* the rows, then the items of their arrays */
};

/* XX000 if the vector does not hold what the plan has said. */
int vector_reader_open(struct vector_reader *reader, struct duck_vector *vector, uint32_t type,
                       struct sql_error *error);
/* *value borrows from the vector; an array's items are in the arena. False: that is full. */
bool vector_read(const struct vector_reader *reader, uint64_t row, struct arena *arena,
                 struct sql_value *value);

/* ---- writing ---- */

struct vector_writer {
    struct duck_vector *vector;
    enum sql_storage storage;
    uint32_t item_type; /* only for an array */
    void *data;
    uint64_t *validity;       /* NULL until a row is null */
    struct duck_arena *texts; /* NULL until a text needs it */
};

/* Makes room for the rows from `first` up to `end`. Others stay as they are. Only memory can run out. */
int vector_writer_open(struct vector_writer *writer, struct duck_vector *vector, uint32_t type,
                       uint64_t first, uint64_t end, struct sql_error *error);
/* Copies n values into the rows from `row` on, each of which is written once. */
int vector_write(struct vector_writer *writer, uint64_t row, const struct sql_value *values, int n,
                 struct sql_error *error);

/* ---- single values ---- */

/* The caller destroys *out. */
int vector_make_value(const struct vector_types *types, uint32_t type, const struct sql_value *value,
                      struct duck_value **out, struct sql_error *error);
/* Converts a value whose type is not an array. A text is copied to the arena. */
int vector_take_value(const struct vector_types *types, uint32_t type, struct duck_value *value,
                      struct arena *arena, struct sql_value *out, struct sql_error *error);

#endif
