/* What the bytes of a message mean. Its fields may come in any order and more than once, so this applies the
 * rules of the encoding: the last scalar wins, as do the last member of a oneof and a map's last entry for a
 * key; the parts of a message are merged; unknown fields are dropped. Pure. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_ITEMS_H
#define OTTLA_DATA_FORMATS_PROTOBUF_ITEMS_H

#include "data/formats/protobuf/model.h"
#include "data/formats/protobuf/wire.h"

/* A scalar, an element, a map's entry, or a part of a message. */
struct pb_item {
    const struct pb_field *field;
    struct pb_datum value;
    struct pb_datum key; /* set for a map's entry */
    size_t order;        /* in the bytes */
};

/* Some items that lie together. */
struct pb_items {
    struct pb_item *at;
    size_t count;
};

/* The items of the message whose bytes are the values of `parts`, by field number and a map's by key. They
 * borrow those bytes. The caller frees out->at, also after OE_MALFORMED, OE_LIMIT and OE_NOMEM. */
int pb_gather(const struct pb_file *file, const struct pb_message *m, struct pb_items parts,
              struct pb_items *out);

/* Takes the items of `f` from the front of *rest; there may be none. */
struct pb_items pb_items_take(struct pb_items *rest, const struct pb_field *f);

#endif
