/* Protobuf's encoding, without a schema. A message is a sequence of fields; each is a tag (a varint: the
 * field's number, and three bits of wire type) and a value. Pure. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_WIRE_H
#define OTTLA_DATA_FORMATS_PROTOBUF_WIRE_H

#include "base/bytes.h"
#include "base/strbuf.h"

enum pb_wire { PB_VARINT, PB_I64, PB_LEN, PB_START_GROUP, PB_END_GROUP, PB_I32 };
enum { PB_GROUP_DEPTH_MAX = 100 }; /* the limit of the official libraries */

#define PB_TAG(number, wire) ((uint32_t)(number) << 3 | (wire))

/* One value: a number as the wire has it, or bytes and their length. */
struct pb_datum {
    const uint8_t *bytes;
    uint64_t n;
};

/* Readers return where the next thing begins, or NULL if the bytes are cut short or invalid. */

static inline const uint8_t *pb_read_varint(const uint8_t *at, const uint8_t *end, uint64_t *n) {
    uint64_t x = 0;
    for (int shift = 0; shift < 64 && at < end; shift += 7) {
        x |= (uint64_t)(*at & 0x7f) << shift;
        if (*at++ < 0x80) {
            *n = x;
            return at;
        }
    }
    return NULL;
}

static inline const uint8_t *pb_read_tag(const uint8_t *at, const uint8_t *end, uint32_t *tag) {
    int n = get_uvarint(at, end, tag);
    return n && *tag >= PB_TAG(1, 0) && (*tag & 7) <= PB_I32 ? at + n : NULL;
}

/* Reads a value of any wire type except those of groups. */
static inline const uint8_t *pb_read_plain(const uint8_t *at, const uint8_t *end, enum pb_wire wire,
                                           struct pb_datum *d) {
    *d = (struct pb_datum){0};
    if (wire == PB_VARINT) return pb_read_varint(at, end, &d->n);
    if (wire == PB_LEN) {
        d->bytes = pb_read_varint(at, end, &d->n);
        return d->bytes && d->n <= (size_t)(end - d->bytes) ? d->bytes + d->n : NULL;
    }
    if (wire == PB_I64 && end - at >= 8) {
        d->n = __builtin_bswap64(get_u64(at));
        return at + 8;
    }
    if (wire == PB_I32 && end - at >= 4) {
        d->n = __builtin_bswap32(get_u32(at));
        return at + 4;
    }
    return NULL;
}

/* The value after `tag`. A group's is the bytes between its two tags. */
const uint8_t *pb_read_value(const uint8_t *at, const uint8_t *end, uint32_t tag, struct pb_datum *d);

/* The fields of a message, one by one:  for (struct pb_cursor c = pb_fields_of(d); pb_next(&c);) */
struct pb_cursor {
    struct pb_datum rest;
    bool broken;
    uint32_t tag;
    struct pb_datum value;
};

static inline struct pb_cursor pb_fields_of(struct pb_datum message) { return (struct pb_cursor){message}; }
bool pb_next(struct pb_cursor *c);

/* Writers append; the caller checks strbuf_ok. */

/* A value without its tag, of any wire type but those of groups. */
void pb_write_plain(struct strbuf *out, enum pb_wire wire, struct pb_datum d);
void pb_write(struct strbuf *out, uint32_t tag, struct pb_datum d);
/* What is appended between the two calls becomes the value of `tag`, which is of PB_LEN or PB_START_GROUP. */
size_t pb_open(struct strbuf *out, uint32_t tag);
void pb_close(struct strbuf *out, uint32_t tag, size_t opened);

#endif
