/* Keys and values between the JSON of REST and the bytes of a record, with Confluent's formats and codes. On
 * the request's worker; may block. */
#ifndef OTTLA_SERVICES_REST_SERDE_H
#define OTTLA_SERVICES_REST_SERDE_H

#include "services/rest/decoding.h"

enum { WEB_DATA_MAX = 64 << 20 }; /* the most bytes of a key or value, as bytes and as JSON */

/* Those with a schema come first, in the order of enum schema_type. */
enum web_format {
    FORMAT_AVRO,
    FORMAT_JSONSCHEMA,
    FORMAT_PROTOBUF,
    FORMAT_BINARY,
    FORMAT_JSON,
    FORMAT_STRING
};
enum { FORMAT_NONE = -1 };

/* The first three digits are the HTTP status. */
enum serde_code {
    SERDE_BAD_REQUEST = 400,
    SERDE_DENIED = 40301,
    SERDE_BAD_DATA = 42203,
    SERDE_BAD_SCHEMA = 42205,
    SERDE_NOT_REGISTERED = 42207,
    SERDE_UNAVAILABLE = 50302,
};

/* "AVRO"; the reverse ignores case, and gives FORMAT_NONE for any other name. */
const char *web_format_name(enum web_format f);
int web_format_parse(struct kstr name);
static inline bool web_format_has_schema(int f) { return f >= 0 && f < FORMAT_BINARY; }

enum subject_strategy { BY_TOPIC, BY_RECORD, BY_TOPIC_AND_RECORD };

/* How a request names a schema: by at most one of text, id and version; by none, it is the latest one. */
struct schema_selector {
    int format;          /* FORMAT_NONE: whichever the schema has */
    const char *subject; /* NULL: by the strategy */
    enum subject_strategy strategy;
    struct kstr text;    /* null: none. It is registered if it is new */
    int32_t id, version; /* 0: none */
    bool is_optional;    /* when the latest is selected: it is no error if the registry has none to give */
    const char *message; /* the full name of one in a Protobuf file; NULL: the first */
};

/* The caller releases the schema. */
struct web_choice {
    struct web_schema schema;
    struct message_indexes message;
};

/* The schema for the keys or values of a topic, as a version of its subject. 0 or an enum serde_code. */
int web_schema_for(struct web_request *q, struct kstr topic, bool is_key,
                   const struct schema_selector *selector, struct web_choice *choice,
                   struct schema_problem *why);

/* A key or value in a request: a member of an object. */
struct web_data {
    struct kstr source; /* the text that was parsed */
    const struct jvalue *object;
    const char *name;
};

/* choice: for a format with a schema. *out is in the request's arena, or null if the data is null or absent.
 * 0 or SERDE_BAD_REQUEST. */
int web_encode(struct web_request *q, enum web_format f, const struct web_choice *choice,
               const struct web_data *data, struct kbytes *out, struct schema_problem *why);

/* Appends the record's key or value, which is not null, as JSON. 0; SERDE_BAD_DATA: it will never decode;
 * SERDE_DENIED or SERDE_UNAVAILABLE: it cannot be done now. After an error nothing is appended. */
int web_decode(struct decoding *d, enum web_format f, struct kstr topic, const struct record *r, bool is_key,
               struct strbuf *out, struct schema_problem *why);

#endif
