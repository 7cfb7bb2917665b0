/* The parts of wire.h that are not worth inlining. */
#include "data/formats/protobuf/wire.h"

/* Does not recurse: only the numbers of the open groups are kept. */
static const uint8_t *read_group(const uint8_t *at, const uint8_t *end, uint32_t tag, struct pb_datum *d) {
    uint32_t open[PB_GROUP_DEPTH_MAX] = {tag >> 3};
    *d = (struct pb_datum){at, 0};
    for (int depth = 1; at && depth;) {
        d->n = (uint64_t)(at - d->bytes);
        if (!(at = pb_read_tag(at, end, &tag))) return NULL;
        if ((tag & 7) == PB_END_GROUP) {
            if (open[--depth] != tag >> 3) return NULL;
        } else if ((tag & 7) == PB_START_GROUP) {
            if (depth == PB_GROUP_DEPTH_MAX) return NULL;
            open[depth++] = tag >> 3;
        } else {
            at = pb_read_plain(at, end, tag & 7, &(struct pb_datum){0});
        }
    }
    return at;
}

const uint8_t *pb_read_value(const uint8_t *at, const uint8_t *end, uint32_t tag, struct pb_datum *d) {
    return (tag & 7) == PB_START_GROUP ? read_group(at, end, tag, d) : pb_read_plain(at, end, tag & 7, d);
}

bool pb_next(struct pb_cursor *c) {
    if (!c->rest.n) return false;
    const uint8_t *end = c->rest.bytes + c->rest.n, *at = pb_read_tag(c->rest.bytes, end, &c->tag);
    if (at) at = pb_read_value(at, end, c->tag, &c->value);
    c->broken = !at;
    c->rest = (struct pb_datum){at, at ? (uint64_t)(end - at) : 0};
    return at;
}

static void write_varint(struct strbuf *out, uint64_t n) {
    uint8_t bytes[VARLONG_MAX];
    strbuf_add(out, bytes, (size_t)put_uvarlong(bytes, n));
}

void pb_write_plain(struct strbuf *out, enum pb_wire wire, struct pb_datum d) {
    if (wire == PB_I32 || wire == PB_I64) {
        uint8_t bytes[8];
        put_u64(bytes, __builtin_bswap64(d.n));
        strbuf_add(out, bytes, wire == PB_I32 ? 4 : 8);
        return;
    }
    write_varint(out, d.n);
    if (wire == PB_LEN && d.n) strbuf_add(out, d.bytes, d.n);
}

void pb_write(struct strbuf *out, uint32_t tag, struct pb_datum d) {
    write_varint(out, tag);
    pb_write_plain(out, tag & 7, d);
}

/* One byte is left for the length, which is enough for most. */
size_t pb_open(struct strbuf *out, uint32_t tag) {
    write_varint(out, tag);
    if ((tag & 7) == PB_LEN) write_varint(out, 0);
    return out->len;
}

void pb_close(struct strbuf *out, uint32_t tag, size_t opened) {
    if ((tag & 7) == PB_START_GROUP) {
        write_varint(out, PB_TAG(tag >> 3, PB_END_GROUP));
        return;
    }
    static const uint8_t room[VARLONG_MAX];
    size_t len = out->len - opened, more = (size_t)uvarlong_size(len) - 1;
    strbuf_add(out, room, more);
    if (!strbuf_ok(out)) return;
    if (more) memmove(out->s + opened + more, out->s + opened, len);
    put_uvarlong((uint8_t *)out->s + opened - 1, len);
}
