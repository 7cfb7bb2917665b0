/* Checks a record in one pass, without allocating. It accepts what the official parsers accept, unknown
 * fields included, with two exceptions that no serializer writes: a known field with the wrong wire type
 * (they take it for an unknown one), and a message whose required fields are spread over several
 * occurrences. */
#include "base/charset.h"
#include "base/err.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"

/* Whoever skips a group reads all of it, and so reads the innermost once for each level. */
enum { GROUP_LEVELS = DATA_DEPTH_MAX / PB_GROUP_DEPTH_MAX };

struct checker {
    const struct pb_file *file;
    const uint8_t *begin;
    struct schema_problem *why;
    int err;
};

/* f: NULL if the fault is in no known field. Returns NULL. */
static const uint8_t *__attribute__((cold))
refuse(struct checker *c, const struct pb_message *m, const struct pb_field *f, const uint8_t *at,
       const char *fault) {
    if (f)
        c->err = schema_refuse(c->why, OE_MALFORMED, "the field '%.100s' of %.150s %s (at byte %td)", f->name,
                               m->full_name, fault, at - c->begin);
    else
        c->err = schema_refuse(c->why, OE_MALFORMED, "the data of %.150s %s (at byte %td)", m->full_name,
                               fault, at - c->begin);
    return NULL;
}

static bool is_packed(enum pb_wire wire, struct pb_datum d) {
    if (wire != PB_VARINT) return d.n % (wire == PB_I32 ? 4 : 8) == 0;
    const uint8_t *at = d.bytes, *end = at + d.n;
    while (at && at < end) at = pb_read_varint(at, end, &d.n);
    return at;
}

static inline const struct pb_field *field_of(const struct checker *c, const struct pb_message *m,
                                              uint32_t number) {
    /* Most messages number their fields 1, 2, 3 ... */
    const struct pb_field *f = number <= (uint32_t)m->by_number.count ? m->by_number.at[number - 1] : NULL;
    return f && (uint32_t)f->number == number ? f : pb_find_number(c->file, m, (int32_t)number);
}

static const uint8_t *check_required(struct checker *c, const struct pb_message *m, const uint64_t *seen,
                                     const uint8_t *at) {
    PB_EACH (const struct pb_field, f, m->fields)
        if (f->is_required && !(seen[f->required_index / 64] >> f->required_index % 64 & 1))
            return refuse(c, m, f, at, "is required, but missing");
    return at;
}

/* closing: the tag that ends the group, or 0. Returns what follows the message, or NULL. */
static const uint8_t *check_message(struct checker *c, const struct pb_message *m, const uint8_t *at,
                                    const uint8_t *end, uint32_t closing, int depth) {
    if (depth > DATA_DEPTH_MAX) {
        c->err = schema_refuse(c->why, OE_LIMIT,
                               "the data is nested too deeply: the limit is %d messages or %d groups",
                               DATA_DEPTH_MAX, PB_GROUP_DEPTH_MAX);
        return NULL;
    }
    uint64_t seen[PB_REQUIRED_MAX / 64];
    int32_t missing = m->required_count;
    if (missing) memset(seen, 0, sizeof seen);
    while (at < end || closing) {
        const uint8_t *start = at;
        uint32_t tag;
        struct pb_datum d;
        if (!(at = pb_read_tag(at, end, &tag)))
            return refuse(c, m, NULL, start, "has an invalid tag, or is cut short");
        if (tag == closing) break;
        const struct pb_field *f = field_of(c, m, tag >> 3);
        enum pb_wire wire = tag & 7;
        if (!f) {
            if (!(at = pb_read_value(at, end, tag, &d)))
                return refuse(c, m, NULL, start, "has an unknown field that is invalid or cut short");
            continue;
        }
        if (wire != f->wire && (wire != PB_LEN || !pb_may_be_packed(f)))
            return refuse(c, m, f, start, "is encoded as another type than the schema's");
        if (wire == PB_START_GROUP) {
            if (!(at = check_message(c, f->message, at, end, tag + 1, depth + GROUP_LEVELS))) return NULL;
        } else if (!(at = pb_read_plain(at, end, wire, &d)) || (wire != f->wire && !is_packed(f->wire, d))) {
            return refuse(c, m, f, start, "is invalid or cut short");
        } else if (f->message) {
            if (!check_message(c, f->message, d.bytes, at, 0, depth + 1)) return NULL;
        } else if (f->checks_utf8 && !charset_is_utf8(d.bytes, (size_t)(at - d.bytes))) {
            return refuse(c, m, f, start, "is not valid UTF-8");
        } else if (f->is_required && pb_is_unknown_constant(f, d.n)) {
            continue;
        }
        if (missing && f->is_required) {
            uint64_t *word = &seen[f->required_index / 64], bit = (uint64_t)1 << f->required_index % 64;
            missing -= !(*word & bit);
            *word |= bit;
        }
    }
    return missing ? check_required(c, m, seen, at) : at;
}

int pb_check(const struct pb_file *file, const struct pb_message *m, struct pb_datum data,
             struct schema_problem *why) {
    struct checker c = {file, data.n ? data.bytes : (const uint8_t *)"", why, 0};
    check_message(&c, m, c.begin, c.begin + data.n, 0, 1);
    return c.err;
}
