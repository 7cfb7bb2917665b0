/* The fields of a topic of plain JSON, learnt from the first and the last records of each partition, and
 * then from those that are added. What it had to pass over is searched when a statement names a column that
 * is not known. What a session has learnt only grows: a new field comes last, and a type only moves to the
 * right.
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
#include "kafka/record/record.h"
#include "services/sql/tables/cluster.h"
#include "services/sql/tables/members.h"
#include "services/sql/tables/ranges.h"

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
/* The same from a type that another process has found. */
void sql_fields_assume(struct sql_fields *fields, struct kstr name, uint32_t type);
void sql_fields_merge(struct sql_fields *fields, const struct sql_fields *other);
void sql_fields_clear(struct sql_fields *fields);

struct sql_sampled_partition {
    int64_t to;               /* the offset where sampling goes on; -1: it has not begun */
    struct sql_ranges unread; /* below that */
};

enum { SQL_SAMPLED_KEY_IDS = 8 };

/* What a session knows of a topic's records. */
struct sql_sample {
    struct uuid topic_id;
    struct sql_fields fields;
    struct sql_fields uncommitted; /* of the rows in the session's transaction */
    /* How the first value that has a schema's id begins; framed_len 0: none has been seen. */
    uint8_t framed[64];
    size_t framed_len;
    bool has_value, has_schema_header;    /* has a record had one? */
    int32_t key_ids[SQL_SAMPLED_KEY_IDS]; /* the first different ones that keys have begun with */
    int key_ids_n;
    bool has_schema, has_value_schema; /* when its columns were last made */

    VEC(struct sql_sampled_partition) partitions;
    int64_t offsets_read, bytes_read; /* so far */
    int64_t sampled_ms;               /* monotonic; 0: it is due */
    char topic[];
};

struct sql_sample *sql_sample_create(const char *topic);
void sql_sample_destroy(struct sql_sample *sample);
/* Is it time to look again? Of a small topic it always is. */
bool sql_sample_is_due(const struct sql_sample *sample, const struct sql_topic *topic);
/* Looks at what has been written since the last time, or at the newest of it if that is much. is_brief: at
 * much less. Blocks. */
int sql_sample_update(struct sql_sample *sample, struct sql_cluster *cluster, const struct sql_topic *topic,
                      bool is_brief, struct sql_error *error);
/* The same, and at a bounded share of what has been passed over, the newest first. */
int sql_sample_search(struct sql_sample *sample, struct sql_cluster *cluster, const struct sql_topic *topic,
                      struct sql_error *error);
/* Has a value named a schema, by an id or in a header? */
static inline bool sql_sample_names_schema(const struct sql_sample *sample) {
    return sample->framed_len || sample->has_schema_header;
}

/* Does one of the record's headers name the schema of its value? */
bool sql_has_schema_header(const struct record *record);

#endif
