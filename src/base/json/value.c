/* Looks into, compares and prints the values that read.c has made. */
#include "base/json/value.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/decimal.h"
#include "base/number.h"
#include "base/search.h"

const struct jmember *jvalue_member(const struct jvalue *object, const struct jvalue *name) {
    if (!object || object->kind != J_OBJECT) return NULL;

    int64_t found = binary_search(i, (int64_t)object->len, jvalue_order(&object->members[i].name, name));
    return found < 0 ? NULL : &object->members[found];
}

const struct jvalue *jvalue_get(const struct jvalue *object, const char *name) {
    struct jvalue key = jvalue_string(name);
    const struct jmember *m = jvalue_member(object, &key);
    return m ? &m->value : NULL;
}

bool jvalue_is_integer(const struct jvalue *v) {
    if (!jvalue_is(v, J_NUMBER)) return false;

    for (uint32_t i = 0; i < v->len; i++)
        if (v->text[i] == '.' || v->text[i] == 'e' || v->text[i] == 'E') return false;
    return true;
}

bool jvalue_integer(const struct jvalue *v, int64_t min, int64_t max, int64_t *out) {
    return jvalue_is(v, J_NUMBER) && !number_parse((struct kstr){v->text, (int32_t)v->len}, min, max, out);
}

double jvalue_real(const struct jvalue *v) { return jvalue_is(v, J_NUMBER) ? strtod(v->text, NULL) : 0; }

/* ---- making values ---- */

const struct jvalue *jvalue_merge(const struct jvalue *under, const struct jvalue *over,
                                  struct arena *arena) {
    size_t under_n = jvalue_is(under, J_OBJECT) ? under->len : 0;
    size_t over_n = jvalue_is(over, J_OBJECT) ? over->len : 0;
    struct jmember *both = arena_calloc(arena, under_n + over_n, sizeof *both);
    if (!both) return NULL;

    for (size_t i = 0; i < under_n; i++) both[i] = *jvalue_member_at(under, i);
    for (size_t i = 0; i < over_n; i++) both[under_n + i] = *jvalue_member_at(over, i);
    return jvalue_object(both, under_n + over_n, arena);
}

const struct jvalue *jvalue_with(const struct jvalue *object, const char *name, struct jvalue value,
                                 struct arena *arena) {
    struct jmember member = {jvalue_string(name), value};
    return jvalue_merge(object, &(struct jvalue){J_OBJECT, 1, .members = &member}, arena);
}

/* ---- order ---- */

int jvalue_compare(const struct jvalue *a, const struct jvalue *b, int64_t *steps) {
    --*steps;
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    if (a->kind == J_NUMBER) {
        struct decimal x = decimal_of(a), y = decimal_of(b);
        *steps -= (a->len + b->len) / 8;
        return decimal_compare(&x, &y);
    }
    if (a->len != b->len) return a->len < b->len ? -1 : 1;
    if (a->kind == J_STRING) {
        *steps -= a->len / 128;
        return jvalue_order(a, b);
    }
    int order = 0;
    for (uint32_t i = 0; i < a->len && !order; i++) {
        if (a->kind == J_ARRAY) {
            order = jvalue_compare(&a->items[i], &b->items[i], steps);
            continue;
        }
        order = jvalue_compare(&a->members[i].name, &b->members[i].name, steps);
        if (!order) order = jvalue_compare(&a->members[i].value, &b->members[i].value, steps);
    }
    return order;
}

/* Once the steps are used up, the order no longer matters. */
static int by_value(const void *a, const void *b, void *steps) {
    return *(int64_t *)steps < 0 ? 0 : jvalue_compare(a, b, steps);
}

void jvalue_sort(struct jvalue *values, size_t n, int64_t *steps) {
    qsort_r(values, n, sizeof *values, by_value, steps);
}

bool jvalue_is_among(const struct jvalue *v, const struct jvalue *sorted_array, int64_t *steps) {
    for (uint32_t low = 0, high = sorted_array->len; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        int order = jvalue_compare(v, &sorted_array->items[middle], steps);
        if (!order) return true;
        low = order > 0 ? middle + 1 : low;
        high = order < 0 ? middle : high;
    }
    return false;
}

/* ---- text ---- */

static void write_value(struct json *j, const struct jvalue *v, enum jprint how) {
    switch (v->kind) {
    case J_NULL: json_nil(j, NULL); break;
    case J_FALSE:
    case J_TRUE: json_bool(j, NULL, v->kind == J_TRUE); break;
    case J_STRING: json_str(j, NULL, (struct kstr){v->text, (int32_t)v->len}); break;
    case J_NUMBER:
        if (how == JPRINT_BY_VALUE)
            decimal_print(decimal_of(v), json_begin_value(j, NULL));
        else
            strbuf_add(json_begin_value(j, NULL), v->text, v->len);
        break;
    case J_ARRAY:
        json_open(j, '[');
        for (uint32_t i = 0; i < v->len; i++) write_value(j, &v->items[i], how);
        json_close(j, ']');
        break;
    case J_OBJECT:
        json_open(j, '{');
        for (uint32_t i = 0; i < v->len; i++) {
            const struct jmember *m = how == JPRINT_AS_WRITTEN ? jvalue_member_at(v, i) : &v->members[i];
            json_key_bytes(j, m->name.text, m->name.len);
            write_value(j, &m->value, how);
        }
        json_close(j, '}');
        break;
    }
}

void jvalue_print(const struct jvalue *v, enum jprint how, struct strbuf *out) {
    struct json j = {*out, .escapes = ESCAPES_JACKSON};
    write_value(&j, v, how);
    *out = j.out;
}

void json_value(struct json *j, const char *key, const struct jvalue *v) {
    if (key) json_key(j, key);
    write_value(j, v ? v : &(struct jvalue){J_NULL}, JPRINT_AS_WRITTEN);
}

void jvalue_print_source(struct kstr text, uint32_t offset, struct strbuf *out) {
    const char *p = text.s + offset, *copied = p, *end = text.s + text.len;

    for (int depth = 0; p < end; p++) {
        if (*p == '"') {
            for (p++; *p != '"'; p++) p += *p == '\\';
        } else if (*p == '{' || *p == '[') {
            depth++;
        } else if (*p == '}' || *p == ']' || *p == ',') {
            if (!depth) break;
            depth -= *p != ',';
        } else if (*p <= ' ') {
            strbuf_add(out, copied, (size_t)(p - copied));
            copied = p + 1;
        }
    }
    strbuf_add(out, copied, (size_t)(p - copied));
}

int jvalue_shown(const struct jvalue *v) {
    enum { SHOWN = 80 };
    uint32_t n = 0;
    while (n < v->len && n < SHOWN && (uint8_t)v->text[n] >= ' ') n++;
    while (n && n < v->len && (v->text[n] & 0xc0) == 0x80) n--;
    return (int)n;
}

const char *jplace_text(const struct jplace *place, char text[JPLACE_TEXT]) {
    char *at = &text[JPLACE_TEXT - 1], step[JPLACE_TEXT];
    *at = '\0';
    for (; place; place = place->up) {
        int n = place->keyword ? snprintf(step, sizeof step, "/%s", place->keyword) : 0;
        if (place->name)
            n += snprintf(step + n, sizeof step - (size_t)n, "/%.*s", JVALUE_SHOWN(place->name));
        else if (place->index >= 0)
            n += snprintf(step + n, sizeof step - (size_t)n, "/%d", place->index);
        if (n > at - text - 4) return memcpy(at - 4, "/...", 4);
        at = memcpy(at - n, step, (size_t)n);
    }
    return at;
}
