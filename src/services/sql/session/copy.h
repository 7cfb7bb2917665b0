/* COPY between a table or query and the client, in PostgreSQL's three formats. copy.c reads the statement. */
#ifndef OTTLA_SERVICES_SQL_SESSION_COPY_H
#define OTTLA_SERVICES_SQL_SESSION_COPY_H

#include "services/sql/session/target.h"

enum { SQL_COPY_ROW_MAX = 256 << 20 }; /* bytes */

/* What the binary format begins with, its NUL included. */
#define SQL_COPY_SIGNATURE "PGCOPY\n\377\r\n"

enum sql_copy_header { SQL_COPY_NO_HEADER, SQL_COPY_HEADER, SQL_COPY_HEADER_MATCH };
enum sql_copy_force { SQL_FORCE_QUOTE = 1, SQL_FORCE_NOT_NULL = 2, SQL_FORCE_NULL = 4 };

struct sql_copy {
    struct sql_portal *portal;
    enum sql_format format;
    bool is_csv;
    enum sql_copy_header header;
    char delimiter, quote, escape;
    struct kstr null;

    const struct sql_column *columns;
    uint8_t *forced; /* for each column: enum sql_copy_force */
    int columns_n;
    int64_t rows; /* that have been copied */
};

/* Sends the rows of the portal's inner one. */
int sql_copy_to_client(struct sql_copy *copy, struct sql_error *error);
int sql_copy_from_client(struct sql_copy *copy, struct sql_target *target, struct sql_error *error);

#endif
