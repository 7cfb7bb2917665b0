/* The parts of a statement that matches rows of one shape, as the relation r, with their table t. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_RELATION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_RELATION_H

#include "services/connect/connectors/postgres/sink/row.h"

enum { PGSINK_STATEMENT_BYTES_MAX = 16 << 20 };

struct pgsink_relation {
    struct postgres *db;
    const struct pgsink_settings *settings;
    const struct pgsink_row *rows; /* a list of n */
    int n;
    struct arena *arena; /* for the parameters */
};

static inline bool pgsink_is_written(const struct pgsink_shape *shape, int i) {
    return shape->cells[i] == PGSINK_CELL_VALUE || shape->cells[i] == PGSINK_CELL_KEY;
}

/* Is the rows' key the table's primary key? */
bool pgsink_has_primary_key(const struct pgsink_shape *shape);
/* What precedes the table's name in a statement that finds rows. */
const char *pgsink_scope_of(const struct pgsink_settings *settings, const struct pgsink_table *table);

/* Initializes sql as "WITH r AS (...)". r has a text cI for each column I that the rows have, and their
 * `place`. */
void pgsink_begin_statement(struct strbuf *sql, const struct pgsink_relation *relation);
void pgsink_add_column_name(struct strbuf *sql, const struct pgsink_shape *shape, int i);
/* Appends r's value for the column i, in that column's type. */
void pgsink_add_value(struct strbuf *sql, const struct pgsink_shape *shape, int i);
/* keyword: "WHERE" or "ON". */
void pgsink_add_key_condition(struct strbuf *sql, const struct pgsink_shape *shape, const char *keyword);
/* Frees sql. *result and the errors are those of postgres_query. */
int pgsink_send_statement(const struct pgsink_relation *relation, struct strbuf *sql,
                          struct pg_result **result, struct connect_error *error);

#endif
