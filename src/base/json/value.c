/* Looks into, compares and prints the values that read.c has made. */
#include "base/json/value.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/decimal.h"

const struct jmember *jvalue_member(const struct jvalue *object, const struct jvalue *name) {
    if (!object || object->kind != J_OBJECT) return NULL;
    for (uint32_t low = 0, high = object->len; low < high;) {
        uint32_t middle = (low + high) / 2;
        int order = jvalue_order(name, &object->members[middle].name);
        if (!order) return &object->members[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

const struct jvalue *jvalue_get(const struct jvalue *object, const char *name) {
    struct jvalue key = jvalue_string(name);
    const struct jmember *m = jvalue_member(object, &key);
    return m ? &m->value : NULL;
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

/* With the escapes of Confluent's registry, because a schema's text is part of its identity there. */
static void print_string(const struct jvalue *v, struct strbuf *out) {
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const uint8_t *s = (const uint8_t *)v->text;
    uint32_t copied = 0;
    strbuf_add(out, "\"", 1);
    for (uint32_t i = 0; i < v->len; i++) {
        bool surrogate = s[i] == 0xed && s[i + 1] >= 0xa0;
        if (s[i] >= ' ' && s[i] != '"' && s[i] != '\\' && !surrogate) continue;
        strbuf_add(out, s + copied, i - copied);
        const char *known = memchr(special, s[i], sizeof special - 1);
        if (known)
            strbuf_addf(out, "\\%c", letters[known - special]);
        else
            strbuf_addf(out, "\\u%04X", surrogate ? 0xd000 | (s[i + 1] & 63) << 6 | (s[i + 2] & 63) : s[i]);
        if (surrogate) i += 2;
        copied = i + 1;
    }
    strbuf_add(out, s + copied, v->len - copied);
    strbuf_add(out, "\"", 1);
}

static int by_position(const void *a, const void *b) {
    uint32_t x = ((const struct jmember *)a)->position, y = ((const struct jmember *)b)->position;
    return (x > y) - (x < y);
}

static void print_members(const struct jvalue *v, enum jprint how, struct strbuf *out) {
    const struct jmember *members = v->members;
    struct jmember *copy = NULL;
    if (how == JPRINT_AS_WRITTEN && v->len > 1) {
        copy = malloc(v->len * sizeof *copy);
        if (!copy) {
            out->failed = true;
            return;
        }
        qsort(memcpy(copy, members, v->len * sizeof *copy), v->len, sizeof *copy, by_position);
        members = copy;
    }
    for (uint32_t i = 0; i < v->len; i++) {
        if (i) strbuf_add(out, ",", 1);
        print_string(&members[i].name, out);
        strbuf_add(out, ":", 1);
        jvalue_print(&members[i].value, how, out);
    }
    free(copy);
}

void jvalue_print(const struct jvalue *v, enum jprint how, struct strbuf *out) {
    switch (v->kind) {
    case J_NULL: strbuf_adds(out, "null"); break;
    case J_FALSE: strbuf_adds(out, "false"); break;
    case J_TRUE: strbuf_adds(out, "true"); break;
    case J_STRING: print_string(v, out); break;
    case J_NUMBER:
        if (how == JPRINT_BY_VALUE)
            decimal_print(decimal_of(v), out);
        else
            strbuf_add(out, v->text, v->len);
        break;
    case J_ARRAY:
        strbuf_add(out, "[", 1);
        for (uint32_t i = 0; i < v->len; i++) {
            if (i) strbuf_add(out, ",", 1);
            jvalue_print(&v->items[i], how, out);
        }
        strbuf_add(out, "]", 1);
        break;
    case J_OBJECT:
        strbuf_add(out, "{", 1);
        print_members(v, how, out);
        strbuf_add(out, "}", 1);
        break;
    }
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
