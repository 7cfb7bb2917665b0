/* Keys and values that have a schema, for `ottla consume`, `find` and `produce`. The registry is not asked
 * before a record or an option needs it. One thread. */
#ifndef OTTLA_CLI_RECORDS_RECORD_SCHEMAS_H
#define OTTLA_CLI_RECORDS_RECORD_SCHEMAS_H

#include "cli/manage/registry_api.h"
#include "client/schemas/schema_codec.h"
#include "data/formats/outline.h"

struct record_schemas;

struct decoded_part {
    struct kstr json;      /* JSON_PLAIN, with a NUL after it */
    struct strbuf message; /* Protobuf's; empty otherwise */
    int32_t id;            /* 0: the registry has not reported it */
};

struct record_schemas *record_schemas_create(struct cli *c);
void record_schemas_free(struct record_schemas *s); /* s may be NULL */

/* Valid until the next key, or value. NULL: it has no schema that the registry knows, or does not fit it. The
 * first trouble with the registry, and the first with a value, are reported on stderr. */
const struct decoded_part *record_schemas_decode(struct record_schemas *s, const struct record_part *part);
/* Whether the registry could not be asked. */
bool record_schemas_has_failed(const struct record_schemas *s);

/* Finds the schema that --key-schema, or --value-schema, names. 0, or an exit status after one line. */
int record_schemas_choose(struct record_schemas *s, const char *topic, bool is_key);
/* The schema that the options have chosen, or else the latest of the topic's subject: its id, or 0 if there
 * is none, and its fields, which last as long as `s`. Call it once for each side. 0, or an exit status after
 * one line. */
int record_schemas_outline(struct record_schemas *s, const char *topic, bool is_key, int32_t *id,
                           struct schema_outline *outline);
/* Encodes JSON by the options' schema, else by `id` and `message`, which may be 0 and NULL. Without a schema,
 * *bytes and *len stay; otherwise they hold until the next key, or value. Returns why it cannot, or NULL. */
const char *record_schemas_encode(struct record_schemas *s, const struct record_part *json, int32_t id,
                                  const char *message, const void **bytes, size_t *len);

#endif
