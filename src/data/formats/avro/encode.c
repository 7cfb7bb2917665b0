/* JSON as Avro's binary encoding. It takes the specification's JSON encoding, JSON_PLAIN, and any mixture. A
 * field that is left out gets its default; a field that the record does not have is a mistake, unless the
 * caller says skips_unknown.
 *
 * A bare value in a union is tried on each branch that takes its kind of JSON, the most exact ones first. A
 * failed try is taken back. That can take exponential time, as can defaults within defaults, so all work is
 * counted. A default is JSON of a third kind: unions are bare, and the first branch that fits counts. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/err.h"
#include "data/formats/avro/logical.h"
#include "data/formats/avro/json.h"
#include "data/formats/avro/types.h"

enum { STEPS_FREE = 1 << 20, STEPS_PER_BYTE = 16, BYTES_PER_STEP = 8, STEPS_PER_FAULT = 4, RANKS = 3 };

struct encoder {
    struct strbuf *out;
    bool plain, in_default, skips_unknown;
    bool judging, loosely; /* avro_judge_default */
    int64_t steps;
    int depth, defaults; /* values, and defaults, around the one at hand */
    struct avro_fault fault;
    struct schema_problem unread; /* here, and not on the stack of each default */
};

/* All functions that return a bool set e->fault with false. */
#define WRONG(e, ...) (avro_fault_set(&(e)->fault, OE_MALFORMED, __VA_ARGS__), false)

static bool spend(struct encoder *e, int64_t steps) {
    if ((e->steps -= steps) >= 0) return true;
    avro_fault_set(&e->fault, OE_LIMIT, "the value takes too many tries of unions, or too many defaults");
    return false;
}

static bool mismatch(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    if (json->kind == J_NUMBER) return WRONG(e, "expected %s, not %.40s", t->name, json->text);
    return WRONG(e, "expected %s, not %s", t->name, avro_json_kind(json));
}

static void add_long(struct encoder *e, int64_t value) {
    uint8_t bytes[VARLONG_MAX];
    strbuf_add(e->out, bytes, (size_t)put_varlong(bytes, value));
}

static void add_counted(struct encoder *e, const void *bytes, size_t len) {
    add_long(e, (int64_t)len);
    strbuf_add(e->out, bytes, len);
}

/* ---- values that hold no others ---- */

static bool encode_integer(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    int64_t value = 0;
    if (json->kind == J_STRING && t->logical && !e->in_default) {
        if (!logical_read_time(t, json, &value)) return WRONG(e, "expected %s", logical_example(t));
    } else if (json->kind == J_NUMBER && !jvalue_is_integer(json) && !e->in_default) {
        double real = jvalue_real(json);
        if (!(fabs(real) < 0x1p53) || (double)(value = (int64_t)real) != real) return mismatch(e, t, json);
    } else if (!jvalue_integer(json, INT64_MIN, INT64_MAX, &value))
        return mismatch(e, t, json);
    if (t->kind == AVRO_INT && value != (int32_t)value)
        return WRONG(e, "%" PRId64 " is too large for an int", value);
    add_long(e, value);
    return true;
}

static bool encode_real(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    bool number = json->kind == J_NUMBER;
    bool word = json->kind == J_STRING && strlen(json->text) == json->len &&
                (!strcmp(json->text, "NaN") || !strcmp(json->text + (*json->text == '-'), "Infinity"));
    if (!number && !word) return mismatch(e, t, json);
    double value = strtod(json->text, NULL);
    float single = t->kind == AVRO_FLOAT ? strtof(json->text, NULL) : 0;
    if (number && !e->in_default && (isinf(value) || isinf(single)))
        return WRONG(e, "%.40s is too large for a %s", json->text, t->name);
    if (t->kind == AVRO_FLOAT)
        strbuf_add(e->out, &single, sizeof single);
    else
        strbuf_add(e->out, &value, sizeof value);
    return true;
}

/* Each character is one byte. */
static bool encode_characters(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    const uint8_t *p = (const uint8_t *)json->text, *end = p + json->len;
    uint32_t count = 0;
    for (const uint8_t *q = p; q < end; q += *q < 0x80 ? 1 : 2, count++)
        if (*q > 0xc3) return WRONG(e, "bytes are written as the characters U+0000 to U+00FF");
    if (t->kind == AVRO_BYTES)
        add_long(e, count);
    else if (count != t->count)
        return WRONG(e, "%s has %u bytes, not %u", t->name, t->count, count);
    for (; p < end; p += *p < 0x80 ? 1 : 2) {
        uint8_t byte = *p < 0x80 ? *p : (uint8_t)(*p << 6 | (p[1] & 0x3f));
        strbuf_add(e->out, &byte, 1);
    }
    return true;
}

static bool encode_bytes(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    if (e->loosely && json->kind == J_STRING) return true;
    if (!e->in_default && logical_is_shown(t, json, e->plain)) {
        struct logical_bytes value;
        if (!spend(e, t->scale + t->precision)) return false;
        if (!logical_read_bytes(t, json, &value)) {
            if (t->logical != LOGICAL_DECIMAL) return WRONG(e, "expected %s", logical_example(t));
            return WRONG(e, "expected a decimal with at most %d digits before the point and %d after it",
                         t->precision - t->scale, t->scale);
        }
        if (t->kind == AVRO_BYTES) add_long(e, (int64_t)value.len);
        strbuf_add(e->out, value.at, value.len);
        return true;
    }
    return json->kind == J_STRING ? encode_characters(e, t, json) : mismatch(e, t, json);
}

/* How many bytes of a user's text a message shows: whole characters. */
static int shown(const struct jvalue *string) {
    size_t n = string->len < 60 ? string->len : 60;
    while (n < string->len && (string->text[n] & 0xc0) == 0x80) n--;
    return (int)n;
}

static bool encode_symbol(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    if (json->kind != J_STRING) return mismatch(e, t, json);
    const struct avro_member *symbol = avro_find(t, json->text, json->len);
    if (symbol) add_long(e, symbol - t->members);
    return symbol || e->loosely || WRONG(e, "'%.*s' is not a symbol of %s", shown(json), json->text, t->name);
}

/* ---- records, arrays, maps ---- */

static bool encode(struct encoder *e, const struct avro_type *t, const struct jvalue *json);

static bool encode_default(struct encoder *e, const struct avro_member *field) {
    const char *text = field->notes->default_value;
    size_t len = strlen(text);
    if (!spend(e, (int64_t)len)) return false;
    /* A default takes more stack than other values, and the web process's workers have only 1 MiB. */
    if (e->defaults == SCHEMA_DEPTH_MAX) {
        avro_fault_set(&e->fault, OE_LIMIT, "defaults are nested more than %d deep", SCHEMA_DEPTH_MAX);
        return false;
    }
    uint64_t memory[16];
    struct arena arena;
    struct jvalue json;
    arena_init_with(&arena, memory, sizeof memory, TREE_BYTES_MAX);
    bool outer = e->in_default, ok = !avro_json_parse(text, len, &arena, &json, &e->unread);
    e->in_default = true;
    e->defaults++;
    if (ok)
        ok = encode(e, field->type, &json);
    else
        avro_fault_set(&e->fault, OE_LIMIT, "the default is too large");
    e->defaults--;
    e->in_default = outer;
    arena_free(&arena);
    return ok;
}

static bool encode_field(struct encoder *e, const struct avro_member *field, const struct jvalue *json) {
    bool ok;
    if (json)
        ok = encode(e, field->type, json);
    else if (!field->notes->default_value)
        ok = WRONG(e, "the field is missing, and has no default");
    else
        ok = e->judging || encode_default(e, field); /* each default is judged by itself */
    if (!ok) avro_fault_within(&e->fault, ".%s", field->name);
    return ok;
}

static bool encode_fields(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    if (!spend(e, t->count)) return false;
    const struct jvalue **values = calloc(t->count + 1, sizeof(const struct jvalue *));
    if (!values) {
        avro_fault_set(&e->fault, OE_NOMEM, "there is no memory for the value");
        return false;
    }

    bool ok = true;
    for (uint32_t i = 0; i < json->len && ok; i++) {
        const struct jmember *m = jvalue_member_at(json, i);
        const struct avro_member *field = avro_find(t, m->name.text, m->name.len);
        if (field) values[field - t->members] = &m->value;
        ok = spend(e, 1 + m->name.len / BYTES_PER_STEP) &&
             (field || e->in_default || e->skips_unknown ||
              WRONG(e, "'%.*s' is not a field of %s", shown(&m->name), m->name.text, t->name));
    }

    for (uint32_t i = 0; i < t->count && ok; i++) ok = encode_field(e, &t->members[i], values[i]);
    free(values);
    return ok;
}

static bool encode_items(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    if (json->len) add_long(e, json->len);

    for (uint32_t i = 0; i < json->len; i++) {
        const struct jmember *entry = jvalue_member_at(json, i); /* used only for a map */
        if (entry) add_counted(e, entry->name.text, entry->name.len);
        if (spend(e, entry ? entry->name.len / BYTES_PER_STEP : 0) &&
            encode(e, t->members->type, entry ? &entry->value : &json->items[i]))
            continue;

        if (entry)
            avro_fault_within(&e->fault, ".%.*s", shown(&entry->name), entry->name.text);
        else
            avro_fault_within(&e->fault, "[%u]", i);
        return false;
    }

    add_long(e, 0);
    return true;
}

static bool encode_nested(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    if (json->kind != (t->kind == AVRO_ARRAY ? J_ARRAY : J_OBJECT)) return mismatch(e, t, json);
    if (e->depth == DATA_DEPTH_MAX) {
        avro_fault_set(&e->fault, OE_LIMIT, "values are nested more than %d deep", DATA_DEPTH_MAX);
        return false;
    }
    e->depth++;
    bool ok = t->kind == AVRO_RECORD ? encode_fields(e, t, json) : encode_items(e, t, json);
    e->depth--;
    return ok;
}

/* ---- unions ---- */

/* When a branch is tried on a bare value: 0 first, RANKS never. */
static int rank(const struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    bool whole = t->kind == AVRO_INT || t->kind == AVRO_LONG,
         real = t->kind == AVRO_FLOAT || t->kind == AVRO_DOUBLE;
    bool bytes = t->kind == AVRO_BYTES || t->kind == AVRO_FIXED;
    if (bytes && logical_is_shown(t, json, e->plain)) return 1;
    switch (json->kind) {
    case J_NULL: return t->kind == AVRO_NULL ? 0 : RANKS;
    case J_FALSE:
    case J_TRUE: return t->kind == AVRO_BOOLEAN ? 0 : RANKS;
    case J_NUMBER:
        if (whole) return jvalue_is_integer(json) ? 0 : 2;
        return real ? jvalue_is_integer(json) + (t->kind == AVRO_FLOAT) : RANKS;
    case J_ARRAY: return t->kind == AVRO_ARRAY ? 0 : RANKS;
    case J_OBJECT: return t->kind == AVRO_RECORD ? 0 : t->kind == AVRO_MAP ? 2 : RANKS;
    default:
        if (t->kind == AVRO_ENUM || (whole && t->logical)) return 0;
        return t->kind == AVRO_STRING ? 1 : bytes || real ? 2 : RANKS;
    }
}

struct tries {
    const struct avro_type *in; /* the union */
    int count;
    struct avro_fault *first; /* the fault of the first try, which is the likeliest to have been meant */
};

/* Returns whether the search is over: then *ok is its result. */
static bool try_branch(struct encoder *e, struct tries *tries, const struct avro_member *branch,
                       const struct jvalue *json, bool *ok) {
    size_t len = e->out->len;
    add_long(e, branch - tries->in->members);
    if ((*ok = encode(e, branch->type, json)) || e->fault.error != OE_MALFORMED) return true;
    if (e->out->s) e->out->s[e->out->len = len] = '\0';
    if (!tries->count++ && (tries->first = malloc(sizeof e->fault))) *tries->first = e->fault;
    return !spend(e, STEPS_PER_FAULT);
}

static bool try_bare(struct encoder *e, struct tries *tries, const struct jvalue *json, bool *ok) {
    const struct avro_type *t = tries->in;
    for (int pass = 0; pass < (e->in_default ? 1 : RANKS); pass++) {
        if (!spend(e, t->count / BYTES_PER_STEP)) return true;
        for (const struct avro_member *branch = t->members; branch < t->members + t->count; branch++) {
            int r = rank(e, branch->type, json);
            if (e->in_default ? r == RANKS : r != pass) continue;

            /* Only its fields show which record a bare value is, so none of them may be dropped. */
            bool skips_unknown = e->skips_unknown;
            e->skips_unknown = false;
            bool is_over = try_branch(e, tries, branch, json, ok);
            e->skips_unknown = skips_unknown;
            if (is_over) return true;
        }
    }
    return false;
}

static bool encode_union(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    const struct jmember *inside = json->len == 1 && !e->in_default ? jvalue_member_at(json, 0) : NULL;
    const struct avro_member *named = inside ? avro_find(t, inside->name.text, inside->name.len) : NULL;
    struct tries tries = {.in = t};
    bool ok = false;
    bool over = (named && !e->plain && try_branch(e, &tries, named, &inside->value, &ok)) ||
                try_bare(e, &tries, json, &ok) ||
                (named && e->plain && try_branch(e, &tries, named, &inside->value, &ok));
    if (!over && tries.first) e->fault = *tries.first;
    free(tries.first);
    if (over || tries.count) return ok;
    if (inside) return WRONG(e, "the union has no type '%.*s'", shown(&inside->name), inside->name.text);
    return WRONG(e, "the union has no type for %s", avro_json_kind(json));
}

static bool encode(struct encoder *e, const struct avro_type *t, const struct jvalue *json) {
    bool has_text = json->kind == J_STRING || json->kind == J_NUMBER;
    if (!spend(e, 1 + (has_text ? json->len / BYTES_PER_STEP : 0))) return false;

    switch (t->kind) {
    case AVRO_NULL: return json->kind == J_NULL || mismatch(e, t, json);
    case AVRO_BOOLEAN:
        if (jvalue_is_bool(json)) strbuf_add(e->out, json->kind == J_TRUE ? "\1" : "", 1);
        return jvalue_is_bool(json) || mismatch(e, t, json);
    case AVRO_STRING:
        if (json->kind == J_STRING) add_counted(e, json->text, json->len);
        return json->kind == J_STRING || mismatch(e, t, json);
    case AVRO_INT:
    case AVRO_LONG: return encode_integer(e, t, json);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return encode_real(e, t, json);
    case AVRO_BYTES:
    case AVRO_FIXED: return encode_bytes(e, t, json);
    case AVRO_ENUM: return encode_symbol(e, t, json);
    case AVRO_UNION: return encode_union(e, t, json);
    default: return encode_nested(e, t, json);
    }
}

int avro_encode(const struct schema *s, const struct schema_data *json, struct strbuf *out,
                struct schema_problem *why) {
    struct encoder e = {.out = out, .plain = json->plain, .skips_unknown = json->skips_unknown};
    e.steps = STEPS_FREE + STEPS_PER_BYTE * (int64_t)json->len;
    struct arena arena;
    struct jvalue value;
    arena_init(&arena, TREE_BYTES_MAX);
    int err = avro_json_parse((const char *)json->bytes, json->len, &arena, &value, why);
    if (!err && !encode(&e, avro_of(s)->root.type, &value)) err = avro_fault_tell(&e.fault, why);
    if (!err && !strbuf_ok(out)) err = schema_refuse(why, OE_LIMIT, "the value is too large");
    arena_free(&arena);
    return err;
}

int avro_judge_default(const struct avro_member *field, bool loosely, int64_t *steps,
                       struct schema_problem *why) {
    struct strbuf nowhere;
    strbuf_init(&nowhere, 0);
    struct encoder e = {.out = &nowhere, .judging = true, .loosely = loosely, .steps = *steps};
    int err = encode_default(&e, field) ? 0 : avro_fault_tell(&e.fault, why);
    *steps = e.steps;
    strbuf_free(&nowhere);
    return err;
}
