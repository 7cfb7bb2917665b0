/* What differs between the sinks for objects: which object a record belongs in, what that is called, and what
 * it holds. The same records and the same intent must give the same names, wherever and whenever they are
 * read. A writer belongs to its task's thread. Errors are those of data/error.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_WRITER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_WRITER_H

#include "services/connect/connectors/objects/settings.h"
#include "services/connect/interfaces/sink.h"

/* A record on its way into a range. */
struct staged_record {
    const struct connect_record *record;
    struct range *range;
    const struct range_intent *intent; /* a predecessor's, or NULL */

    /* Set by `stage`. */
    size_t bytes;
    bool ends_range;       /* the record should begin a new range */
    bool has_other_schema; /* it cannot join its object in this range */
    bool has_other_name;   /* the predecessor named its object differently */
};

/* An object as it is stored. The caller of `describe` frees the name and the tags. */
struct object_description {
    char *name; /* beneath topics.dir */
    const char *content_type;
    char *tags; /* or NULL */
};

struct object_writer {
    /* Formats the record, and keeps the result. It leaves the range as it is. 0 or OE_MALFORMED. */
    int (*stage)(struct object_writer *writer, struct staged_record *staged, struct connect_error *error);
    /* Adds that result to the range, which may have been emptied since. false: there is no memory. */
    bool (*append)(struct object_writer *writer, const struct staged_record *staged);
    /* How long a range that begins now may stay open. */
    int64_t (*lifetime_ms)(struct object_writer *writer);
    /* Replaces the object's lines with the bytes to store. */
    int (*encode)(struct object_writer *writer, const struct range *range, struct range_object *object,
                  struct connect_error *error);
    /* topic, partition: where the range was read. */
    struct object_description (*describe)(struct object_writer *writer, const struct range *range,
                                          const struct range_object *object, const char *topic,
                                          int32_t partition);
    /* Gives back the memory that a large record has needed. */
    void (*shrink)(struct object_writer *writer);
    void (*destroy)(struct object_writer *writer);
};

enum { OBJECT_LINE_KEPT = 16 << 10 }; /* bytes of a buffer that `shrink` leaves */

/* ---- sink.c: the functions of a struct connect_sink, for any writer ---- */

/* Copies the settings. It takes over the writer, even if it fails. */
int object_sink_start(struct sink_task *task, const struct connect_config *config,
                      const struct object_sink_settings *settings, struct object_writer *writer,
                      void **instance, struct connect_error *error);
int object_sink_assign(void *instance, const struct sink_position *positions, int n,
                       struct connect_error *error);
int object_sink_put(void *instance, const struct connect_record *records, int n, struct connect_error *error);
void object_sink_stop(void *instance);

#endif
