/* A body of a REST request: its encoding, its JSON, and each conversion of its members. */
#include <string.h>

#include "base/assert.h"
#include "fuzz.h"
#include "services/http/lenient.h"

enum { MEMORY = 16 << 20 };

static void convert(const struct jvalue *x, struct arena *a) {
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

static struct kstr print(const struct jvalue *x, struct strbuf *out) {
    strbuf_init(out, MEMORY);
    jvalue_print(x, JPRINT_AS_WRITTEN, out);
    return (struct kstr){strbuf_str(out), (int32_t)out->len};
}

/* A record's data is taken from the text, so the text must have what the parser has found. */
static void compare_with_text(const struct jmember *member, struct kstr body, struct arena *a) {
    struct strbuf typed, first, second;
    strbuf_init(&typed, MEMORY);
    jvalue_print_source(body, member->offset, &typed);
    lenient_replace_surrogates(typed.s, typed.len);

    const struct jvalue *again = lenient_parse((struct kstr){typed.s, (int32_t)typed.len}, false, a, NULL);
    ASSERT(again && kstr_equal(print(&member->value, &first), print(again, &second)));
    strbuf_free(&typed);
    strbuf_free(&first);
    strbuf_free(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena a;
    arena_init(&a, SIZE_MAX);
    char *copy = arena_calloc(&a, size + 1, 1);
    if (size) memcpy(copy, data, size);

    struct kstr body = lenient_utf8((struct kstr){copy, (int32_t)size}, &a);
    const struct jvalue *parsed = lenient_parse(body, false, &a, NULL);
    const struct jvalue *with_strings = lenient_parse(body, true, &a, NULL);
    ASSERT(!parsed == !with_strings);
    convert(jvalue_get(parsed, "data"), &a);
    convert(jvalue_get(with_strings, "data"), &a);

    struct jvalue name = jvalue_string("data");
    const struct jmember *member = jvalue_member(parsed, &name);
    if (member) compare_with_text(member, body, &a);
    arena_free(&a);
    return 0;
}
