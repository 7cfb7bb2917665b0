/* Consecutive records of one partition, which are uploaded and committed together. They make one object for
 * each folder that they belong in, and so usually just one:
 *
 *     TOPIC/dt=2026-01-31/TOPIC+PARTITION+FIRST.jsonl.gz
 *
 * FIRST is the range's first offset. The folder has the record's own time, and its topic after the
 * transformations. So the same range always gives the same names, whenever and wherever it is read. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_RANGE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_RANGE_H

#include "base/vec.h"
#include "services/connect/connectors/objects/parquet_columns.h"

enum { RANGE_OBJECTS_ENOUGH = 100, RANGE_INTENT_TEXT = 160 };

struct object_layout {
    enum object_type { OBJECT_JSONL, OBJECT_JSONL_GZIP, OBJECT_TEXT, OBJECT_TEXT_GZIP, OBJECT_PARQUET } type;
    enum object_period { PERIOD_NONE, PERIOD_DAY, PERIOD_HOUR } period;
};

struct range_object {
    char *topic;
    int64_t period;        /* days or hours since 1970 */
    struct strbuf content; /* a line for each record, until it is encoded */
    size_t longest_line;
    struct parquet_shape shape;
};

/* All that a successor needs to write a range's objects again. */
struct range_intent {
    int64_t first, last; /* offsets */
    int64_t records;
    struct object_layout layout;
};

/* Zeroed, it is empty. */
struct range {
    struct range_intent held;
    size_t bytes;
    VEC(struct range_object) objects;
};

/* The object in which the record belongs; NULL if the range does not have it yet. */
struct range_object *range_find_object(struct range *range, const struct connect_record *record);
/* Adds the record's line, and its object if that is new. The caller has set held.first and held.layout. NULL:
 * there is no memory, or the object would be too large for a store. */
struct range_object *range_add(struct range *range, const struct connect_record *record,
                               const struct strbuf *line);
void range_clear(struct range *range);

/* The caller frees it. topic, partition: where the range was read. */
char *range_name_object(const struct range *range, const struct range_object *object, struct kstr prefix,
                        const char *topic, int32_t partition);
const char *object_content_type(enum object_type type);

/* As it is committed: {"first":0,"last":9,"records":10,"type":"jsonl.gz","period":"day"} */
void range_intent_print(const struct range_intent *intent, char text[RANGE_INTENT_TEXT]);
/* false: the text is something else. */
bool range_intent_parse(struct kstr text, struct range_intent *intent);

#endif
