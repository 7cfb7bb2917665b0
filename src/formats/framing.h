/* The prefix by which a key or value names its schema (Confluent's wire format):
 *
 *   0   id (4 bytes, big-endian)   for Protobuf: message indexes   data
 *
 * The indexes are zigzag varints: their count, then each. A count of 0 stands for the first message. Pure. */
#ifndef OTTLA_FORMATS_FRAMING_H
#define OTTLA_FORMATS_FRAMING_H

#include "base/bytes.h"
#include "formats/schema.h"

enum { FRAMING_ID_BYTES = 5 };

/* false: the bytes do not begin with an id. */
static inline bool framing_id(const uint8_t *bytes, size_t len, int32_t *id) {
    if (len < FRAMING_ID_BYTES || bytes[0]) return false;
    *id = get_i32(bytes + 1);
    return true;
}

/* The data of bytes that begin with the id of `s`. It borrows from bytes and *message. OE_MALFORMED. */
int framing_read(const struct schema *s, const uint8_t *bytes, size_t len, struct message_indexes *message,
                 struct schema_data *data, struct schema_problem *why);
/* Appends the prefix. message: NULL for the first. */
void framing_write(const struct schema *s, int32_t id, const struct message_indexes *message,
                   struct strbuf *out);

#endif
