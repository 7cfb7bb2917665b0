/* Consecutive records of one partition, which are uploaded and committed together. A writer (writer.h)
 * divides them into objects, usually just one. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_RANGE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_RANGE_H

#include "base/vec.h"
#include "services/connect/connectors/objects/parquet_columns.h"

struct codec;

/* With so many objects, an intent still fits into the default offset.metadata.max.bytes. */
enum { RANGE_OBJECTS_ENOUGH = 100 };

struct object_layout {
    enum object_type {
        OBJECT_JSONL,
        OBJECT_JSONL_GZIP,
        OBJECT_TEXT,
        OBJECT_TEXT_GZIP,
        OBJECT_PARQUET,
        OBJECT_CONFLUENT, /* S3SinkConnector's settings say the rest */
    } type;
    enum object_period { PERIOD_NONE, PERIOD_DAY, PERIOD_HOUR } period;
};

/* The offset in the name of one object of S3SinkConnector. */
struct object_start {
    uint32_t name_hash; /* hash of the rest of the name */
    int64_t offset;
};

struct range_object {
    char *folder;
    struct strbuf content; /* a line for each record, until it is encoded */
    size_t longest_line;
    struct parquet_shape shape;
    int64_t records, last_offset;

    int64_t period; /* only for ObjectSink: days or hours since 1970 */

    /* Only for S3SinkConnector. */
    int record_part; /* whether it holds values, keys or headers */
    struct object_start start;
};

/* All that a successor needs to write a range's objects again. */
struct range_intent {
    int64_t first, last; /* offsets */
    int64_t records;
    int32_t leader_epoch; /* leader epoch of the last record; -1: not known */
    uint64_t tag;         /* tag of that epoch */
    struct object_layout layout;

    /* Only for OBJECT_CONFLUENT. */
    int64_t time_ms;                 /* by which the first record was placed, since 1970 */
    VEC(struct object_start) starts; /* filled by range_intent_parse */
};

/* Zeroed, it is empty. */
struct range {
    struct range_intent held;
    size_t bytes;
    VEC(struct range_object) objects;
};

/* The result is valid until the next call. */
struct range_object *range_add_object(struct range *range, const char *folder);
/* Appends the line of the record at that offset. false: there is no memory, or the object would be too large
 * for a store. */
bool range_add_line(struct range *range, struct range_object *object, int64_t offset,
                    const struct strbuf *line);
void range_clear(struct range *range);
/* Compresses the content. level: as in kafka/record/compress.h. 0 or OE_AGAIN. */
int range_gzip_object(struct range_object *object, struct codec *codec, int level,
                      struct connect_error *error);

const char *object_type_extension(enum object_type type);

/* As it is committed: {"first":0,"last":9,"records":10,"type":"jsonl.gz","period":"day",
 * "epoch":3,"tag":"HEX"}. OBJECT_CONFLUENT adds "time":MS and "starts":[HASH,OFFSET,…]. The caller frees
 * it. */
char *range_intent_print(const struct range *range);
/* *intent is zeroed at first. false: the text is something else. Free intent->starts in either case. */
bool range_intent_parse(struct kstr text, struct range_intent *intent);

#endif
