/* Converters and transformations without a connector, for driver.c and the fuzz target. A pipeline is JSON:
 *
 *   {"read": P, "transforms": [P, …], "predicate": P, "write": P, "read_headers": P, "write_headers": P}
 *
 * Each P is a plug-in's configuration with its "class". The predicate may be missing, and is for all
 * transformations. Keys have the converters of values. */
#ifndef OTTLA_TESTS_CONNECT_CONVERSIONS_PIPELINE_H
#define OTTLA_TESTS_CONNECT_CONVERSIONS_PIPELINE_H

#include "base/json/value.h"
#include "services/connect/interfaces/task.h"

enum { PIPELINE_HEADERS_MAX = 64 };

/* A record as a topic has it. */
struct raw_record {
    const char *topic; /* NULL: it is dropped */
    int32_t partition;
    int64_t offset, timestamp;
    struct kbytes key, value;
    struct raw_header {
        struct kstr name;
        struct kbytes value;
    } headers[PIPELINE_HEADERS_MAX];
    int headers_n;
};

struct pipeline;

/* The JSON has c_strings, and outlives the pipeline. registry may be NULL. NULL: a configuration is
 * refused. */
struct pipeline *pipeline_open(const struct jvalue *json, struct schema_store *registry,
                               struct connect_error *error);
void pipeline_close(struct pipeline *pipeline);
/* Replaces the record by the result, which is in the arena. Errors: those of the plug-ins. */
int pipeline_run(struct pipeline *pipeline, struct raw_record *raw, struct arena *arena,
                 struct connect_error *error);

#endif
