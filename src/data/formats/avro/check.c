/* Whether bytes are exactly one value in Avro's binary encoding. A broker asks for each record, so nothing is
 * allocated, and ordinary data is accepted by the schema's program (program.h). The walk over the types below
 * takes the rest: recursive types, blocks with their sizes, and all that is wrong.
 *
 * Time is linear in the bytes. Values that take no bytes would break that (2^60 nulls in an array; a record
 * of two records of two records ... of nothing), so fields and items are counted against a budget. */
#include <inttypes.h>

#include "base/bytes.h"
#include "base/charset.h"
#include "base/err.h"
#include "data/formats/avro/program.h"

enum {
    VALUES_FREE = 8192, /* the budget: so many, and VALUES_PER_BYTE */
    VALUES_PER_BYTE = 32,
    /* the limit for arrays whose items never take a byte; they are skipped at once */
    EMPTY_ITEMS_MAX = 1 << 20,
};

struct checker {
    const uint8_t *end;
    int64_t values, empty_items; /* that may still come */
    int depth;
    struct avro_fault fault;
};

/* All functions return where the next value begins, or NULL with c->fault set. */

__attribute__((cold)) static const uint8_t *wrong(struct checker *c, const char *text) {
    avro_fault_set(&c->fault, OE_MALFORMED, "%s", text);
    return NULL;
}

__attribute__((cold)) static const uint8_t *cut_short(struct checker *c) {
    return wrong(c, "the data ends too early");
}

__attribute__((cold)) static const uint8_t *too_many(struct checker *c) {
    avro_fault_set(&c->fault, OE_LIMIT, "the data has too many values that take no bytes");
    return NULL;
}

/* Numbers stay in their zigzag form, in which the lowest bit is the sign. */
static const uint8_t *read_number(struct checker *c, const uint8_t *at, uint64_t *zigzag) {
    if (at < c->end && *at < 0x80) {
        *zigzag = *at;
        return at + 1;
    }
    *zigzag = 0;
    int n = get_uvarlong(at, c->end, zigzag);
    if (n) return at + n;
    return c->end - at < VARLONG_MAX ? cut_short(c) : wrong(c, "a number has more than 64 bits");
}

static const uint8_t *skip_int(struct checker *c, const uint8_t *at) {
    uint64_t zigzag;
    const uint8_t *next = read_number(c, at, &zigzag);
    if (next && (zigzag > UINT32_MAX || next - at > VARINT_MAX))
        return wrong(c, "an int has more than 32 bits");
    return next;
}

static const uint8_t *skip(struct checker *c, const uint8_t *at, uint64_t n) {
    return n > (size_t)(c->end - at) ? cut_short(c) : at + n;
}

static const uint8_t *skip_bytes(struct checker *c, const uint8_t *at, bool text) {
    uint64_t zigzag;
    if (!(at = read_number(c, at, &zigzag))) return NULL;
    if (zigzag & 1) return wrong(c, "a length is negative");
    const uint8_t *next = skip(c, at, zigzag >> 1);
    if (next && text && !charset_is_utf8(at, (size_t)(next - at))) return wrong(c, "a string is not UTF-8");
    return next;
}

/* Reads the index of a union's branch or of an enum's symbol. */
static const uint8_t *read_index(struct checker *c, const uint8_t *at, const struct avro_type *t,
                                 uint64_t *index) {
    uint64_t zigzag;
    if (!(at = read_number(c, at, &zigzag))) return NULL;
    *index = zigzag >> 1;
    if (!(zigzag & 1) && *index < t->count) return at;
    avro_fault_set(&c->fault, OE_MALFORMED, "the %s has no %s with the index %" PRId64,
                   avro_kind_name(t->kind), t->kind == AVRO_ENUM ? "symbol" : "type",
                   (int64_t)*index ^ -(int64_t)(zigzag & 1));
    return NULL;
}

static const uint8_t *check_nested(struct checker *c, const uint8_t *at, const struct avro_type *t);

static const uint8_t *check_value(struct checker *c, const uint8_t *at, const struct avro_member *m) {
    uint64_t index;
    if (m->kind == AVRO_UNION) {
        if (!(at = read_index(c, at, m->type, &index))) return NULL;
        m = &m->type->members[index];
    }
    switch (m->kind) {
    case AVRO_NULL: return at;
    case AVRO_BOOLEAN:
        return at<c->end && * at> 1 ? wrong(c, "a boolean is neither 0 nor 1") : skip(c, at, 1);
    case AVRO_INT: return skip_int(c, at);
    case AVRO_LONG: return read_number(c, at, &index);
    case AVRO_FLOAT: return skip(c, at, sizeof(float));
    case AVRO_DOUBLE: return skip(c, at, sizeof(double));
    case AVRO_BYTES: return skip_bytes(c, at, false);
    case AVRO_STRING: return skip_bytes(c, at, true);
    case AVRO_ENUM: return read_index(c, at, m->type, &index);
    case AVRO_FIXED: return skip(c, at, m->type->count);
    default: return check_nested(c, at, m->type);
    }
}

static const uint8_t *check_fields(struct checker *c, const uint8_t *at, const struct avro_type *t) {
    if ((c->values -= t->count) < 0) return too_many(c);
    for (const struct avro_member *m = t->members, *last = m + t->count; m < last; m++) {
        if ((at = check_value(c, at, m))) continue;
        avro_fault_within(&c->fault, ".%s", m->name);
        break;
    }
    return at;
}

/* first: the index of the block's first item. */
static const uint8_t *check_items(struct checker *c, const uint8_t *at, const struct avro_type *t,
                                  int64_t first, int64_t count) {
    const struct avro_member *item = t->members;
    bool map = t->kind == AVRO_MAP;
    if (!map && (item->kind == AVRO_NULL ||
                 ((item->kind == AVRO_RECORD || item->kind == AVRO_FIXED) && !item->type->count)))
        return (c->empty_items -= count) < 0 ? too_many(c) : at;
    for (int64_t i = 0; i < count; i++) {
        if (map) at = skip_bytes(c, at, true);
        if (at && (at = check_value(c, at, item))) continue;
        avro_fault_within(&c->fault, "[%" PRId64 "]", first + i);
        break;
    }
    return at;
}

/* Checks the blocks of an array or map. A block with a negative count also has its size in bytes. */
static const uint8_t *check_blocks(struct checker *c, const uint8_t *at, const struct avro_type *t) {
    uint64_t zigzag, size = 0;
    for (int64_t first = 0; (at = read_number(c, at, &zigzag)) && zigzag;) {
        bool sized = zigzag & 1;
        if (zigzag > UINT32_MAX) return wrong(c, "a block has more than 2^31 items");
        if (sized && !(at = read_number(c, at, &size))) return NULL;
        const uint8_t *begin = at;
        int64_t count = (int64_t)(zigzag >> 1) + sized;
        if (!(at = check_items(c, at, t, first, count))) return NULL;
        if (sized && size != (uint64_t)(at - begin) << 1)
            return wrong(c, "a block's size is not that of its items");
        first += count;
    }
    return at;
}

static const uint8_t *check_nested(struct checker *c, const uint8_t *at, const struct avro_type *t) {
    if (c->depth == DATA_DEPTH_MAX) {
        avro_fault_set(&c->fault, OE_LIMIT, "values are nested more than %d deep", DATA_DEPTH_MAX);
        return NULL;
    }
    c->depth++;
    at = t->kind == AVRO_RECORD ? check_fields(c, at, t) : check_blocks(c, at, t);
    c->depth--;
    return at;
}

int avro_check_first(const struct schema *s, const uint8_t *at, size_t *len, struct schema_problem *why) {
    struct checker c; /* clearing the fault would take as long as checking a small record */
    c.end = at + *len;
    c.values = VALUES_FREE + VALUES_PER_BYTE * (int64_t)*len;
    c.empty_items = EMPTY_ITEMS_MAX;
    c.depth = 0;

    const uint8_t *next = check_value(&c, at, &avro_of(s)->root);
    if (!next) return avro_fault_tell(&c.fault, why);
    *len = (size_t)(next - at);
    return 0;
}

const uint8_t *avro_skip(const struct avro_member *m, const uint8_t *at, const uint8_t *end) {
    struct checker c; /* not cleared, as above */
    c.end = end;
    c.values = c.empty_items = INT64_MAX;
    c.depth = 0;
    at = check_value(&c, at, m);
    ASSERT(at);
    return at;
}

int avro_check(const struct schema *s, const struct schema_data *data, struct schema_problem *why) {
    const struct avro_schema *a = avro_of(s);
    const uint8_t *at = data->len ? data->bytes : (const uint8_t *)"";
    if (a->program && program_accepts(a->program, at, at + data->len)) return 0;

    size_t len = data->len;
    int err = avro_check_first(s, at, &len, why);
    if (err || len == data->len) return err;
    return schema_refuse(why, OE_MALFORMED, "the value ends after %zu of the %zu bytes", len, data->len);
}
