/* Keys and values that have a schema, between their bytes and JSON. One names its schema by an id in front of
 * it (data/formats/framing.h), or by an id or guid in a header, as newer clients can.
 *
 * The owner says how the registry is asked, and so with whose rights. The codec remembers each answer, also
 * that there is no such schema, because a schema is registered before its first record is written. It keeps
 * topics apart, and keys from values, because their subjects may be in contexts with ids of their own.
 *
 * One thread at a time. A call blocks if `look_up` does. */
#ifndef OTTLA_CLIENT_SCHEMAS_SCHEMA_CODEC_H
#define OTTLA_CLIENT_SCHEMAS_SCHEMA_CODEC_H

#include "base/hashmap.h"
#include "base/kstr.h"
#include "data/formats/schema.h"
#include "kafka/record/record.h"

/* The key or the value of a record. */
struct record_part {
    const char *topic;
    bool is_key;
    const void *bytes; /* NULL: null */
    size_t len;
    const struct record_header *headers; /* one of them may name the schema, instead of a prefix */
    size_t headers_n;
};

struct schema_query {
    const char *subject; /* where it is expected: TOPIC-key or TOPIC-value */
    bool is_key;
    int32_t id;
    const uint8_t *guid; /* instead of the id, or NULL */
};

/* The registry's answer. The codec owns what it points to. */
struct known_schema {
    struct schema *parsed; /* NULL: there is none, or it cannot be used */
    char *subject;         /* or NULL */
    int32_t id, version;   /* 0: the registry has not reported it */
    int refusal;           /* why there is none: an enum registry_code, or 0 */
};

struct schema_codec {
    /* Set by the owner before schema_codec_init. look_up fills *out, which is zeroed, and may say in *why why
     * there is no schema. false: it has no answer now, and is asked again for the next record. */
    bool (*look_up)(struct schema_codec *codec, const struct schema_query *query, struct known_schema *out,
                    struct schema_problem *why);
    enum json_style style;
    size_t json_max;  /* bytes for one key or value */
    size_t known_max; /* answers; then all are forgotten */

    struct hashmap known;
    struct strbuf key;     /* into `known` */
    struct strbuf json[2]; /* by is_key */
};

/* Valid until the next call. */
struct decoded {
    struct kstr
        json; /* with a NUL after it; null: not decoded. Valid until the next call for the same part */
    struct known_schema schema;     /* zeroed if it names none */
    struct message_indexes message; /* with the JSON */
    struct schema_problem why;      /* "" if it was decoded, or names no schema */
};

void schema_codec_init(struct schema_codec *codec);
void schema_codec_free(struct schema_codec *codec); /* also one that is zeroed */

void schema_codec_decode(struct schema_codec *codec, const struct record_part *part, struct decoded *out);
/* The same for a record as it is in a batch. Here a header counts only if it has a guid. */
void schema_codec_decode_record(struct schema_codec *codec, struct kstr topic, const struct record *r,
                                bool is_key, struct decoded *out);

/* The schema that this id stands for in the part's topic, until the next call. NULL: none can be had. */
const struct schema *schema_codec_find(struct schema_codec *codec, const struct record_part *part,
                                       int32_t id);
/* Appends the prefix and the encoded JSON. Errors: those of schema_encode. */
int schema_codec_encode(const struct schema *schema, int32_t id, const struct schema_data *json,
                        struct strbuf *out, struct schema_problem *why);

#endif
