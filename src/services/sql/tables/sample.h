/* The fields of a topic of plain JSON, learnt from the first and the last records of each partition. Every
 * session reads the same records in the same order, and what a session has learnt only grows: a new field
 * comes last, and a type only moves to the right.
 *
 *   int8 -> float8 -> numeric -> text or jsonb          bool -> text or jsonb
 *
 * Integers and fractions together are float8; numbers that neither int8 nor float8 holds are numeric. Other
 * mixtures are text, or jsonb if the value that breaks the rule is nested. These two hold every value, so
 * they never change. A field that has only been null is text until a value is seen.
 *
 * One thread at a time. */
#ifndef OTTLA_SERVICES_SQL_TABLES_SAMPLE_H
#define OTTLA_SERVICES_SQL_TABLES_SAMPLE_H

#include "base/hashmap.h"
#include "base/vec.h"
#include "services/sql/tables/cluster.h"
#include "services/sql/tables/members.h"

enum { SQL_FIELDS_MAX = 1000 }; /* of a table; later ones are no columns */

struct sql_field {
    uint32_t type;         /* 0: it has only been null */
    bool has_wide_integer; /* one that float8 would round */
    char name[];
};

/* {0} has none. */
struct sql_fields {
    VEC_OF(struct sql_field *);
    struct hashmap by_name;
};

/* Learns from a padded text, if it is a JSON object. */
void sql_fields_learn(struct sql_fields *fields, const char *text, size_t len);
/* Learns from one value. Returns the field's type afterwards; 0: it has none. */
uint32_t sql_fields_widen(struct sql_fields *fields, struct kstr name, const struct sql_token *value);
void sql_fields_merge(struct sql_fields *fields, const struct sql_fields *other);
void sql_fields_clear(struct sql_fields *fields);

/* What a session knows of a topic's records. */
struct sql_sample {
    struct uuid topic_id;
    struct sql_fields fields;
    struct sql_fields uncommitted; /* of the rows in the session's transaction */
    /* How the first value that has a schema's id begins; framed_len 0: none has been seen. */
    uint8_t framed[64];
    size_t framed_len;
    bool has_schema; /* when its columns were last made */

    VEC(int64_t) sampled_to; /* by partition; -1: not yet */
    int64_t sampled_ms;      /* monotonic; 0: it is due */
    char topic[];
};

struct sql_sample *sql_sample_create(const char *topic);
void sql_sample_destroy(struct sql_sample *sample);
/* Is it time to look again? Of a small topic it always is. */
bool sql_sample_is_due(const struct sql_sample *sample, const struct sql_topic *topic);
/* Looks at what has been written since the last time. Blocks. */
int sql_sample_update(struct sql_sample *sample, struct sql_cluster *cluster, const struct sql_topic *topic,
                      struct sql_error *error);

#endif
