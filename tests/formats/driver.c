/* data/formats/schema.h for tests in other languages: a request is a line of JSON on stdin, its answer a line
 * on stdout. driver.py shows the requests. A schema is named by the id that `parse` gave it; texts and data
 * travel in base64, so that they can hold any bytes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/err.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "data/formats/avro/json.h"
#include "data/formats/format.h"

enum { BYTES_MAX = 1 << 30 };

static struct schema **schemas; /* by id; NULL once released */
static size_t schema_count;

/* 0 if it is missing. */
static int32_t number_of(const struct jvalue *x) {
    int64_t number = 0;
    jvalue_integer(x, INT32_MIN, INT32_MAX, &number);
    return (int32_t)number;
}

static struct schema **place_of(const struct jvalue *request, const char *key) {
    const struct jvalue *id = jvalue_get(request, key);
    ASSERT(jvalue_is_integer(id) && (size_t)number_of(id) < schema_count);
    return &schemas[number_of(id)];
}

static bool flag_of(const struct jvalue *request, const char *key) {
    return jvalue_is(jvalue_get(request, key), J_TRUE);
}

static void put_text(struct json *j, const char *key, const char *text) {
    json_base64(j, key, text, strlen(text));
}

/* In memory of exactly their size, so that a sanitizer sees a read beyond them. The caller frees them. */
static uint8_t *input_of(const struct jvalue *request, size_t *len) {
    const struct jvalue *text = jvalue_get(request, "in");
    struct strbuf b;
    strbuf_init(&b, BYTES_MAX);
    int err = text ? base64_decode(text->text, text->len, &b) : 0;
    ASSERT(!err && strbuf_ok(&b));
    *len = b.len;
    uint8_t *bytes = memcpy(xmalloc(b.len ? b.len : 1), strbuf_str(&b), b.len);
    strbuf_free(&b);
    return bytes;
}

static int parse(const struct jvalue *request, const struct schema_data *in, struct json *answer,
                 struct schema_problem *why) {
    const struct jvalue *list = jvalue_get(request, "references");
    size_t count = jvalue_count(list);
    struct schema_reference *references = xcalloc(count + 1, sizeof *references);
    for (size_t i = 0; i < count; i++) {
        const struct jvalue *r = jvalue_item(list, i);
        references[i].name = jvalue_text(jvalue_get(r, "name"));
        references[i].schema = *place_of(r, "id");
    }
    struct schema_source source = {.type = (enum schema_type)number_of(jvalue_get(request, "type")),
                                   .text = (const char *)in->bytes,
                                   .len = in->len,
                                   .references = references,
                                   .reference_count = count,
                                   .stored = flag_of(request, "stored")};
    struct schema *s;
    int err = schema_parse(&source, &s, why);
    free(references);
    if (err) return err;
    schemas = xrealloc(schemas, (schema_count + 1) * sizeof(struct schema *));
    json_int(answer, "id", (int64_t)schema_count);
    json_int(answer, "size", (int64_t)schema_size(s));
    schemas[schema_count++] = s;
    return 0;
}

static void note_conflict(void *answer, const struct schema_conflict *c) {
    json_open(answer, '[');
    put_text(answer, NULL, c->rule);
    put_text(answer, NULL, c->path);
    put_text(answer, NULL, c->text);
    json_close(answer, ']');
}

static void compare(const struct jvalue *request, struct json *answer) {
    const struct schema *reader = *place_of(request, "id"), *writer = *place_of(request, "writer");
    struct schema_conflicts to = {note_conflict, answer, flag_of(request, "reader_is_new")};
    json_key(answer, "conflicts");
    json_open(answer, '[');

    size_t before = answer->out.len;
    bool reads = schema_reads(reader, writer, &to);
    ASSERT(reads == (answer->out.len == before));
    ASSERT(reads == schema_reads(reader, writer, &(struct schema_conflicts){0}));
    json_close(answer, ']');
}

/* Gives the doubles in a tree of schema_read_fields their text, so that it can be printed and compared. */
static void spell_doubles(const struct jvalue *v, struct arena *arena) {
    for (uint32_t i = 0; i < jvalue_count(v); i++) spell_doubles(&v->items[i], arena);
    for (uint32_t i = 0; v->kind == J_OBJECT && i < v->len; i++) spell_doubles(&v->members[i].value, arena);

    double real;
    if (!field_is_double(v, &real)) return;
    struct strbuf text;
    strbuf_init(&text, BYTES_MAX);
    avro_print_real(real, REAL_DOUBLE | REAL_SPELLED, &text);
    *(struct jvalue *)(uintptr_t)v =
        (struct jvalue){J_NUMBER, (uint32_t)text.len, .text = arena_memdup(arena, text.s, text.len)};
    strbuf_free(&text);
}

/* Prints the fields that schema_read_fields gives for the names of the request. */
static int read_fields(const struct schema *s, const struct jvalue *names, const struct schema_data *in,
                       struct strbuf *out, struct schema_problem *why) {
    struct field_set wanted = {0};
    for (size_t i = 0; i < jvalue_count(names); i++) {
        const struct jvalue *name = jvalue_item(names, i);
        field_set_add(&wanted, name->text, name->len);
    }

    struct arena arena;
    struct jvalue fields;
    arena_init(&arena, BYTES_MAX);
    int err = schema_read_fields(s, in, &wanted, &arena, &fields, why);
    if (!err) spell_doubles(&fields, &arena);
    if (!err) jvalue_print(&fields, JPRINT_AS_WRITTEN, out);
    arena_free(&arena);
    vec_free(&wanted);
    return err;
}

/* Reads each `step`th field, from `first` on, and compares with the whole value. */
static void compare_fields(const struct schema *s, const struct schema_data *in, const struct jvalue *whole,
                           uint32_t first, uint32_t step, struct arena *arena) {
    struct field_set wanted = {0};
    uint32_t count = whole->kind == J_OBJECT ? whole->len : 0;
    for (uint32_t i = first; i < count; i += step)
        field_set_add(&wanted, whole->members[i].name.text, whole->members[i].name.len);

    struct jvalue some;
    int64_t steps = INT64_MAX;
    int err = schema_read_fields(s, in, &wanted, arena, &some, &(struct schema_problem){0});
    ASSERT(!err && some.kind == whole->kind);
    spell_doubles(&some, arena);
    ASSERT(count || !jvalue_compare(&some, whole, &steps));
    vec_each (name, &wanted) ASSERT(jvalue_member(&some, name));
    for (uint32_t i = 0; count && i < some.len; i++) {
        const struct jmember *m = jvalue_member(whole, &some.members[i].name);
        ASSERT(m && !jvalue_compare(&m->value, &some.members[i].value, &steps));
    }
    vec_free(&wanted);
}

/* Whatever a test decodes, schema_read_fields must agree with schema_decode. Large data is left out, because
 * its tests cap time and memory. */
static void check_fields(const struct schema *s, const struct schema_data *in) {
    enum { SMALL = 16 << 10 };
    struct schema_problem why, other;
    struct strbuf json;
    struct arena arena;
    struct jvalue whole;
    strbuf_init(&json, 16 * SMALL);
    arena_init(&arena, BYTES_MAX);

    int err = in->len <= SMALL ? schema_decode(s, in, JSON_PLAIN, &json, &why) : OE_LIMIT;
    if (err == OE_MALFORMED) {
        err = schema_read_fields(s, in, &(struct field_set){0}, &arena, &whole, &other);
        ASSERT(err == OE_MALFORMED && !strcmp(why.text, other.text));
    } else if (!err) {
        struct jvalue_rules rules = {.depth_max = 4 * DATA_DEPTH_MAX};
        err = jvalue_parse_with(json.s, json.len, rules, &arena, &whole, NULL);
        ASSERT(!err);
        compare_fields(s, in, &whole, 0, 1, &arena);
        compare_fields(s, in, &whole, 0, 2, &arena);
        compare_fields(s, in, &whole, 1, 2, &arena);
    }
    arena_free(&arena);
    strbuf_free(&json);
}

static int perform(const struct jvalue *request, const struct schema_data *in, struct json *answer,
                   struct strbuf *out, struct schema_problem *why) {
    const char *op = jvalue_text(jvalue_get(request, "op"));
    if (!strcmp(op, "parse")) return parse(request, in, answer, why);
    struct schema **s = place_of(request, "id");
    if (!strcmp(op, "check")) return schema_check(*s, in, why);
    if (!strcmp(op, "encode")) return schema_encode(*s, in, out, why);
    if (!strcmp(op, "fields")) return read_fields(*s, jvalue_get(request, "names"), in, out, why);
    if (!strcmp(op, "decode")) {
        check_fields(*s, in);
        return schema_decode(*s, in, in->plain ? JSON_PLAIN : JSON_STANDARD, out, why);
    }
    if (!strcmp(op, "print"))
        schema_print(*s, (enum schema_form)number_of(jvalue_get(request, "form")), out);
    else if (!strcmp(op, "name"))
        json_bool(answer, "named", schema_name(*s, in->message, out));
    else if (!strcmp(op, "reads"))
        compare(request, answer);
    else {
        ASSERT(!strcmp(op, "release"));
        schema_release(*s);
        *s = NULL;
    }
    return strbuf_ok(out) ? 0 : schema_refuse(why, OE_LIMIT, "the text is too long");
}

static void answer_to(const struct jvalue *request, struct json *answer) {
    const struct jvalue *indexes = jvalue_get(request, "message");
    struct message_indexes message = {.count = (int32_t)jvalue_count(indexes)};
    ASSERT(message.count <= MESSAGE_INDEXES_MAX);
    for (int32_t i = 0; i < message.count; i++) message.at[i] = number_of(&indexes->items[i]);
    size_t len;
    uint8_t *bytes = input_of(request, &len);
    struct schema_data in = {message.count ? &message : NULL, bytes, len, flag_of(request, "plain")};
    struct schema_problem why = {""};
    struct strbuf out;
    strbuf_init(&out, BYTES_MAX);

    json_open(answer, '{');
    int err = perform(request, &in, answer, &out, &why);
    ASSERT(err ? why.text[0] != '\0' : strbuf_ok(&out));
    if (err) {
        const char *name = err == OE_MALFORMED ? "MALFORMED" : err == OE_LIMIT ? "LIMIT" : oerr_text(err);
        json_text(answer, "error", name);
        put_text(answer, "why", why.text);
    } else
        json_base64(answer, "out", strbuf_str(&out), out.len);
    json_close(answer, '}');

    strbuf_free(&out);
    free(bytes);
}

int main(void) {
    char *line = NULL;
    size_t cap = 0;
    while (getline(&line, &cap, stdin) > 0) {
        struct arena arena;
        arena_init(&arena, SIZE_MAX / 2);
        const struct jvalue *request =
            jvalue_load(line, strlen(line), (struct jvalue_rules){0}, &arena, NULL);
        ASSERT(request);

        struct json answer;
        json_init(&answer);
        answer_to(request, &answer);
        ASSERT(strbuf_ok(&answer.out));
        puts(answer.out.s);
        fflush(stdout);

        strbuf_free(&answer.out);
        arena_free(&arena);
    }
    for (size_t i = 0; i < schema_count; i++) schema_release(schemas[i]);
    free(schemas);
    free(line);
    return 0;
}
