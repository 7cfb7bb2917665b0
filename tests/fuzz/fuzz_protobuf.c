/* Protobuf: a schema, a line "--", then a record or its JSON. A schema that begins with a newline is a raw
 * descriptor, since that byte is the tag of its name. Whatever is accepted survives being stored and served,
 * and can read itself; a record that decodes can be encoded again. */
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/err.h"
#include "data/formats/schema.h"
#include "fuzz.h"

enum { OUTPUT_MAX = 16 << 20 };

static struct schema *parse(const struct strbuf *text) {
    struct schema *s = NULL;
    struct schema_problem why = {""};
    int err = schema_parse(&(struct schema_source){SCHEMA_PROTOBUF, strbuf_str(text), text->len}, &s, &why);
    ASSERT(err ? *why.text : s != NULL);
    return s;
}

static struct strbuf printed(const struct schema *s, enum schema_form form) {
    struct strbuf text;
    strbuf_init(&text, OUTPUT_MAX);
    schema_print(s, form, &text);
    return text;
}

/* The text in the form `written` is a schema, which has the same text as `s` in the form `compared`. */
static void check_form(const struct schema *s, enum schema_form written, enum schema_form compared,
                       bool is_equal) {
    struct strbuf text = printed(s, written), wanted = printed(s, compared);
    struct schema *again = parse(&text);
    ASSERT(again);
    struct strbuf got = printed(again, compared);
    ASSERT(!is_equal || !strcmp(strbuf_str(&got), strbuf_str(&wanted)));
    ASSERT(schema_reads(again, s, &(struct schema_conflicts){0}));
    schema_release(again);
    strbuf_free(&text);
    strbuf_free(&wanted);
    strbuf_free(&got);
}

static void check_data(const struct schema *s, const struct schema_data *data) {
    struct schema_problem why;
    struct strbuf json, record;
    strbuf_init(&json, OUTPUT_MAX);
    strbuf_init(&record, OUTPUT_MAX);
    if (!schema_encode(s, data, &record, &why))
        ASSERT(!schema_check(s, &(struct schema_data){NULL, (const uint8_t *)record.s, record.len}, &why));
    if (!schema_decode(s, data, JSON_PLAIN, &json, &why)) {
        ASSERT(!schema_check(s, data, &why));
        strbuf_reset(&record);
        int err = schema_encode(s, &(struct schema_data){NULL, (const uint8_t *)json.s, json.len, true},
                                &record, &why);
        /* Only a map's entry can lack a message, whose required fields JSON then asks for. */
        ASSERT(!err || err == OE_LIMIT || strstr(why.text, "required"));
    }
    strbuf_free(&json);
    strbuf_free(&record);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *line = size ? memmem(data, size, "\n--\n", 4) : NULL;
    size_t len = line ? (size_t)(line - data) : size;
    struct strbuf text;
    strbuf_init(&text, OUTPUT_MAX);
    if (len && *data == '\n')
        base64_add(&text, data, len);
    else if (len)
        strbuf_add(&text, data, len);
    struct schema *s = parse(&text);
    if (s) {
        check_form(s, FORM_CANONICAL, FORM_MEANING, true);
        check_form(s, FORM_NORMALIZED, FORM_NORMALIZED, true);
        check_form(s, FORM_SERIALIZED, FORM_MEANING, false); /* it lacks the options that nothing explains */
        if (line) check_data(s, &(struct schema_data){NULL, line + 4, size - len - 4});
    }
    schema_release(s);
    strbuf_free(&text);
    return 0;
}
