/* Guesses the fields of plain JSON, and their types. A new field comes last.
 *
 * A field has the JSON type that most of its values have, so that one odd record does not change how the
 * others are read. Strings are text, booleans bool, and objects and arrays jsonb. Numbers get the first of
 * int8, float8 and numeric that holds them all. A field that has only been null has no type.
 *
 * Pure; one thread at a time. */
#ifndef OTTLA_SERVICES_SQL_TABLES_FIELDS_H
#define OTTLA_SERVICES_SQL_TABLES_FIELDS_H

#include "base/hashmap.h"
#include "base/vec.h"
#include "services/sql/tables/members.h"

enum { SQL_FIELDS_MAX = 1000 }; /* the most fields of a table; later ones do not become columns */

/* JSON's types. In a tie the earlier one wins, except that numbers and booleans together are text. */
enum sql_field_kind {
    SQL_KIND_NONE,
    SQL_KIND_NESTED,
    SQL_KIND_NUMBER,
    SQL_KIND_STRING,
    SQL_KIND_BOOL,
    SQL_KINDS
};

struct sql_field {
    uint32_t type;             /* follows from the rest; 0: it has none */
    int64_t counts[SQL_KINDS]; /* how many of its values are of each kind */
    enum sql_field_kind fixed; /* overrules the counts */

    /* These include numbers in quotes. */
    bool has_fraction;
    bool has_wide_integer; /* one that float8 would round */
    bool needs_numeric;

    bool holds_times; /* a string has looked like an ISO time */
    char name[];
};

/* {0} has none. */
struct sql_fields {
    VEC_OF(struct sql_field *);
    struct hashmap by_name;
    bool has_envelopes, has_bare_objects; /* values with Connect's envelope, and without */
};

/* NULL: there is no such field. */
struct sql_field *sql_fields_find(const struct sql_fields *fields, struct kstr name);
/* Learns from a padded text, if it is a JSON object or plain_json.h makes it one. */
void sql_fields_learn(struct sql_fields *fields, const char *text, size_t len);
/* Learns from one value. Returns the field's type afterwards; 0: it has none. */
uint32_t sql_fields_widen(struct sql_fields *fields, struct kstr name, const struct sql_token *value);
/* Adds a field, and fixes its JSON type unless `type` is 0. Numbers may still widen. */
void sql_fields_assume(struct sql_fields *fields, struct kstr name, uint32_t type);
void sql_fields_merge(struct sql_fields *fields, const struct sql_fields *other);
void sql_fields_clear(struct sql_fields *fields);

/* Would a column of this guessed type, which may be 0, have to change its type for the value? */
bool sql_guess_is_too_narrow(uint32_t type, const struct sql_token *value);

#endif
