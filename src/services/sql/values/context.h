/* What values and functions know of their session. It does not change while a statement runs, and the
 * engine's threads read it at the same time. */
#ifndef OTTLA_SERVICES_SQL_VALUES_CONTEXT_H
#define OTTLA_SERVICES_SQL_VALUES_CONTEXT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

struct sql_context;
struct sql_error;
struct sql_zone;

/* The names of objects, for regclass and its siblings. Any thread. */
struct sql_object_names {
    /* type: SQL_REGCLASS and so on. Fails if there is no such object. */
    int (*find)(const struct sql_context *context, uint32_t type, struct kstr name, uint32_t *oid,
                struct sql_error *error);
    /* Quoted and qualified where that is needed; lives as long as the statement. NULL: there is none. */
    const char *(*name)(const struct sql_context *context, uint32_t type, uint32_t oid);
};

/* A row of pg_settings. */
struct sql_setting {
    const char *name, *value, *description;
};

struct sql_context {
    const struct sql_zone *zone;          /* TimeZone; NULL: UTC */
    int64_t transaction_us, statement_us; /* when they began, since 1970 */
    int extra_float_digits;
    const char *user, *database;
    int32_t process_id;
    const char *const *search_path; /* schemas; ends with NULL */
    const struct sql_setting *settings;
    int settings_n;

    struct sql_catalog *catalog;
    const struct sql_object_names *names;

    /* The SQLSTATE 57014 ends whatever takes long when this is set. */
    const atomic_bool *is_cancelled;
};

#endif
