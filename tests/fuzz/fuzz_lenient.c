/* A body of a REST request: its encoding, its JSON, and each conversion of its members. */
#include <string.h>

#include "base/assert.h"
#include "base/json/json_typed.h"
#include "fuzz.h"
#include "services/http/lenient.h"

enum { MEMORY = 16 << 20 };

static void convert(json_t *x, struct arena *a) {
    struct strbuf bytes;
    struct kstr text;
    int64_t number;
    bool truth;
    strbuf_init(&bytes, MEMORY);
    lenient_is_absent(x);
    lenient_integer(x, &number);
    lenient_boolean(x, &truth);
    lenient_text(x, a, &text);
    lenient_time(x, 0, &number);
    lenient_base64(x, &bytes);
    lenient_bytes(x, &bytes);
    lenient_stray_member(x, "value key partition_id");
    strbuf_free(&bytes);
}

/* A record's data is taken from the text, so the text must have what the parser has found. */
static void compare_with_text(const json_t *member, struct kstr typed) {
    json_error_t why;
    ASSERT(!member == (typed.len < 0));
    json_t *again = member ? lenient_parse(typed, JSON_DECODE_ANY | JSON_ALLOW_NUL, &why) : NULL;
    ASSERT(!member || json_equal(member, again));
    json_decref(again);
}

static void quote_numbers(struct kstr body) {
    struct strbuf quoted;
    json_error_t why;
    strbuf_init(&quoted, MEMORY);
    lenient_quote_numbers(body, &quoted);
    json_t *parsed = lenient_parse((struct kstr){quoted.s, (int32_t)quoted.len}, JSON_ALLOW_NUL, &why);
    ASSERT(parsed);
    json_decref(parsed);
    strbuf_free(&quoted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena a;
    json_error_t why;
    arena_init(&a, MEMORY);
    char *copy = arena_calloc(&a, size + 1, 1);
    if (size) memcpy(copy, data, size);

    struct kstr body = lenient_utf8((struct kstr){copy, (int32_t)size}, &a);
    json_t *parsed = lenient_parse(body, JSON_ALLOW_NUL, &why);
    if (json_is_object(parsed)) {
        json_t *member = json_object_get(parsed, "data");
        convert(member, &a);
        compare_with_text(member, json_typed_member((struct kstr){strchr(body.s, '{'), body.len}, "data"));
        quote_numbers(body);
    }
    json_decref(parsed);
    arena_free(&a);
    return 0;
}
