/* Looks into, compares and prints the values that read.c has made. */
#include "base/json/value.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/json.h"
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

static int by_position(const void *a, const void *b) {
    uint32_t x = ((const struct jmember *)a)->position, y = ((const struct jmember *)b)->position;
    return (x > y) - (x < y);
}

static void write_value(struct json *j, const struct jvalue *v, enum jprint how);

static void write_members(struct json *j, const struct jvalue *v, enum jprint how) {
    const struct jmember *members = v->members;
    struct jmember *copy = NULL;
    if (how == JPRINT_AS_WRITTEN && v->len > 1) {
        copy = malloc(v->len * sizeof *copy);
        if (!copy) {
            j->out.failed = true;
            return;
        }
        qsort(memcpy(copy, members, v->len * sizeof *copy), v->len, sizeof *copy, by_position);
        members = copy;
    }

    for (uint32_t i = 0; i < v->len; i++) {
        json_key_bytes(j, members[i].name.text, members[i].name.len);
        write_value(j, &members[i].value, how);
    }
    free(copy);
}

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
        write_members(j, v, how);
        json_close(j, '}');
        break;
    }
}

void jvalue_print(const struct jvalue *v, enum jprint how, struct strbuf *out) {
    struct json j = {*out, .escapes = ESCAPES_JACKSON};
    write_value(&j, v, how);
    *out = j.out;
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
