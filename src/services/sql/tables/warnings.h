/* What a session must tell its user about values that did not arrive as they were sent. Scans add warnings,
 * and the session takes them when it has sent a statement's rows. Any thread. */
#ifndef OTTLA_SERVICES_SQL_TABLES_WARNINGS_H
#define OTTLA_SERVICES_SQL_TABLES_WARNINGS_H

#include "base/io/thread.h"
#include "base/vec.h"
#include "services/sql/values/error.h"

struct sql_warning {
    struct sql_error report; /* its message includes the figures below */
    int64_t records;         /* 0: it is about the statement, not about records */
    int32_t partition;       /* the lowest that has such a record */
    int64_t offset;  /* offset of the first such record there; -1: a row of the session's transaction */
    int oddity;      /* what is odd about those records; an enum sql_oddity */
    char column[72]; /* as in struct sql_odd_record */
};

struct sql_warnings {
    struct mutex lock;
    VEC(struct sql_noted_warning *) noted;
};

enum sql_oddity {
    SQL_ODD_UNREADABLE, /* the whole value; all fields are NULL */
    SQL_ODD_MISFIT,     /* the field is NULL */
    SQL_ODD_CONVERTED,  /* the field is of another JSON type than its column */
    SQL_ODD_ROUNDED,
    SQL_ODD_NANOSECONDS,
    SQL_ODD_CHARACTER, /* it became U+FFFD */
};

struct sql_odd_record {
    const void *scan; /* only compared: two scans of one topic must not count a record twice */
    enum sql_oddity oddity;
    const char *topic, *column; /* the column is "" for SQL_ODD_UNREADABLE */
    uint32_t type;              /* the column's */
    int32_t partition;
    int64_t offset;
};

void sql_warnings_init(struct sql_warnings *warnings);
void sql_warnings_free(struct sql_warnings *warnings);

/* Counts a record. There is one warning for each topic, column and oddity. The names are copied. */
void sql_warnings_count(struct sql_warnings *warnings, const struct sql_odd_record *odd);
/* Adds a warning about the statement, unless one with the same message is waiting. */
void sql_warnings_add(struct sql_warnings *warnings, const struct sql_error *report);
/* Removes the warning with the same message, if there is one. */
void sql_warnings_withdraw(struct sql_warnings *warnings, const struct sql_error *report);

/* Removes the oldest warning. false: there is none. */
bool sql_warnings_take(struct sql_warnings *warnings, struct sql_warning *out);
/* For a statement that has failed, or that starts again. */
void sql_warnings_clear(struct sql_warnings *warnings);

#endif
