/* Avro's binary encoding as a tree of values, for schema_read_fields. A broker does this for each record that
 * has rules, so no JSON is written: strings stay in the data, and names in the schema. Only the values whose
 * plain form takes some rules, such as dates and decimals, go through decode.c. check.c has seen the bytes
 * first, so nothing here tests them again. */
#include <math.h>

#include "base/bytes.h"
#include "base/err.h"
#include "data/formats/avro/types.h"

struct tree_reader {
    const uint8_t *at, *end;
    struct arena *arena;
};

/* Functions that return false have run out of memory. */
static inline bool read_value(struct tree_reader *r, const struct avro_type *t, struct jvalue *out);

static inline int64_t take_long(struct tree_reader *r) {
    int64_t value = *r->at;
    if (value < 0x80) { /* as most lengths, counts and indexes are */
        r->at++;
        return value >> 1 ^ -(value & 1);
    }
    r->at += get_varlong(r->at, r->end, &value);
    return value;
}

static struct jvalue name_of(const struct avro_member *m) {
    return (struct jvalue){J_STRING, m->name_len, .text = m->name};
}

static inline struct jvalue take_string(struct tree_reader *r) {
    uint32_t len = (uint32_t)take_long(r);
    r->at += len;
    return (struct jvalue){J_STRING, len, .text = (const char *)r->at - len};
}

/* ---- single values ---- */

static bool read_through_json(struct tree_reader *r, const struct avro_type *t, struct jvalue *out) {
    struct strbuf json;
    strbuf_init(&json, FIELDS_TEXT_MAX);
    r->at = avro_decode_plain(t, r->at, r->end, false, &json);

    const char *text = strbuf_ok(&json) ? arena_memdup(r->arena, json.s, json.len) : NULL;
    bool ok = text && !jvalue_parse(text, json.len, r->arena, out, NULL);
    strbuf_free(&json);
    return ok;
}

static bool read_integer(struct tree_reader *r, struct jvalue *out) {
    char *room = arena_alloc(r->arena, INT64_TEXT);
    if (!room) return false;

    const char *digits = print_int_before(room + INT64_TEXT, take_long(r));
    *out = (struct jvalue){J_NUMBER, (uint32_t)(room + INT64_TEXT - digits), .text = digits};
    return true;
}

static bool read_double(struct tree_reader *r, const struct avro_type *t, struct jvalue *out) {
    double value;
    memcpy(&value, r->at, sizeof value);
    if (!isfinite(value)) return read_through_json(r, t, out);

    *out = field_of_double(r->at);
    r->at += sizeof value;
    return true;
}

/* ---- arrays and maps ---- */

/* The items of the next block; 0 after the last. */
static size_t take_block_count(struct tree_reader *r) {
    int64_t count = take_long(r);
    if (count < 0) take_long(r); /* the block's size */
    return (size_t)(count < 0 ? -count : count);
}

/* Items in the arena. Most writers make one block, so the first size is usually the last. */
struct items {
    void *at;
    size_t n, cap;
};

static bool reserve_items(struct tree_reader *r, struct items *items, size_t more, size_t size) {
    if (items->n + more <= items->cap) return true;

    items->cap = 2 * items->n + more;
    void *larger = arena_alloc(r->arena, items->cap * size);
    if (larger && items->n) memcpy(larger, items->at, items->n * size);
    items->at = larger;
    return larger;
}

static bool read_array(struct tree_reader *r, const struct avro_type *item, struct jvalue *out) {
    struct items items = {0};
    for (size_t count; (count = take_block_count(r));) {
        if (!reserve_items(r, &items, count, sizeof(struct jvalue))) return false;
        for (struct jvalue *values = items.at; count; count--)
            if (!read_value(r, item, &values[items.n++])) return false;
    }
    *out = (struct jvalue){J_ARRAY, (uint32_t)items.n, .items = items.at};
    return true;
}

static bool read_map(struct tree_reader *r, const struct avro_type *item, struct jvalue *out) {
    struct items items = {0};
    for (size_t count; (count = take_block_count(r));) {
        if (!reserve_items(r, &items, count, sizeof(struct jmember))) return false;
        for (struct jmember *members = items.at; count; count--) {
            struct jmember *m = &members[items.n++];
            *m = (struct jmember){.name = take_string(r)};
            if (!read_value(r, item, &m->value)) return false;
        }
    }

    const struct jvalue empty = {J_OBJECT};
    const struct jvalue *object = items.n ? jvalue_object(items.at, items.n, r->arena) : &empty;
    if (object) *out = *object;
    return object;
}

/* ---- records ---- */

static bool read_record(struct tree_reader *r, const struct avro_type *t, struct jvalue *out) {
    struct jmember *members = arena_alloc(r->arena, t->count * sizeof *members);
    if (!members) return false;

    /* The schema knows the order of the names, so nothing is sorted here. */
    for (uint32_t i = 0; i < t->count; i++) members[t->members[i].sorted].written = i;

    for (uint32_t i = 0; i < t->count; i++) {
        struct jmember *m = &members[members[i].written];
        m->name = name_of(&t->members[i]);
        m->offset = 0;
        if (!read_value(r, t->members[i].type, &m->value)) return false;
    }
    *out = (struct jvalue){J_OBJECT, t->count, .members = members};
    return true;
}

/* avro_skip checks the value again, so it gets only the less common kinds. */
static void skip_field(struct tree_reader *r, const struct avro_member *m) {
    if (m->kind == AVRO_UNION) m = &m->type->members[take_long(r)];

    if (m->kind == AVRO_STRING || m->kind == AVRO_BYTES) {
        take_string(r);
    } else if (m->kind == AVRO_INT || m->kind == AVRO_LONG || m->kind == AVRO_ENUM) {
        while (*r->at++ & 0x80) continue;
    } else if (m->kind != AVRO_NULL) {
        r->at = avro_skip(m, r->at, r->end);
    }
}

/* It stops after the last one that is wanted. */
static bool read_wanted_fields(struct tree_reader *r, const struct avro_type *t,
                               const struct field_set *wanted, struct jvalue *out) {
    struct jmember *members = arena_alloc(r->arena, (size_t)wanted->n * sizeof *members);
    struct jmember **member_of_field = arena_calloc(r->arena, t->count, sizeof(struct jmember *));
    if (!members || !member_of_field) return false;

    uint32_t n = 0;
    for (int i = 0; i < wanted->n; i++) {
        const struct jvalue *name = &wanted->at[i];
        const struct avro_member *field = avro_find(t, name->text, name->len);
        if (!field) continue;
        members[n] = (struct jmember){.name = name_of(field)};
        member_of_field[field - t->members] = &members[n++];
    }

    for (uint32_t i = 0, read = 0; read < n; i++) {
        struct jmember *m = member_of_field[i];
        if (!m) {
            skip_field(r, &t->members[i]);
            continue;
        }
        members[read++].written = (uint32_t)(m - members);
        if (!read_value(r, t->members[i].type, &m->value)) return false;
    }
    *out = (struct jvalue){J_OBJECT, n, .members = members};
    return true;
}

__attribute__((always_inline)) static inline bool read_value(struct tree_reader *r, const struct avro_type *t,
                                                             struct jvalue *out) {
    if (t->kind == AVRO_UNION) t = t->members[take_long(r)].type;

    switch (t->kind) {
    case AVRO_NULL: *out = (struct jvalue){J_NULL}; return true;
    case AVRO_BOOLEAN: *out = (struct jvalue){*r->at++ ? J_TRUE : J_FALSE}; return true;
    case AVRO_STRING: *out = take_string(r); return true;
    case AVRO_ENUM: *out = name_of(&t->members[take_long(r)]); return true;
    case AVRO_INT:
    case AVRO_LONG: return t->logical ? read_through_json(r, t, out) : read_integer(r, out);
    case AVRO_DOUBLE: return read_double(r, t, out);
    case AVRO_RECORD: return read_record(r, t, out);
    case AVRO_ARRAY: return read_array(r, t->members->type, out);
    case AVRO_MAP: return read_map(r, t->members->type, out);
    default: return read_through_json(r, t, out); /* a float, too: it counts as its shortest digits */
    }
}

int avro_read_tree(const struct schema *s, const struct schema_data *data, const struct field_set *wanted,
                   struct arena *arena, struct jvalue *out, struct schema_problem *why) {
    int err = avro_check(s, data, why);
    if (err) return err;

    const uint8_t *bytes = data->len ? data->bytes : (const uint8_t *)"";
    struct tree_reader r = {bytes, bytes + data->len, arena};
    const struct avro_type *root = avro_of(s)->root.type;
    bool only_some = root->kind == AVRO_RECORD && !wanted->all;

    bool ok = only_some ? read_wanted_fields(&r, root, wanted, out) : read_value(&r, root, out);
    return ok ? 0 : schema_refuse(why, OE_LIMIT, "it takes too much memory");
}
