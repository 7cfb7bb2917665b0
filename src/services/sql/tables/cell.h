/* From a field's JSON to the value of its column. Records with a schema come here as JSON, too. A value is
 * taken exactly or not at all; only a schema's float is rounded, and a time to microseconds. Pure. */
#ifndef OTTLA_SERVICES_SQL_TABLES_CELL_H
#define OTTLA_SERVICES_SQL_TABLES_CELL_H

#include "data/formats/outline.h"
#include "services/sql/tables/members.h"
#include "services/sql/values/value.h"
#include "services/sql/values/time/calendar.h"

struct sql_cell_form {
    uint32_t type;             /* the column's */
    enum outline_kind written; /* what the writer's schema says; OUTLINE_NESTED without one */
    bool counts_time;          /* as Avro: a number stands for days, or for 10^-scale seconds */
    int scale;
    bool is_guessed; /* then only strings fit text */
};

/* *out borrows from the token and the arena. OE_MALFORMED: the value does not fit, and the error is not
 * filled in. */
int sql_cell_read(const struct sql_token *token, const struct sql_cell_form *form, struct arena *arena,
                  struct sql_value *out, struct sql_error *error);

/* The same for a declared column, whose type may be any. It also converts between JSON's types: "30" is a
 * number, 7 a text, and an integer a time in milliseconds or a date in days. Sets *is_rounded if the type
 * cannot hold all of the value. */
int sql_cell_convert(const struct sql_token *token, struct sql_type type, struct arena *arena,
                     struct sql_value *out, bool *is_rounded, struct sql_error *error);
/* Does a time or an interval have digits beyond microseconds, which reading rounds? */
bool sql_cell_has_nanoseconds(const struct sql_token *token, const struct sql_cell_form *form);

/* As sql_cell_read, for a numeric whose unscaled value is a big-endian two's complement integer. */
int sql_cell_read_decimal(struct kstr base64, int32_t scale, struct arena *arena, struct sql_value *out,
                          struct sql_error *error);
/* Turns a count of days, or of 10^-scale seconds, into the value of a date, time or timestamp. false: it is
 * out of range. */
bool sql_time_of_count(uint32_t type, int scale, int64_t *count);

/* A record's time in microseconds. One beyond PostgreSQL's range is infinite. */
static inline int64_t sql_time_of_record(int64_t ms) {
    if (ms >= (SQL_LAST_TIMESTAMP_DAY + 1) * (SQL_DAY_US / 1000)) return SQL_TIMESTAMP_INFINITY;
    return ms < SQL_FIRST_DAY * SQL_DAY_US / 1000 ? -SQL_TIMESTAMP_INFINITY : ms * 1000;
}

#endif
