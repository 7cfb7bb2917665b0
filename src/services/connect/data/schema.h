/* Kafka Connect's schemas, which describe a record between its connector and its converter. Pure.
 *
 * A task keeps its schemas in a pool. Equal schemas of one pool are one object, which lives as long as the
 * pool. So whatever is derived from a schema can be remembered by its address. One thread for each pool. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_SCHEMA_H
#define OTTLA_SERVICES_CONNECT_DATA_SCHEMA_H

#include "base/kstr.h"

struct connect_schema;
struct connect_value;

enum connect_type {
    CONNECT_NULL, /* only values have this type, schemas never */
    CONNECT_INT8,
    CONNECT_INT16,
    CONNECT_INT32,
    CONNECT_INT64,
    CONNECT_FLOAT32,
    CONNECT_FLOAT64,
    CONNECT_BOOLEAN,
    CONNECT_STRING,
    CONNECT_BYTES,
    CONNECT_ARRAY,
    CONNECT_MAP,
    CONNECT_STRUCT,
    /* Only values without a schema have these, except with keeps_json_exact (interfaces/sink.h). */
    CONNECT_NUMBER, /* JSON's digits, where int64 or float64 would change them */
    CONNECT_JSON,   /* a whole key or value as checked JSON text, if a sink takes it (interfaces/sink.h) */
};

/* Names of logical types. A value has the plain type: a decimal is the bytes of its unscaled number. */
#define CONNECT_DECIMAL "org.apache.kafka.connect.data.Decimal"
#define CONNECT_DATE "org.apache.kafka.connect.data.Date"
#define CONNECT_TIME "org.apache.kafka.connect.data.Time"
#define CONNECT_TIMESTAMP "org.apache.kafka.connect.data.Timestamp"
/* Where Kafka has no name for one of Avro's logical types, Avro's own name follows this prefix. */
#define CONNECT_AVRO "avro."
#define CONNECT_AVRO_UNION "io.confluent.connect.avro.Union"
/* A free field is one that Connect's schemas cannot describe, such as Protobuf's Struct. */
#define CONNECT_FREE "ottla.Free"

/* Parameters that identify a field across the versions of its schema: see connect_field_identity. Converters
 * add them only for a sink with columns. */
#define CONNECT_FIELD_NAME "__ottla.field.name"
#define CONNECT_FIELD_NUMBER "__ottla.field.number" /* Protobuf's, with its message: shop.Order#3 */
#define CONNECT_FIELD_ONEOF "__ottla.field.oneof"   /* the struct's fields belong to the message around it */
#define CONNECT_FIELD_ALIASES "__ottla.field.aliases" /* Avro's, with blanks between them */

/* What a value means, by its schema's name. The first four are Kafka's own. */
enum connect_logical {
    CONNECT_AS_IT_IS,
    CONNECT_AS_DECIMAL,
    CONNECT_AS_DATE,               /* days since 1970 */
    CONNECT_AS_TIME,               /* ms since midnight */
    CONNECT_AS_TIMESTAMP,          /* 10^-scale seconds since 1970 in UTC; Kafka's own counts ms */
    CONNECT_AS_DEBEZIUM_DECIMAL,   /* a struct of the scale and the unscaled bytes */
    CONNECT_AS_DEBEZIUM_DATE,      /* days since 1970 */
    CONNECT_AS_DEBEZIUM_TIME,      /* 10^-scale seconds since midnight */
    CONNECT_AS_DEBEZIUM_TIMESTAMP, /* 10^-scale seconds since 1970, in no time zone */
    CONNECT_AS_AVRO_DECIMAL,       /* bytes that hold the unscaled number and the scale */
    CONNECT_AS_AVRO_UUID,          /* 16 bytes */
    CONNECT_AS_AVRO_DURATION,      /* 12 bytes: months, days and ms */
    CONNECT_AS_JSON,               /* a string with the JSON text of a free field */
};

/* Limits the nesting of schemas and values; a converter refuses what is deeper. */
enum { CONNECT_DEPTH_MAX = 100 };

struct connect_field {
    const char *name;
    const struct connect_schema *schema;
    struct kstr label; /* set by the pool: a comma, the name as a JSON string, and a colon */
};

struct connect_parameter {
    const char *name, *value;
};

struct connect_schema {
    enum connect_type type;
    bool is_optional;
    const char *name, *doc;                     /* or NULL */
    int32_t version;                            /* 0: none */
    const struct connect_value *default_value;  /* or NULL */
    const struct connect_parameter *parameters; /* in their order */
    int parameters_n;

    const struct connect_field *fields; /* a struct's fields */
    int fields_n;
    const struct connect_schema *keys;  /* the schema of a map's keys */
    const struct connect_schema *items; /* the schema of an array's items, or of a map's values */

    /* Set by the pool, which ignores them in a draft. */
    enum connect_logical logical;
    int32_t scale;                     /* digits after the point, of a decimal or of a time's seconds */
    bool has_times;                    /* it is a time or a timestamp, or has one at any depth */
    const struct connect_schema *self; /* distinguishes it from a copy */
};

struct connect_schemas;

struct connect_schemas *connect_schemas_create(void);
void connect_schemas_destroy(struct connect_schemas *pool);
/* Has it grown so much that its task should start again, with an empty one? */
bool connect_schemas_is_crowded(const struct connect_schemas *pool);

/* The pool's schema that equals the draft. The draft and what it points to may be temporary, or from the
 * pool. NULL: the pool is full, or the schema is too deep or too large. */
const struct connect_schema *connect_schema_keep(struct connect_schemas *pool,
                                                 const struct connect_schema *draft);
/* One without a name, for a type from int8 to bytes. It belongs to every pool. */
const struct connect_schema *connect_schema_plain(enum connect_type type, bool is_optional);

/* These take NULL for the schema. */
bool connect_schema_is(const struct connect_schema *schema, const char *name);
const char *connect_schema_parameter(const struct connect_schema *schema, const char *name); /* or NULL */
int connect_schema_find_field(const struct connect_schema *schema, struct kstr name);        /* or -1 */
/* Avro's name for its logical type, if that is one with the prefix CONNECT_AVRO; or NULL. */
const char *connect_schema_avro_type(const struct connect_schema *schema);

/* A parameter CONNECT_FIELD_*. "": the field lacks it, or a transformation has renamed the field. */
const char *connect_field_identity(const char *name, const struct connect_schema *schema,
                                   const char *parameter);

/* As in Java's messages: "INT32". */
const char *connect_type_name(enum connect_type type);

static inline bool connect_type_is_integer(enum connect_type type) {
    return type >= CONNECT_INT8 && type <= CONNECT_INT64;
}
static inline bool connect_type_is_real(enum connect_type type) {
    return type == CONNECT_FLOAT32 || type == CONNECT_FLOAT64;
}
static inline bool connect_type_has_items(enum connect_type type) {
    return type == CONNECT_ARRAY || type == CONNECT_MAP || type == CONNECT_STRUCT;
}

#endif
