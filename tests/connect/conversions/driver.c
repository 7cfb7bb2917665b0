/* driver [BOOTSTRAP]: runs the pipelines of pipeline.h. Originals.java does the same with Kafka's classes.
 *
 * Each line of the input is a pipeline with "records". Each line of the output is {"refused": WHY}, or a list
 * with a record, null (dropped) or {"error": WHY} for each. Keys and values are in base64. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/base64.h"
#include "client/schemas/schema_store.h"
#include "pipeline.h"

enum { MEMORY = 256 << 20, REGISTRY_MS = 60000 };

static struct kbytes read_bytes(const struct jvalue *json, struct arena *arena) {
    if (jvalue_is_absent(json)) return KBYTES_NULL;

    struct strbuf bytes;
    strbuf_init(&bytes, MEMORY);
    int err = base64_decode(json->text, json->len, &bytes);
    ASSERT(!err);

    struct kbytes copy = {arena_memdup(arena, bytes.s, bytes.len), (int32_t)bytes.len};
    strbuf_free(&bytes);
    return copy;
}

static int64_t read_number(const struct jvalue *record, const char *name) {
    int64_t number = -1;

    jvalue_integer(jvalue_get(record, name), 0, INT64_MAX, &number);
    return number;
}

static void write_bytes(struct json *out, const char *name, struct kbytes bytes) {
    if (bytes.len < 0)
        json_nil(out, name);
    else
        json_base64(out, name, bytes.p, (size_t)bytes.len);
}

static void write_record(struct json *out, const struct raw_record *raw) {
    json_text(out, "topic", raw->topic);
    json_int(out, "partition", raw->partition);
    json_int(out, "timestamp", raw->timestamp);
    write_bytes(out, "key", raw->key);
    write_bytes(out, "value", raw->value);

    json_open_member(out, "headers", '[');
    for (int i = 0; i < raw->headers_n; i++) {
        json_open(out, '[');
        json_str(out, NULL, raw->headers[i].name);
        write_bytes(out, NULL, raw->headers[i].value);
        json_close(out, ']');
    }
    json_close(out, ']');
}

static void run_record(struct pipeline *pipeline, const struct jvalue *record, struct json *out) {
    const struct jvalue *headers = jvalue_get(record, "headers");
    struct connect_error error;
    struct arena arena;
    arena_init(&arena, MEMORY);

    struct raw_record raw = {
        .topic = jvalue_text(jvalue_get(record, "topic")),
        .partition = (int32_t)read_number(record, "partition"),
        .offset = read_number(record, "offset"),
        .timestamp = read_number(record, "timestamp"),
        .key = read_bytes(jvalue_get(record, "key"), &arena),
        .value = read_bytes(jvalue_get(record, "value"), &arena),
    };
    for (const struct jvalue *pair; (pair = jvalue_item(headers, (size_t)raw.headers_n)); raw.headers_n++)
        raw.headers[raw.headers_n] =
            (struct raw_header){jvalue_kstr(jvalue_item(pair, 0)), read_bytes(jvalue_item(pair, 1), &arena)};

    int err = pipeline_run(pipeline, &raw, &arena, &error);
    if (err || raw.topic) {
        json_open(out, '{');
        if (err)
            json_text(out, err == OE_MALFORMED ? "error" : "failure", error.message);
        else
            write_record(out, &raw);
        json_close(out, '}');
    } else {
        json_nil(out, NULL);
    }
    arena_free(&arena);
}

static void run_pipeline(const struct jvalue *json, struct schema_store *registry, struct json *out) {
    const struct jvalue *records = jvalue_get(json, "records");
    struct connect_error error;

    struct pipeline *pipeline = pipeline_open(json, registry, &error);
    if (!pipeline) {
        json_open(out, '{');
        json_text(out, "refused", error.message);
        json_close(out, '}');
        return;
    }

    json_open(out, '[');
    for (uint32_t i = 0; i < jvalue_count(records); i++) run_record(pipeline, &records->items[i], out);
    json_close(out, ']');
    pipeline_close(pipeline);
}

int main(int argc, char **argv) {
    struct schema_store *registry = NULL;
    if (argc > 1)
        registry = schema_store_create(&(struct schema_store_options){argv[1], .timeout_ms = REGISTRY_MS});

    char *line = NULL;
    size_t room = 0;
    for (ssize_t len; (len = getline(&line, &room, stdin)) > 0;) {
        struct arena arena;
        struct json out;
        arena_init(&arena, MEMORY);
        json_init(&out);

        const struct jvalue *json = jvalue_load(line, (size_t)len, (struct jvalue_rules){0}, &arena, NULL);
        ASSERT(json);
        run_pipeline(json, registry, &out);
        puts(strbuf_str(&out.out));

        strbuf_free(&out.out);
        arena_free(&arena);
    }

    free(line);
    schema_store_free(registry);
    return 0;
}
