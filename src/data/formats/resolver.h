/* Shows data that one version of a schema has written as a reader with another version sees it, at every
 * depth. Avro follows "Schema Resolution" of its specification. Protobuf goes by the numbers of fields and of
 * constants. The reader's fields that the writer lacks have their defaults, and the writer's others are left
 * out.
 *
 * In some cases a format would fail or cut a value, and here it stays as it was written: if the reader's type
 * cannot read the writer's, if an integer's type has become narrower, if a logical type has another unit, and
 * if a Protobuf enum has lost the constant.
 *
 * A resolver remembers how types match, so it belongs to one thread at a time. No I/O. */
#ifndef OTTLA_DATA_FORMATS_RESOLVER_H
#define OTTLA_DATA_FORMATS_RESOLVER_H

#include "base/arena.h"
#include "base/hashmap.h"
#include "base/json/json.h"
#include "data/formats/fields.h"

/* {0} may be freed. */
struct schema_resolver {
    const struct schema *writer, *reader; /* borrowed */
    struct message_indexes written, read; /* which message of each */

    /* private */
    struct hashmap matches;
    struct arena arena;
    bool is_full; /* a match is incomplete, so nothing more is decoded */
};

/* Call it with the public members set. false: the two are not versions of one record or message. */
bool schema_resolver_init(struct schema_resolver *resolver);
void schema_resolver_free(struct schema_resolver *resolver);
/* As schema_decode_fields for the writer. `wanted` has the reader's names. */
int schema_decode_resolved(struct schema_resolver *resolver, const struct schema_data *data,
                           const struct field_set *wanted, struct strbuf *out, struct schema_problem *why);

/* ---- for the formats ---- */

/* Cleared memory that lives with the resolver. NULL: it is full. */
void *resolver_alloc(struct schema_resolver *resolver, size_t size);
/* What is remembered about two types. If *is_new, it has `size` cleared bytes. NULL: the resolver is full. */
void *resolver_match(struct schema_resolver *resolver, const void *writer, const void *reader, size_t size,
                     bool *is_new);
/* Writes bytes that are read as a string. Unless they are UTF-8 without a NUL, that is \x and hex digits. */
void resolver_put_text(struct json *json, const uint8_t *bytes, size_t len);

bool avro_resolves(const struct schema_resolver *resolver);
int avro_decode_resolved(struct schema_resolver *resolver, const struct schema_data *data,
                         const struct field_set *wanted, struct strbuf *out, struct schema_problem *why);
bool pb_resolves(const struct schema_resolver *resolver);
int pb_decode_resolved(struct schema_resolver *resolver, const struct schema_data *data,
                       const struct field_set *wanted, struct strbuf *out, struct schema_problem *why);

#endif
