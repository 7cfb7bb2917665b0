/* Avro. The input is a schema, a NUL, and bytes that are tried as data, as JSON, and as a second schema.
 * Whatever is accepted must survive its round trip. */
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "data/formats/avro/types.h"
#include "fuzz.h"

enum { OUT_MAX = 1 << 20 };

static struct schema *parse(const void *text, size_t len, struct schema *reference) {
    struct schema_reference r = {"r", reference};
    struct schema_problem why;
    struct schema *s;
    return schema_parse(&(struct schema_source){SCHEMA_AVRO, text, len, &r, !!reference}, &s, &why) ? NULL
                                                                                                    : s;
}

static struct schema_data data_of(const struct strbuf *b, bool plain) {
    return (struct schema_data){NULL, (const uint8_t *)strbuf_str(b), b->len, plain};
}

static void try_texts(const struct schema *s, struct schema *reference) {
    for (enum schema_form form = FORM_CANONICAL; form <= FORM_MEANING; form++) {
        struct strbuf text;
        strbuf_init(&text, OUT_MAX);
        schema_print(s, form, &text);
        bool is_whole = form == FORM_RESOLVED || form == FORM_MEANING;
        struct schema *again = parse(text.s, text.len, is_whole ? NULL : reference);
        ASSERT(again || !strbuf_ok(&text));
        schema_release(again);
        strbuf_free(&text);
    }
}

static void try_data(const struct schema *s, const struct schema_data *data) {
    struct schema_problem why;
    int checked = schema_check(s, data, &why);
    struct avro_schema walked = *avro_of(s); /* what the program accepts, the walk must not call wrong */
    walked.program = NULL;
    int walk = schema_check(&walked.base, data, &why);
    ASSERT(walk == checked || walk == OE_LIMIT);
    for (enum json_style style = JSON_STANDARD; style <= JSON_PLAIN; style++) {
        struct strbuf json, bytes;
        strbuf_init(&json, OUT_MAX);
        strbuf_init(&bytes, OUT_MAX);
        int err = schema_decode(s, data, style, &json, &why);
        ASSERT(err == checked || err == OE_LIMIT);
        struct schema_data shown = data_of(&json, style == JSON_PLAIN);
        /* A decimal may have more digits than its type allows, and then its plain form is refused. */
        if (!err) ASSERT(schema_encode(s, &shown, &bytes, &why) != OE_MALFORMED || style == JSON_PLAIN);
        strbuf_free(&json);
        strbuf_free(&bytes);
    }
}

static void try_json(const struct schema *s, struct schema_data json) {
    for (int plain = 0; plain < 2; plain++) {
        struct schema_problem why;
        struct strbuf bytes;
        strbuf_init(&bytes, OUT_MAX);
        json.plain = plain;
        int err = schema_encode(s, &json, &bytes, &why);
        struct schema_data data = data_of(&bytes, false);
        ASSERT(err || schema_check(s, &data, &why) != OE_MALFORMED);
        if (!err) try_data(s, &data);
        strbuf_free(&bytes);
    }
}

static void hear(void *count, const struct schema_conflict *c) {
    *(size_t *)count += strlen(c->rule) + strlen(c->path) + strlen(c->text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    size_t len = strnlen((const char *)data, size), skipped = len + (len < size), heard = 0;
    struct schema *s = parse(data, len, NULL);
    if (!s) return 0;
    struct schema_data rest = {NULL, data + skipped, size - skipped};
    try_texts(s, NULL);
    try_data(s, &rest);
    try_json(s, rest);
    struct schema *other = parse(rest.bytes, rest.len, NULL), *user = parse(rest.bytes, rest.len, s);
    if (other) ASSERT(schema_reads(s, other, &(struct schema_conflicts){hear, &heard}) == !heard);
    if (user) try_texts(user, s);
    schema_release(other);
    schema_release(user);
    schema_release(s);
    return 0;
}
