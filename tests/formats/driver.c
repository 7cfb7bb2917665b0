/* data/formats/schema.h for tests in other languages: a request is a line of JSON on stdin, its answer a line
 * on stdout. driver.py shows the requests. A schema is named by the id that `parse` gave it; texts and data
 * travel in base64, so that they can hold any bytes. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/formats/format.h"

enum { BYTES_MAX = 1 << 30 };

static struct schema **schemas; /* by id; NULL once released */
static size_t schema_count;

static struct schema **place_of(const json_t *request, const char *key) {
    const json_t *id = json_object_get(request, key);
    ASSERT(json_is_integer(id) && (size_t)json_integer_value(id) < schema_count);
    return &schemas[json_integer_value(id)];
}

static int number_of(const json_t *request, const char *key) {
    return (int)json_integer_value(json_object_get(request, key));
}

static bool flag_of(const json_t *request, const char *key) {
    return json_is_true(json_object_get(request, key));
}

static json_t *in_base64(const char *bytes, size_t len) {
    struct strbuf b;
    strbuf_init(&b, SIZE_MAX / 2);
    base64_add(&b, bytes, len);
    json_t *text = json_string(strbuf_str(&b));
    strbuf_free(&b);
    return text;
}

static json_t *text_of(const char *s) { return in_base64(s, strlen(s)); }

/* In memory of exactly their size, so that a sanitizer sees a read beyond them. The caller frees them. */
static uint8_t *input_of(const json_t *request, size_t *len) {
    const json_t *text = json_object_get(request, "in");
    struct strbuf b;
    strbuf_init(&b, BYTES_MAX);
    int err = text ? base64_decode(json_string_value(text), json_string_length(text), &b) : 0;
    ASSERT(!err && strbuf_ok(&b));
    *len = b.len;
    uint8_t *bytes = memcpy(xmalloc(b.len ? b.len : 1), strbuf_str(&b), b.len);
    strbuf_free(&b);
    return bytes;
}

static int parse(const json_t *request, const struct schema_data *in, json_t *answer,
                 struct schema_problem *why) {
    const json_t *list = json_object_get(request, "references");
    size_t count = json_array_size(list);
    struct schema_reference *references = xcalloc(count + 1, sizeof *references);
    for (size_t i = 0; i < count; i++) {
        const json_t *r = json_array_get(list, i);
        references[i].name = json_string_value(json_object_get(r, "name"));
        references[i].schema = *place_of(r, "id");
    }
    struct schema_source source = {.type = (enum schema_type)number_of(request, "type"),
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
    json_object_set_new(answer, "id", json_integer((json_int_t)schema_count));
    json_object_set_new(answer, "size", json_integer((json_int_t)schema_size(s)));
    schemas[schema_count++] = s;
    return 0;
}

static void note_conflict(void *list, const struct schema_conflict *c) {
    json_array_append_new(list, json_pack("[ooo]", text_of(c->rule), text_of(c->path), text_of(c->text)));
}

static void compare(const json_t *request, json_t *answer) {
    const struct schema *reader = *place_of(request, "id"), *writer = *place_of(request, "writer");
    json_t *conflicts = json_array();
    struct schema_conflicts to = {note_conflict, conflicts, flag_of(request, "reader_is_new")};
    bool reads = schema_reads(reader, writer, &to);
    ASSERT(reads == !json_array_size(conflicts));
    ASSERT(reads == schema_reads(reader, writer, &(struct schema_conflicts){0}));
    json_object_set_new(answer, "conflicts", conflicts);
}

/* Prints the fields that schema_read_fields gives for the names of the request. */
static int read_fields(const struct schema *s, const json_t *names, const struct schema_data *in,
                       struct strbuf *out, struct schema_problem *why) {
    struct field_set wanted = {0};
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        field_set_add(&wanted, json_string_value(name), json_string_length(name));
    }

    struct arena arena;
    struct jvalue fields;
    arena_init(&arena, BYTES_MAX);
    int err = schema_read_fields(s, in, &wanted, &arena, &fields, why);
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

static int perform(const json_t *request, const struct schema_data *in, json_t *answer, struct strbuf *out,
                   struct schema_problem *why) {
    const char *op = json_string_value(json_object_get(request, "op"));
    if (!strcmp(op, "parse")) return parse(request, in, answer, why);
    struct schema **s = place_of(request, "id");
    if (!strcmp(op, "check")) return schema_check(*s, in, why);
    if (!strcmp(op, "encode")) return schema_encode(*s, in, out, why);
    if (!strcmp(op, "fields")) return read_fields(*s, json_object_get(request, "names"), in, out, why);
    if (!strcmp(op, "decode")) {
        check_fields(*s, in);
        return schema_decode(*s, in, in->plain ? JSON_PLAIN : JSON_STANDARD, out, why);
    }
    if (!strcmp(op, "print"))
        schema_print(*s, (enum schema_form)number_of(request, "form"), out);
    else if (!strcmp(op, "name"))
        json_object_set_new(answer, "named", json_boolean(schema_name(*s, in->message, out)));
    else if (!strcmp(op, "reads"))
        compare(request, answer);
    else {
        ASSERT(!strcmp(op, "release"));
        schema_release(*s);
        *s = NULL;
    }
    return strbuf_ok(out) ? 0 : schema_refuse(why, OE_LIMIT, "the text is too long");
}

static json_t *answer_to(const json_t *request) {
    const json_t *indexes = json_object_get(request, "message");
    struct message_indexes message = {.count = (int32_t)json_array_size(indexes)};
    ASSERT(message.count <= MESSAGE_INDEXES_MAX);
    for (int32_t i = 0; i < message.count; i++)
        message.at[i] = (int32_t)json_integer_value(json_array_get(indexes, (size_t)i));
    size_t len;
    uint8_t *bytes = input_of(request, &len);
    struct schema_data in = {message.count ? &message : NULL, bytes, len, flag_of(request, "plain")};
    struct schema_problem why = {""};
    struct strbuf out;
    strbuf_init(&out, BYTES_MAX);
    json_t *answer = json_object();
    int err = perform(request, &in, answer, &out, &why);
    ASSERT(err ? why.text[0] != '\0' : strbuf_ok(&out));
    if (err) {
        const char *name = err == OE_MALFORMED ? "MALFORMED" : err == OE_LIMIT ? "LIMIT" : oerr_text(err);
        json_object_set_new(answer, "error", json_string(name));
        json_object_set_new(answer, "why", text_of(why.text));
    } else
        json_object_set_new(answer, "out", in_base64(strbuf_str(&out), out.len));
    strbuf_free(&out);
    free(bytes);
    return answer;
}

int main(void) {
    char *line = NULL;
    size_t cap = 0;
    while (getline(&line, &cap, stdin) > 0) {
        json_t *request = json_loads(line, 0, NULL);
        ASSERT(request);
        json_t *answer = answer_to(request);
        json_dumpf(answer, stdout, JSON_COMPACT);
        putchar('\n');
        fflush(stdout);
        json_decref(answer);
        json_decref(request);
    }
    for (size_t i = 0; i < schema_count; i++) schema_release(schemas[i]);
    free(schemas);
    free(line);
    return 0;
}
