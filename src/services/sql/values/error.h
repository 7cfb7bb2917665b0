/* An error as PostgreSQL reports it. Pure.
 *
 * Every function of the SQL service that takes a `struct sql_error` returns 0, or OE_INVALID after it has
 * filled the error in. */
#ifndef OTTLA_SERVICES_SQL_VALUES_ERROR_H
#define OTTLA_SERVICES_SQL_VALUES_ERROR_H

#include <stdint.h>

#include "base/err.h"

/* Errors that code must recognize, although others have the same SQLSTATE. */
enum sql_error_kind { SQL_ERROR_OTHER, SQL_ERROR_STALE_PLAN, SQL_ERROR_OTHER_DATABASE };

struct sql_error {
    char state[6];    /* SQLSTATE, such as "42703" */
    uint8_t kind;     /* enum sql_error_kind */
    int32_t location; /* the byte of the statement's text that it is about, from 0; -1: none */
    char message[512], detail[512], hint[256];
};

/* Both clear the rest of the error, cut a long message between characters, and return OE_INVALID. */
int sql_fail(struct sql_error *error, const char *state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int sql_fail_at(struct sql_error *error, int32_t location, const char *state, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* For an arena or a buffer that has reached its limit: 53200. */
int sql_fail_memory(struct sql_error *error);

/* These add to an error that is filled in, and return OE_INVALID. */
int sql_add_detail(struct sql_error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
int sql_add_hint(struct sql_error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
