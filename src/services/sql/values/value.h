/* A value, and its text and binary forms, which are PostgreSQL's byte for byte. A value does not know its
 * type. Pure; any thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_VALUE_H
#define OTTLA_SERVICES_SQL_VALUES_VALUE_H

#include "base/arena.h"
#include "services/sql/values/context.h"
#include "services/sql/values/error.h"
#include "services/sql/values/type.h"

/* Dates and timestamps beyond all others. The engine uses the same numbers. */
#define SQL_DATE_INFINITY INT32_MAX
#define SQL_TIMESTAMP_INFINITY INT64_MAX

struct sql_interval {
    int32_t months, days;
    int64_t us;
};

/* enum sql_storage says which member a type uses. Texts and items are borrowed, mostly from an arena. */
struct sql_value {
    union {
        bool boolean;
        int64_t integer;
        double real;
        struct kstr text; /* SQL_STORE_TEXT: valid UTF-8 without a NUL */
        struct sql_interval interval;
        uint8_t uuid[16];
        struct {
            const struct sql_value *items;
            int32_t n;
        } array;
    };
    bool is_null;
};

#define SQL_NULL ((struct sql_value){.is_null = true})

enum sql_format { SQL_FORMAT_TEXT, SQL_FORMAT_BINARY };

/* The type's input or receive function, then its modifier as in an assignment. *out may borrow from `bytes`
 * and from the arena. */
int sql_value_read(struct sql_type type, enum sql_format format, struct kstr bytes,
                   const struct sql_context *context, struct arena *arena, struct sql_value *out,
                   struct sql_error *error);
/* Appends the form of a value that is not null; the caller checks strbuf_ok. */
void sql_value_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                     const struct sql_context *context, struct strbuf *out);

/* Does the engine compare the type wrongly as it keeps it? 1.0 and 1.00 are one numeric, and two texts. */
bool sql_type_needs_sort_key(uint32_t type);
/* Appends bytes that are equal, and ordered, as values of such a type are in PostgreSQL. */
int sql_value_sort_key(uint32_t type, const struct sql_value *value, struct arena *arena, struct strbuf *out,
                       struct sql_error *error);

#endif
