/* JSON Schema. The input is three lines: two schemas, of which the second may refer to the first as "a", and
 * a value. A schema's text is stable, and a conflict is told exactly when there is one. */
#include <string.h>

#include "base/assert.h"
#include "data/formats/schema.h"
#include "fuzz.h"

static struct schema_data next_line(const uint8_t **at, const uint8_t *end) {
    const uint8_t *from = *at, *stop = from < end ? memchr(from, '\n', (size_t)(end - from)) : NULL;
    *at = stop ? stop + 1 : end;
    return (struct schema_data){.bytes = from, .len = (size_t)((stop ? stop : end) - from)};
}

static struct schema *parse(const void *text, size_t len, struct schema *other) {
    struct schema_reference reference = {"a", other};
    struct schema_source source = {SCHEMA_JSON, text, len, &reference, other != NULL};
    struct schema_problem why = {""};
    struct schema *s = NULL;
    int err = schema_parse(&source, &s, &why);
    ASSERT(err ? why.text[0] != '\0' : s != NULL);
    return s;
}

static void use(struct schema *s, struct schema *other, const struct schema_data *value) {
    struct strbuf text, again;
    struct schema_problem why;
    strbuf_init(&text, SIZE_MAX / 2);
    strbuf_init(&again, SIZE_MAX / 2);
    schema_print(s, FORM_CANONICAL, &text);
    struct schema *same = parse(text.s, text.len, other);
    ASSERT(same);
    schema_print(same, FORM_CANONICAL, &again);
    ASSERT(!strcmp(text.s, again.s));
    schema_decode(s, value, JSON_STANDARD, &text, &why);
    schema_release(same);
    strbuf_free(&text);
    strbuf_free(&again);
}

static void count(void *told, const struct schema_conflict *conflict) { ++*(int *)told; }

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *end = data + size;
    struct schema_data first = next_line(&data, end), second = next_line(&data, end),
                       value = next_line(&data, end);
    struct schema *s[2] = {parse(first.bytes, first.len, NULL)};
    s[1] = parse(second.bytes, second.len, s[0]);
    for (int i = 0; i < 2; i++) {
        if (s[i]) use(s[i], i ? s[0] : NULL, &value);
        if (!s[0] || !s[1]) continue;
        int told = 0;
        bool reads = schema_reads(s[i], s[!i], &(struct schema_conflicts){count, &told, i});
        ASSERT(reads == !told);
    }
    schema_release(s[0]);
    schema_release(s[1]);
    return 0;
}
