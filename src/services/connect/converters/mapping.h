/* Between Connect's data and each of the registry's formats, as Confluent's converters map them. Pure.
 *
 * What is written has no enums or fixed types, and unions only in Avro. A sink may read anything. What
 * Connect's schemas cannot describe, such as a recursive type, is a free field. A sink with columns gets its
 * JSON text; any other gets the whole record as JSON without a schema. */
#ifndef OTTLA_SERVICES_CONNECT_CONVERTERS_MAPPING_H
#define OTTLA_SERVICES_CONNECT_CONVERTERS_MAPPING_H

#include "data/formats/schema.h"
#include "services/connect/data/value.h"
#include "services/connect/interfaces/task.h"

/* Each has its key in registry_converters.c. */
struct mapping_options {
    bool has_metadata, has_full_names, scrubs_names;
    bool marks_optional, wraps_optional, unwraps_whole, has_integer_enums, flattens_unions, numbers_unions;
    bool has_numeric_decimals, allows_additional, validates;
    bool matches_by_number;
    bool gives_loose_json; /* has no key: see keeps_json_exact in interfaces/sink.h */
};

/* While a schema is described. */
struct mapping_walk {
    const void *path[CONNECT_DEPTH_MAX]; /* the types that are open, by their depth */
    int cycle; /* the depth of one that has been met within itself; 0: none, or the outermost */
    int64_t steps;
    bool has_free_field;
};

struct mapping {
    struct mapping_options options;
    struct connect_schemas *pool;
    const struct connect_pipeline *pipeline;

    /* These belong to the current call. */
    struct arena *arena;
    struct connect_error *error;
    struct mapping_walk *walk; /* only in read_schema */
    bool *has_twins;           /* only in read_value: see connect_json_parse */
};

/* Errors are OE_MALFORMED. Who appends leaves strbuf_ok to the caller. */
struct mapping_format {
    enum schema_type type;

    /* Appends the text to be registered. */
    int (*write_schema)(const struct mapping *mapping, const struct connect_schema *schema,
                        struct strbuf *out);
    /* Appends a value that is not null, in the encoding of that schema. */
    int (*write_value)(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out);
    /* One from the pool. NULL: Connect's schemas cannot describe it. */
    const struct connect_schema *(*read_schema)(const struct mapping *mapping, const struct schema *schema,
                                                const struct message_indexes *message);
    /* out->schema is what read_schema has given. OE_UNSUPPORTED: that does not describe this value. */
    int (*read_value)(const struct mapping *mapping, const struct schema *schema,
                      const struct schema_data *data, struct connect_data *out);
};

extern const struct mapping_format avro_mapping, protobuf_mapping, json_schema_mapping;

/* ---- the formats' readers ---- */

const struct connect_schema *mapping_read_avro_schema(const struct mapping *mapping,
                                                      const struct schema *schema,
                                                      const struct message_indexes *message);
int mapping_read_avro(const struct mapping *mapping, const struct schema *schema,
                      const struct schema_data *data, struct connect_data *out);
const struct connect_schema *mapping_read_protobuf_schema(const struct mapping *mapping,
                                                          const struct schema *schema,
                                                          const struct message_indexes *message);
int mapping_read_protobuf(const struct mapping *mapping, const struct schema *schema,
                          const struct schema_data *data, struct connect_data *out);

/* ---- what the formats share ---- */

/* Before a type is described. false: it is recursive or too deep, or the schema takes too much work. */
bool mapping_enter(const struct mapping *mapping, const void *type, int depth);
/* For a part of the type at this depth: `described`, or else the schema of a free field. NULL: the sink has
 * no columns, or the type is itself on the cycle, and so is free as a whole. */
const struct connect_schema *mapping_or_free(const struct mapping *mapping,
                                             const struct connect_schema *described, int depth);
/* Takes over a free field's text, and makes it a value in the arena. */
int mapping_keep_json(const struct mapping *mapping, struct strbuf *json, struct connect_value *out);
/* For a sink with columns, adds one of the parameters CONNECT_FIELD_*. After a failure, or for a NULL value,
 * the field's schema is NULL. */
void mapping_identify(const struct mapping *mapping, struct connect_field *field, const char *parameter,
                      const char *value);

/* Do the bytes fit the schema? */
int mapping_check_data(const struct mapping *mapping, const struct schema *schema,
                       const struct schema_data *data);
/* Prepares a value for writing: checks its type, puts the default in place of a null that is not allowed, and
 * replaces invalid UTF-8 as Java does. */
int mapping_prepare_value(const struct mapping *mapping, struct connect_data *data);
/* With scrub.invalid.names, the name as the format allows it. keeps_dots: it is a full name. NULL: the arena
 * is full. */
const char *mapping_scrub_name(const struct mapping *mapping, const char *name, bool keeps_dots);
/* An enum's symbol as a string. It is copied, since the parsed schema may be released before the record. */
int mapping_copy_symbol(const struct mapping *mapping, const char *symbol, struct connect_value *out);
/* Are they structs with the same fields, or maps with the same keys and values? */
bool mapping_is_same_shape(const struct connect_schema *a, const struct connect_schema *b);

#endif
