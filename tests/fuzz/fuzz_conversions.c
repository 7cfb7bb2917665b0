/* JSON with schemas, through transformations and out again. Input: a pipeline (tests/connect/conversions),
 * and after each NUL a value, which is also its record's key and header. What JsonConverter writes must be
 * JSON. */
#include <string.h>

#include "base/assert.h"
#include "fuzz.h"
#include "tests/connect/conversions/pipeline.h"

enum { MEMORY = 16 << 20 };

static void run_record(struct pipeline *pipeline, struct kbytes bytes, bool writes_json) {
    struct raw_record raw = {"db.public.t", 1, 2, 1709211855123, bytes, bytes, {{KSTR("h"), bytes}}, 1};
    struct connect_error error = {""};
    struct arena arena;
    arena_init(&arena, MEMORY);

    int err = pipeline_run(pipeline, &raw, &arena, &error);
    ASSERT(!err || (err == OE_MALFORMED && error.message[0]));

    struct jvalue json;
    if (!err && raw.topic && raw.value.len >= 0 && writes_json)
        ASSERT(jvalue_parse((const char *)raw.value.p, (size_t)raw.value.len, &arena, &json, NULL) !=
               OE_MALFORMED);
    arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = size ? (const char *)data : "";
    size_t at = strnlen(text, size);
    struct connect_error error;
    struct arena arena;
    arena_init(&arena, MEMORY);

    const struct jvalue *json = jvalue_load(text, at, (struct jvalue_rules){0}, &arena, NULL);
    struct pipeline *pipeline = json ? pipeline_open(json, NULL, &error) : NULL;
    if (pipeline) {
        bool writes_json =
            strstr(jvalue_text(jvalue_get(jvalue_get(json, "write"), "class")), "Json") != NULL;
        while (at < size) {
            size_t len = strnlen(text + at + 1, size - at - 1);
            run_record(pipeline, len ? (struct kbytes){data + at + 1, (int32_t)len} : KBYTES_NULL,
                       writes_json);
            at += 1 + len;
        }
        pipeline_close(pipeline);
    }

    arena_free(&arena);
    return 0;
}
