/* Makes a record from JSON, by the ProtoJSON format; it also reads all that decode.c writes. Fields are
 * written in the order of their numbers. An unknown name is an error, since it is most likely a typing
 * mistake. */
#include <math.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/json/decimal.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"
#include "data/formats/protobuf/well_known.h"

enum { TREE_MAX = 256 << 20 }; /* bytes for the parsed JSON and what is built from it */

struct encoder {
    const struct pb_file *file;
    bool plain; /* a key that is one field's name and another's json_name means the first */
    struct pb_build b;
    struct strbuf *out;
    struct strbuf bytes; /* the bytes of the current scalar */
    int depth;
};

/* A member of an object, and the field that it names. */
struct assignment {
    const struct pb_field *field;
    const struct jmember *member;
};

static bool misfit(struct encoder *e, const struct jplace *place, const char *what, const char *name) {
    char text[JPLACE_TEXT];
    return pb_invalid(&e->b, "%s%s%s%s %.150s", place ? "at " : "", place ? jplace_text(place, text) : "",
                      place ? ": " : "", what, name);
}

static struct pb_datum datum_of(const struct jvalue *string) {
    return (struct pb_datum){(const uint8_t *)string->text, string->len};
}

/* The NUL-terminated text of a string or number; "" if it contains a NUL. Valid until the next scalar. */
static const char *text_of(struct encoder *e, const struct jvalue *v) {
    strbuf_reset(&e->bytes);
    if ((v->kind == J_STRING || v->kind == J_NUMBER) && v->len && !memchr(v->text, 0, v->len))
        strbuf_add(&e->bytes, v->text, v->len);
    return strbuf_str(&e->bytes);
}

/* ---- scalars ---- */

/* A number may also be in quotes. */
static bool number_of(struct encoder *e, const struct jvalue *v, struct jvalue *number) {
    *number = *v;
    if (v->kind == J_STRING && v->len && (*v->text == '-' || (*v->text >= '0' && *v->text <= '9')) &&
        jvalue_parse(v->text, v->len, e->b.arena, number, NULL))
        return false;
    return number->kind == J_NUMBER && number->len == v->len;
}

static bool read_integer(struct encoder *e, enum pb_type type, const struct jvalue *v, uint64_t *n) {
    struct jvalue number;
    if (!number_of(e, v, &number)) return false;
    struct decimal d = decimal_of(&number);
    struct pb_integer i = {d.sign < 0, 0};
    if (!decimal_is_integer(&d)) return false;
    for (int64_t place = 0; place < d.exponent; place++) {
        if (place < d.count && *d.digits == '.') d.digits++;
        unsigned digit = place < d.count ? (unsigned)(*d.digits++ - '0') : 0;
        if (__builtin_mul_overflow(i.magnitude, 10, &i.magnitude) ||
            __builtin_add_overflow(i.magnitude, digit, &i.magnitude))
            return false;
    }
    return pb_integer_to_wire(type, i, n);
}

static bool read_real(struct encoder *e, enum pb_type type, const struct jvalue *v, uint64_t *n) {
    const char *text = text_of(e, v);
    *n = pb_real_to_wire(type, strtod(text, NULL));
    if (!strcmp(text, "NaN") || !strcmp(text + (*text == '-'), "Infinity")) return true;
    return number_of(e, v, &(struct jvalue){0}) && isfinite(pb_real_from_wire(type, *n));
}

static bool read_constant(struct encoder *e, const struct pb_field *f, const struct jvalue *v, uint64_t *n) {
    if (v->kind == J_NULL) return pb_is_null_value(f->enumeration);
    const struct pb_constant *c =
        v->kind == J_STRING ? pb_find_name(&f->enumeration->by_name, text_of(e, v)) : NULL;
    if (c) *n = (uint64_t)c->number;
    return c || (read_integer(e, PB_ENUM, v, n) && !pb_is_unknown_constant(f, *n));
}

/* Either alphabet, with or without padding. */
static bool read_bytes(struct encoder *e, const struct jvalue *v, struct pb_datum *d) {
    char *text = v->kind == J_STRING ? pb_new(&e->b, v->len) : NULL;
    if (!text) return false;
    for (size_t i = 0; i < v->len; i++)
        text[i] = (char)(v->text[i] == '+' ? '-' : v->text[i] == '/' ? '_' : v->text[i]);
    strbuf_reset(&e->bytes);
    int err = base64_decode_url(text, v->len, &e->bytes);
    *d = (struct pb_datum){(const uint8_t *)e->bytes.s, e->bytes.len};
    return !err && strbuf_ok(&e->bytes);
}

static bool read_scalar(struct encoder *e, const struct pb_field *f, const struct jvalue *v,
                        const struct jplace *place, struct pb_datum *d) {
    bool fits;
    *d = (struct pb_datum){0};
    switch (f->type) {
    case PB_STRING:
        if ((fits = v->kind == J_STRING)) *d = datum_of(v);
        fits = fits && (!d->n || charset_is_utf8(d->bytes, d->n));
        break;
    case PB_BOOL:
        d->n = v->kind == J_TRUE || !strcmp(text_of(e, v), "true");
        fits = d->n || v->kind == J_FALSE || !strcmp(text_of(e, v), "false");
        break;
    case PB_BYTES: return read_bytes(e, v, d) || misfit(e, place, "expected bytes in", "base64");
    case PB_ENUM:
        return read_constant(e, f, v, &d->n) ||
               misfit(e, place, "expected a constant of", f->enumeration->full_name);
    case PB_FLOAT:
    case PB_DOUBLE: fits = read_real(e, f->type, v, &d->n); break;
    default: fits = read_integer(e, f->type, v, &d->n);
    }
    return fits || misfit(e, place, "expected a value of the type", pb_type_name(f->type));
}

/* ---- fields ---- */

static bool write_message(struct encoder *e, const struct pb_message *m, const struct jvalue *v,
                          const struct jplace *place);

/* always: also if it is the default of a field without presence */
static bool write_single(struct encoder *e, const struct pb_field *f, const struct jvalue *v,
                         const struct jplace *place, bool always) {
    uint32_t tag = PB_TAG(f->number, f->wire);
    if (f->message) {
        size_t opened = pb_open(e->out, tag);
        bool fits = write_message(e, f->message, v, place);
        pb_close(e->out, tag, opened);
        return fits;
    }
    struct pb_datum d;
    if (!read_scalar(e, f, v, place, &d)) return false;
    if (f->packed)
        pb_write_plain(e->out, f->wire, d);
    else if (always || d.n)
        pb_write(e->out, tag, d);
    return true;
}

/* The members are sorted, and of those with one name the last counts. */
static bool is_replaced(const struct jvalue *object, uint32_t i) {
    return i + 1 < object->len && !jvalue_order(&object->members[i].name, &object->members[i + 1].name);
}

static bool write_map(struct encoder *e, const struct pb_field *f, const struct jvalue *v,
                      const struct jplace *place) {
    if (v->kind != J_OBJECT) return misfit(e, place, "expected an object for the map", f->name);
    uint32_t tag = PB_TAG(f->number, PB_LEN);
    bool fits = true;
    e->depth++;
    for (uint32_t i = 0; fits && i < v->len; i++) {
        if (is_replaced(v, i)) continue;
        const struct jmember *member = &v->members[i];
        struct jplace here = {.up = place, .name = &member->name};
        size_t opened = pb_open(e->out, tag);
        fits = write_single(e, f->message->by_number.at[0], &member->name, &here, true) &&
               write_single(e, f->message->by_number.at[1], &member->value, &here, true);
        pb_close(e->out, tag, opened);
    }
    e->depth--;
    return fits;
}

static bool write_field(struct encoder *e, const struct pb_field *f, const struct jvalue *v,
                        const struct jplace *place) {
    if (f->label != PB_REPEATED) return write_single(e, f, v, place, f->has_presence);
    if (pb_is_map(f)) return write_map(e, f, v, place);
    if (v->kind != J_ARRAY) return misfit(e, place, "expected an array for the repeated field", f->name);
    bool packs = f->packed && v->len, fits = true;
    size_t opened = packs ? pb_open(e->out, PB_TAG(f->number, PB_LEN)) : 0;
    for (uint32_t i = 0; fits && i < v->len; i++)
        fits = write_single(e, f, &v->items[i], &(struct jplace){.up = place, .index = (int32_t)i}, true);
    if (packs) pb_close(e->out, PB_TAG(f->number, PB_LEN), opened);
    return fits;
}

static const struct pb_field *field_named(struct encoder *e, const struct pb_message *m,
                                          const struct jvalue *name) {
    const char *text = text_of(e, name);
    const struct pb_field *first = pb_find_json_name(m, text), *second = pb_find_name(&m->by_name, text);
    if (first || second) return first && !(second && e->plain) ? first : second;
    if (*text != '[' || text[name->len - 1] != ']') return NULL;
    e->bytes.s[name->len - 1] = '\0';
    const struct pb_symbol *s = pb_find_symbol(e->file, text + 1);
    return s && s->extension && !strcmp(s->extension->extendee->full_name, m->full_name) ? s->extension
                                                                                         : NULL;
}

static int by_number(const void *a, const void *b) {
    const struct assignment *x = a, *y = b;
    return x->field->number - y->field->number;
}

static int by_oneof(const void *a, const void *b) {
    const struct pb_field *x = ((const struct assignment *)a)->field,
                          *y = ((const struct assignment *)b)->field;
    int order = (x->oneof ? x->oneof->index : -1) - (y->oneof ? y->oneof->index : -1);
    return order ? order : x->number - y->number;
}

/* Sorts them by number. */
static bool check_assignments(struct encoder *e, const struct pb_message *m, struct assignment *all,
                              size_t count, const struct jplace *place) {
    int32_t required = 0;
    qsort(all, count, sizeof *all, by_oneof);
    for (size_t i = 0; i < count; i++) {
        const struct pb_field *f = all[i].field;
        if (i && f == all[i - 1].field)
            return misfit(e, place, "both of its names are given for the field", f->name);
        if (i && f->oneof && f->oneof == all[i - 1].field->oneof)
            return misfit(e, place, "only one field may be set of the oneof", f->oneof->name);
        required += f->is_required;
    }
    if (m->oneofs.count) qsort(all, count, sizeof *all, by_number);
    if (required >= m->required_count) return true;
    PB_EACH (const struct pb_field, f, m->fields)
        if (f->is_required && !bsearch(&(struct assignment){f}, all, count, sizeof *all, by_number))
            return misfit(e, place, "a required field is missing:", f->name);
    return true;
}

/* null leaves a field unset, unless its type has that value. */
static bool is_unset(const struct pb_field *f, const struct jvalue *v) {
    bool has_null = pb_is_null_value(f->enumeration) || (f->message && f->message->special == PB_VALUE);
    return v->kind == J_NULL && (!has_null || f->label == PB_REPEATED);
}

/* in_any: the object also has "@type" */
static bool write_members(struct encoder *e, const struct pb_message *m, const struct jvalue *v,
                          const struct jplace *place, bool in_any) {
    if (v->kind != J_OBJECT) return misfit(e, place, "expected an object for", m->full_name);
    struct assignment *all = pb_new(&e->b, v->len * sizeof *all);
    size_t count = 0;
    if (!all) return false;
    for (uint32_t i = 0; i < v->len; i++) {
        const struct jmember *member = &v->members[i];
        if (is_replaced(v, i) || (in_any && !strcmp(text_of(e, &member->name), "@type"))) continue;
        const struct pb_field *f = field_named(e, m, &member->name);
        if (!f)
            return misfit(e, &(struct jplace){.up = place, .name = &member->name},
                          "there is no such field in", m->full_name);
        if (!is_unset(f, &member->value)) all[count++] = (struct assignment){f, member};
    }
    bool fits = check_assignments(e, m, all, count, place);
    for (size_t i = 0; fits && i < count; i++)
        fits = write_field(e, all[i].field, &all[i].member->value,
                           &(struct jplace){.up = place, .name = &all[i].member->name});
    return fits;
}

/* ---- well-known types ---- */

static bool write_time(struct encoder *e, const struct pb_message *m, const struct jvalue *v,
                       const struct jplace *place) {
    struct pb_time t;
    if (!pb_time_parse(m->special, text_of(e, v), &t))
        return misfit(e, place, "expected",
                      m->special == PB_TIMESTAMP ? "a time such as \"2024-05-31T12:00:00.5Z\""
                                                 : "a duration such as \"1.5s\"");
    if (t.seconds) pb_write(e->out, PB_TAG(1, PB_VARINT), (struct pb_datum){.n = (uint64_t)t.seconds});
    if (t.nanos) pb_write(e->out, PB_TAG(2, PB_VARINT), (struct pb_datum){.n = (uint64_t)t.nanos});
    return true;
}

static bool write_field_mask(struct encoder *e, const struct pb_message *m, const struct jvalue *v,
                             const struct jplace *place) {
    struct pb_datum all;
    if (!read_scalar(e, m->by_number.at[0], v, place, &all)) return false;
    for (size_t at = 0, len; at < all.n; at += len + 1) {
        const uint8_t *comma = memchr(all.bytes + at, ',', all.n - at);
        len = (comma ? (size_t)(comma - all.bytes) : all.n) - at;
        size_t opened = pb_open(e->out, PB_TAG(1, PB_LEN));
        pb_path_from_json((struct pb_datum){all.bytes + at, len}, e->out);
        pb_close(e->out, PB_TAG(1, PB_LEN), opened);
    }
    return true;
}

static bool write_any(struct encoder *e, const struct pb_message *any, const struct jvalue *v,
                      const struct jplace *place) {
    if (v->kind == J_OBJECT && !v->len) return true;
    const struct jvalue *url = jvalue_get(v, "@type"), *value = jvalue_get(v, "value");
    if (!url || url->kind != J_STRING)
        return misfit(e, place, "expected an object with \"@type\" for", any->full_name);
    const struct pb_message *m = pb_type_of_url(e->file, datum_of(url));
    if (!write_single(e, any->by_number.at[0], url, place, false)) return false;
    struct jplace inside = {.up = place, .keyword = "value", .index = -1};
    if ((!m || m->special) && (!value || v->len > 2))
        return misfit(e, place,
                      m ? "expected \"value\", and nothing else, beside"
                        : "neither the schema nor its imports have the type",
                      text_of(e, url));
    if (!m) return write_single(e, any->by_number.at[1], value, &inside, false);
    size_t before = e->out->len, opened = pb_open(e->out, PB_TAG(2, PB_LEN));
    bool fits = m->special ? write_message(e, m, value, &inside) : write_members(e, m, v, place, true);
    if (e->out->len == opened)
        e->out->len = before;
    else
        pb_close(e->out, PB_TAG(2, PB_LEN), opened);
    return fits;
}

static bool write_message(struct encoder *e, const struct pb_message *m, const struct jvalue *v,
                          const struct jplace *place) {
    /* Which field of a Value holds each kind of JSON. */
    static const uint8_t holder[] = {[J_NULL] = 0, [J_NUMBER] = 1, [J_STRING] = 2, [J_FALSE] = 3,
                                     [J_TRUE] = 3, [J_OBJECT] = 4, [J_ARRAY] = 5};
    if (e->depth >= DATA_DEPTH_MAX)
        return pb_fail(&e->b, OE_LIMIT, "the data is nested over %d levels deep", DATA_DEPTH_MAX);
    bool fits = false;
    e->depth++;
    switch (m->special) {
    case PB_ORDINARY: fits = write_members(e, m, v, place, false); break;
    case PB_ANY: fits = write_any(e, m, v, place); break;
    case PB_TIMESTAMP:
    case PB_DURATION: fits = write_time(e, m, v, place); break;
    case PB_FIELD_MASK: fits = write_field_mask(e, m, v, place); break;
    case PB_VALUE: fits = write_field(e, m->by_number.at[holder[v->kind]], v, place); break;
    case PB_WRAPPER: fits = write_field(e, m->by_number.at[0], v, place); break;
    }
    e->depth--;
    return fits;
}

int pb_encode(const struct pb_file *file, const struct pb_message *m, const struct schema_data *json,
              struct strbuf *out, struct schema_problem *why) {
    struct arena arena;
    arena_init(&arena, TREE_MAX);
    struct encoder e = {.file = file, .plain = json->plain, .b = {.arena = &arena, .why = why}, .out = out};
    strbuf_init(&e.bytes, json->len + 1);
    struct jvalue tree;
    size_t start = out->len;
    e.b.err = jvalue_parse((const char *)json->bytes, json->len, &arena, &tree, why->text);
    if (!e.b.err) write_message(&e, m, &tree, NULL);
    if (!strbuf_ok(out)) pb_fail(&e.b, OE_LIMIT, "the record is too large");
    /* Groups have a lower limit of depth than JSON. */
    if (!e.b.err && out->len > start)
        e.b.err =
            pb_check(file, m, (struct pb_datum){(const uint8_t *)out->s + start, out->len - start}, why);
    strbuf_free(&e.bytes);
    arena_free(&arena);
    return e.b.err;
}
