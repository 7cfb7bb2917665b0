/* The prefix by which a key or value names its schema (Confluent's wire format):
 *
 *   0   id (4 bytes, big-endian)   for Protobuf: message indexes   data
 *
 * The indexes are zigzag varints: their count, then each. A count of 0 stands for the first message. Pure. */
#ifndef OTTLA_DATA_FORMATS_FRAMING_H
#define OTTLA_DATA_FORMATS_FRAMING_H

#include "base/bytes.h"
#include "data/formats/schema.h"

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
struct framed {
    const uint8_t *bytes; /* begin with an id */
    size_t len;
    const uint8_t *apart; /* the data, if the prefix is in a header; or NULL */
    size_t apart_len;
};

/* Replaces *out with the data as JSON. Protobuf without message indexes, as the registry client of kafkajs
 * writes it, is read as the first message. Errors: those of framing_read and schema_decode. */
int framing_decode(const struct schema *s, const struct framed *f, enum json_style style,
                   struct message_indexes *message, struct strbuf *out, struct schema_problem *why);

/* Appends the prefix. message: NULL for the first. */
void framing_write(const struct schema *s, int32_t id, const struct message_indexes *message,
                   struct strbuf *out);

#endif
