/* The fields of a topic of plain JSON, learnt from the first and the last records of each partition, and
 * then from those that are added. What it had to pass over is searched when a statement names a column that
 * is not known. fields.h chooses their types.
 *
 * One thread at a time. */
#ifndef OTTLA_SERVICES_SQL_TABLES_SAMPLE_H
#define OTTLA_SERVICES_SQL_TABLES_SAMPLE_H

#include <stdatomic.h>

#include "base/vec.h"
#include "kafka/record/record.h"
#include "services/sql/tables/cluster.h"
#include "services/sql/tables/fields.h"
#include "services/sql/tables/ranges.h"

struct sql_sampled_partition {
    int64_t to;               /* the offset where sampling continues; -1: it has not begun */
    struct sql_ranges unread; /* below that */
};

enum { SQL_SAMPLED_KEY_IDS = 8 };

/* What a session knows of a topic's records. */
struct sql_sample {
    struct uuid topic_id;
    struct sql_fields fields;
    struct sql_fields uncommitted; /* the fields of the rows in the session's transaction */
    /* How the first value that has a schema's id begins; framed_len 0: none has been seen. */
    uint8_t framed[64];
    size_t framed_len;
    bool has_value, has_schema_header;    /* has a record had one? */
    int32_t key_ids[SQL_SAMPLED_KEY_IDS]; /* the first different ones that keys have begun with */
    int key_ids_n;
    bool has_schema, has_value_schema; /* when its columns were last made */

    VEC(struct sql_sampled_partition) partitions;
    bool lacks_remote;                /* records were passed over because the remote store was down */
    int64_t offsets_read, bytes_read; /* so far */
    int64_t sampled_ms;               /* monotonic; 0: it is due */
    atomic_int holders;               /* the snapshots that have found its topic */
    char topic[];
};

struct sql_sample *sql_sample_create(const char *topic);
void sql_sample_destroy(struct sql_sample *sample);
/* Is it time to look again? Of a small topic it always is. */
bool sql_sample_is_due(const struct sql_sample *sample, const struct sql_topic *topic);
/* How many of the topic's offsets it has not looked at. */
int64_t sql_sample_count_unread(const struct sql_sample *sample, const struct sql_topic *topic);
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
