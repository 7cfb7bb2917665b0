/* Tags mark the records and fields of a schema, so that rules can select them: "PII". They stand in its text,
 * as the attribute "confluent:tags" or in Protobuf's options of confluent/meta.proto. Pure.
 *
 *              a record                    a field
 *   Avro       com.acme.Order, or Order    com.acme.Order.card
 *   Protobuf   Order.Item                  Order.Item.card, or Order.Item.oneof.card
 *   JSON       object.items.array.object   object.card, object.definitions.Item.object.card,
 *                                          oneof.1.object.card (see json/tags.c) */
#ifndef OTTLA_DATA_FORMATS_TAGS_H
#define OTTLA_DATA_FORMATS_TAGS_H

#include "base/arena.h"
#include "data/formats/schema.h"

struct schema_tag {
    struct schema_tag *next;
    const char *name;
};

/* Those of one record or field. */
struct schema_tags {
    struct schema_tags *next;
    const char *path;
    bool is_field;
    bool removes; /* for schema_retag; a removal wins over an addition */
    struct schema_tag *first;
};

/* All that has tags, in the arena. resolved: also Avro's records that lie in references. OE_LIMIT, OE_NOMEM,
 * OE_MALFORMED. */
int schema_find_tags(const struct schema *s, bool resolved, struct arena *memory, struct schema_tags **found,
                     struct schema_problem *why);
/* Appends the schema's text with the changes. OE_MALFORMED if a path names nothing; OE_LIMIT, OE_NOMEM. */
int schema_retag(const struct schema *s, const struct schema_tags *changes, struct strbuf *out,
                 struct schema_problem *why);

#endif
