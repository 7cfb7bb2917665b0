/* A change that has been matched with its table's columns. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_ROW_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_ROW_H

#include "services/connect/connectors/postgres/sink/change.h"
#include "services/connect/connectors/postgres/sink/table.h"

/* What a row has for a column. */
enum pgsink_cell {
    PGSINK_CELL_ABSENT,      /* an existing row keeps its value, and a new one gets the default */
    PGSINK_CELL_PLACEHOLDER, /* an existing row keeps its value, and a new one cannot be made */
    PGSINK_CELL_COMPUTED,    /* a value for a generated column, which is only compared with PostgreSQL's */
    PGSINK_CELL_VALUE,
    PGSINK_CELL_KEY,
};

/* Rows of one shape can share a statement. Shapes are compared by their bytes. */
struct pgsink_shape {
    struct pgsink_table *table;
    uint8_t action;  /* PGSINK_WRITE or PGSINK_DELETE */
    uint8_t cells[]; /* an enum pgsink_cell for each column */
};

struct pgsink_row {
    struct pgsink_row *next;
    struct pgsink_shape *shape;
    bool is_superseded;
    /* For each column that has a value of any kind, with a NUL after it; null for SQL's NULL. */
    struct kstr texts[];
};

#endif
