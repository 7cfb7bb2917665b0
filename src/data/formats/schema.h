/* A schema in one of the registry's formats: its text, whether it can read what another has written, and the
 * data that it describes. Schemas and data come from strangers, so every function bounds its time, memory and
 * stack. Pure. A parsed schema never changes: any number of threads may use it at once. */
#ifndef OTTLA_DATA_FORMATS_SCHEMA_H
#define OTTLA_DATA_FORMATS_SCHEMA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/strbuf.h"

enum schema_type { SCHEMA_AVRO, SCHEMA_JSON, SCHEMA_PROTOBUF, SCHEMA_TYPES };

enum {
    SCHEMA_TEXT_MAX = 8 << 20, /* bytes */
    SCHEMA_DEPTH_MAX = 200,    /* types within types */
    DATA_DEPTH_MAX = 500,      /* values within values */
    MESSAGE_INDEXES_MAX = 32,
};

/* What each format's own struct begins with. */
struct schema {
    enum schema_type type;
    _Atomic int32_t holders;
};

/* Another schema that this one uses. name: a type's full name, a `$ref`, or an import's path. */
struct schema_reference {
    const char *name;
    struct schema *schema;
};

struct schema_source {
    enum schema_type type;
    const char *text; /* Protobuf: also a FileDescriptorProto in base64 */
    size_t len;
    const struct schema_reference *references; /* the direct ones */
    size_t reference_count;
    bool stored; /* a registry has accepted it: what another may have let pass is tolerated */
};

/* Why something was refused, for its author: one line that names the place. It may quote the input. */
struct schema_problem {
    char text[400];
};

/* "AVRO", "JSON", "PROTOBUF" */
const char *schema_type_name(enum schema_type type);

/* *out is the caller's to release, and holds its references itself. OE_MALFORMED, OE_LIMIT, OE_NOMEM. */
int schema_parse(const struct schema_source *source, struct schema **out, struct schema_problem *why);
struct schema *schema_hold(struct schema *s);
void schema_release(struct schema *s); /* s may be NULL */
/* Roughly the bytes of memory that it takes, without its references. */
size_t schema_size(const struct schema *s);

enum schema_form {
    FORM_CANONICAL,  /* what the registry stores */
    FORM_NORMALIZED, /* the same with normalize=true */
    FORM_RESOLVED,   /* format=resolved: Avro with its references inside; others as FORM_CANONICAL */
    FORM_SERIALIZED, /* format=serialized: Protobuf's descriptor in base64; others as FORM_CANONICAL */
    FORM_MEANING,    /* equal for two schemas that a lookup takes for the same; only for comparing */
};

/* Appends; the caller checks strbuf_ok. */
void schema_print(const struct schema *s, enum schema_form form, struct strbuf *out);

/* One reason why a reader cannot read a writer's data. The texts live until `tell` returns. */
struct schema_conflict {
    const char *rule; /* Confluent's errorType: "READER_FIELD_MISSING_DEFAULT_VALUE" */
    const char *path; /* "/fields/2" */
    const char *text; /* a sentence that names the field */
};

struct schema_conflicts {
    void (*tell)(void *context, const struct schema_conflict *conflict); /* may be NULL */
    void *context;
    bool reader_is_new; /* for the words "new" and "old" in the texts */
    bool lenient;       /* compatibilityPolicy=LENIENT: JSON Schema's properties may come and go */
};

/* Whether `reader` can read all that `writer` can write. What is too complex to decide is a conflict. */
bool schema_reads(const struct schema *reader, const struct schema *writer,
                  const struct schema_conflicts *to);

/* Which message of a Protobuf file: the first top-level one is {1, {0}}. Other formats ignore it. */
struct message_indexes {
    int32_t count, at[MESSAGE_INDEXES_MAX];
};

/* Appends the full name of the record or message (JSON: the title). false: it has none. */
bool schema_name(const struct schema *s, const struct message_indexes *message, struct strbuf *out);
/* The reverse, for Protobuf. name: NULL for the first message, which any format has. false: there is none. */
bool schema_find_message(const struct schema *s, const char *name, struct message_indexes *at);

/* Data is one value in the format's encoding, without the registry's prefix (data/formats/framing.h). All
 * three: OE_MALFORMED if it does not fit, OE_LIMIT, OE_NOMEM. */
struct schema_data {
    const struct message_indexes *message; /* NULL: the first */
    const uint8_t *bytes;
    size_t len;
    bool plain;         /* for schema_encode: what can be read in both styles is JSON_PLAIN */
    bool briefly;       /* use a small budget of steps; OE_LIMIT when it runs out */
    bool skips_unknown; /* for schema_encode, as Avro's JsonDecoder: fields that a record lacks are dropped */
};

int schema_check(const struct schema *s, const struct schema_data *data, struct schema_problem *why);

/* A faster check for ordinary data, in linear time. It accepts nothing that schema_check refuses. */
struct schema_shortcut {
    bool (*accepts)(const void *with, const uint8_t *begin, const uint8_t *end); /* NULL: there is none */
    const void *with;                                                            /* lives with the schema */
};

struct schema_shortcut schema_shortcut(const struct schema *s);

enum json_style {
    JSON_STANDARD, /* the format's own mapping, as REST has it: an Avro union is {"string":"a"} */
    JSON_PLAIN,    /* for people and rules: unions are bare, and Protobuf's fields keep their names */
};

/* Appends the data as compact JSON. Numbers keep all their digits. */
int schema_decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                  struct strbuf *out, struct schema_problem *why);
/* The reverse: json->bytes is JSON text, in either style. */
int schema_encode(const struct schema *s, const struct schema_data *json, struct strbuf *out,
                  struct schema_problem *why);

#endif
