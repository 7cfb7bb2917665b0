#include "data/formats/avro/json.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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

int avro_json_parse(const char *text, size_t len, struct arena *a, struct jvalue *out,
                    struct schema_problem *why) {
    struct jvalue_rules rules = {.depth_max = TREE_DEPTH_MAX, .c_strings = true};
    return jvalue_parse_with(text, len, rules, a, out, why->text);
}

int avro_json_parse_schema(const char *text, size_t len, struct arena *a, struct jvalue *out,
                           struct schema_problem *why) {
    char *bare = len && memchr(text, '/', len) ? arena_memdup(a, text, len) : NULL;
    if (bare) blank_comments(bare, bare + len);
    return avro_json_parse(bare ? bare : text, len, a, out, why);
}

const char *avro_json_kind(const struct jvalue *v) {
    static const char names[][12] = {
        [J_NULL] = "null",       [J_FALSE] = "a boolean", [J_TRUE] = "a boolean",  [J_NUMBER] = "a number",
        [J_STRING] = "a string", [J_ARRAY] = "an array",  [J_OBJECT] = "an object"};
    return names[v->kind];
}

/* ---- printing ---- */

void avro_print_real(double value, unsigned flags, struct strbuf *out) {
    char text[REAL_TEXT];
    real_text_java(value, flags, text);
    if (isfinite(value))
        strbuf_adds(out, text);
    else
        strbuf_addf(out, "\"%s\"", text);
}

void avro_json_write(struct json *j, const struct jvalue *v, bool sorted) {
    if (v->kind == J_OBJECT) {
        json_open(j, '{');
        for (uint32_t i = 0; i < v->len; i++)
            avro_json_write_member(j, sorted ? &v->members[i] : jvalue_member_at(v, i), sorted);
        json_close(j, '}');
    } else if (v->kind == J_ARRAY) {
        json_open(j, '[');
        for (uint32_t i = 0; i < v->len; i++) avro_json_write(j, &v->items[i], sorted);
        json_close(j, ']');
    } else if (v->kind == J_NUMBER && !jvalue_is_integer(v) && isfinite(jvalue_real(v))) {
        avro_print_real(jvalue_real(v), REAL_DOUBLE, json_begin_value(j, NULL));
    } else {
        json_value(j, NULL, v);
    }
}

void avro_json_write_member(struct json *j, const struct jmember *m, bool sorted) {
    json_key_bytes(j, m->name.text, m->name.len);
    avro_json_write(j, &m->value, sorted);
}
