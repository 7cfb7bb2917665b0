/* Makes trees from those of base/json/value.h, and prints them. */
#include "data/formats/avro/json.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "data/formats/format.h"
#include "base/json/value.h"

/* A union adds one level to each level of a value, and a record within a union four to a schema. */
enum { TREE_DEPTH_MAX = 2 * DATA_DEPTH_MAX + 2 };

/* Replaces comments by blanks, so that lines and columns stay. */
static void blank_comments(char *p, const char *end) {
    for (bool quoted = false; end - p >= 2; p++) {
        if (*p == '"') quoted = !quoted;
        if (quoted) p += *p == '\\';
        if (quoted || *p != '/' || (p[1] != '/' && p[1] != '*')) continue;
        bool is_line = p[1] == '/';
        const char *stop = memmem(p + 2, (size_t)(end - p) - 2, is_line ? "\n" : "*/", is_line ? 1 : 2);
        if (!stop && !is_line) return;
        for (const char *last = stop ? stop + !is_line : end - 1; p < last; p++)
            if (*p != '\n') *p = ' ';
        if (*p != '\n') *p = ' ';
    }
}

/* OE_MALFORMED: it has half a surrogate pair. */
static int copy_text(const struct jvalue *v, struct arena *a, const char **text, uint32_t *len) {
    for (uint32_t i = 0; i + 1 < v->len; i++)
        if ((uint8_t)v->text[i] == 0xed && (uint8_t)v->text[i + 1] >= 0xa0) return OE_MALFORMED;
    *len = v->len;
    return (*text = arena_strndup(a, v->text, v->len)) ? 0 : OE_LIMIT;
}

static int convert(const struct jvalue *v, bool sorted, struct arena *a, struct tree *t);

static int convert_children(const struct jvalue *v, bool sorted, struct arena *a, struct tree *t) {
    if (!(t->len = v->len)) return 0;
    struct tree *children = t->first = arena_calloc(a, v->len, sizeof *children);
    if (!children) return OE_LIMIT;
    for (uint32_t i = 0; i < v->len; i++) {
        const struct jmember *m = sorted && v->kind == J_OBJECT ? &v->members[i] : jvalue_member_at(v, i);
        int err = m ? copy_text(&m->name, a, &children[i].key, &children[i].key_len) : 0;
        if (!err) err = convert(m ? &m->value : &v->items[i], sorted, a, &children[i]);
        if (err) return err;
        children[i].position = i;
    }
    for (uint32_t i = 1; i < v->len; i++) children[i - 1].next = &children[i];
    return 0;
}

static int convert(const struct jvalue *v, bool sorted, struct arena *a, struct tree *t) {
    if (v->kind == J_ARRAY || v->kind == J_OBJECT) {
        t->kind = v->kind == J_ARRAY ? TREE_ARRAY : TREE_OBJECT;
        return convert_children(v, sorted, a, t);
    }
    if (v->kind == J_STRING || v->kind == J_NUMBER) {
        int err = copy_text(v, a, &t->text, &t->len);
        if (!err)
            t->kind = v->kind == J_STRING ? TREE_STRING : strpbrk(t->text, ".eE") ? TREE_REAL : TREE_INTEGER;
        return err;
    }
    t->kind = v->kind == J_NULL ? TREE_NULL : TREE_BOOLEAN;
    t->text = v->kind == J_NULL ? "null" : v->kind == J_TRUE ? "true" : "false";
    t->len = (uint32_t)strlen(t->text);
    return 0;
}

int tree_parse(const char *text, size_t len, enum tree_source source, struct arena *a, struct tree **out,
               struct schema_problem *why) {
    struct arena scratch;
    struct jvalue value;
    struct jvalue_rules rules = {.depth_max = TREE_DEPTH_MAX};
    arena_init(&scratch, TREE_BYTES_MAX / 2);
    char *bare =
        source == TREE_SCHEMA && len && memchr(text, '/', len) ? arena_memdup(&scratch, text, len) : NULL;
    if (bare) blank_comments(bare, bare + len);
    int err = jvalue_parse_with(bare ? bare : text, len, rules, &scratch, &value, why->text);
    if (!err) {
        *out = arena_calloc(a, 1, sizeof **out);
        err = *out ? convert(&value, source == TREE_SORTED, a, *out) : OE_LIMIT;
        if (err)
            schema_refuse(why, err,
                          err == OE_LIMIT ? "the JSON takes too much memory"
                                          : "invalid JSON: a string has half a surrogate pair");
    }
    arena_free(&scratch);
    return err;
}

/* ---- looking at a tree ---- */

struct tree *tree_get(const struct tree *object, const char *key) {
    struct tree *m = object->kind == TREE_OBJECT ? object->first : NULL;
    while (m && (m->key_len != strlen(key) || strcmp(m->key, key) != 0)) m = m->next;
    return m;
}

bool tree_integer(const struct tree *t, int64_t *value) {
    if (!t || t->kind != TREE_INTEGER) return false;
    errno = 0;
    *value = strtoll(t->text, NULL, 10);
    return !errno;
}

const char *tree_kind_name(const struct tree *t) {
    static const char names[][12] = {"null",     "a boolean", "a number", "a number",
                                     "a string", "an array",  "an object"};
    return names[t->kind];
}

/* ---- printing ---- */

/* Writes the significant digits of a positive value, and returns the power of ten of the first. */
static int shortest_digits(double value, bool single, char digits[static 32]) {
    /* Any value with up to 6 or 15 digits survives, so fewer need no trial unless it is subnormal. */
    bool normal = single ? isnormal((float)value) : isnormal(value);
    for (int count = !normal ? 2 : single ? 6 : 15; count <= 17; count++) {
        snprintf(digits, 32, "%.*e", count - 1, value);
        if (single ? strtof(digits, NULL) == (float)value : strtod(digits, NULL) == value) break;
    }
    char *end = strchr(digits, 'e');
    int exponent = (int)strtol(end + 1, NULL, 10);
    while (end[-1] == '0') end--;
    *end = '\0';
    memmove(digits + 1, digits + 2, (size_t)(end - digits) - 1);
    return exponent;
}

void tree_print_real(double value, unsigned style, struct strbuf *out) {
    if (!isfinite(value)) {
        strbuf_adds(out, isnan(value) ? "\"NaN\"" : value < 0 ? "\"-Infinity\"" : "\"Infinity\"");
        return;
    }
    static const char zeros[] = "00000000000000000000";
    char digits[32];
    int exponent = shortest_digits(fabs(value), style & REAL_FLOAT, digits), count = (int)strlen(digits);
    if (signbit(value)) strbuf_add(out, "-", 1);
    if (style & REAL_SPELLED ? exponent < -7 || exponent >= 21 : exponent < -3 || exponent >= 7)
        strbuf_addf(out, "%c.%sE%d", digits[0], count > 1 ? digits + 1 : "0", exponent);
    else if (exponent < 0)
        strbuf_addf(out, "0.%.*s%s", -exponent - 1, zeros, digits);
    else if (count > exponent + 1)
        strbuf_addf(out, "%.*s.%s", exponent + 1, digits, digits + exponent + 1);
    else
        strbuf_addf(out, "%s%.*s.0", digits, exponent + 1 - count, zeros);
}

void tree_write(struct json *j, const struct tree *t) {
    double real;
    if (t->kind == TREE_STRING) {
        json_str(j, NULL, (struct kstr){t->text, (int32_t)t->len});
    } else if (t->kind == TREE_REAL && isfinite(real = strtod(t->text, NULL))) {
        tree_print_real(real, REAL_DOUBLE, json_begin_value(j, NULL));
    } else if (t->kind == TREE_OBJECT) {
        json_open(j, '{');
        for (const struct tree *member = t->first; member; member = member->next)
            tree_write_member(j, member);
        json_close(j, '}');
    } else if (t->kind == TREE_ARRAY) {
        json_open(j, '[');
        for (const struct tree *item = t->first; item; item = item->next) tree_write(j, item);
        json_close(j, ']');
    } else {
        strbuf_add(json_begin_value(j, NULL), t->text, t->len);
    }
}

void tree_write_member(struct json *j, const struct tree *t) {
    json_key_bytes(j, t->key, t->key_len);
    tree_write(j, t);
}

void tree_print(const struct tree *t, struct strbuf *out) {
    struct json j = {*out, .escapes = ESCAPES_JACKSON};
    tree_write(&j, t);
    *out = j.out;
}
