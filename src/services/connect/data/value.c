#include "services/connect/data/value.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/sort.h"

struct connect_value *connect_value_open(enum connect_type type, size_t n, struct arena *arena,
                                         struct connect_value *out) {
    struct connect_value *items = n <= INT32_MAX ? arena_calloc(arena, n, sizeof *items) : NULL;

    if (items) *out = (struct connect_value){type, .items = items, .n = (int32_t)n};
    return items;
}

int connect_keep_text(struct strbuf *text, struct arena *arena, struct kstr *out,
                      struct connect_error *error) {
    *out =
        (struct kstr){strbuf_ok(text) ? arena_memdup(arena, text->s, text->len) : NULL, (int32_t)text->len};
    strbuf_free(text);
    return out->s ? 0 : connect_fail_size(error);
}

int connect_fail_within(struct connect_error *error, int code, const char *field) {
    return connect_fail(error, code, "Field '%s': %s", field, error->message);
}

int connect_check_names(struct kstr *names, size_t n, struct connect_error *error) {
    if (n < 2) return 0;

    sort_values(names, n);
    for (size_t i = 1; i < n; i++)
        if (kstr_equal(names[i - 1], names[i]))
            return connect_fail(error, OE_MALFORMED, "Two fields would have the name '%.*s'.", names[i].len,
                                names[i].s);
    return 0;
}

int connect_schema_finish(struct connect_schemas *pool, const struct connect_schema *draft,
                          const struct connect_schema **out, struct connect_error *error) {
    *out = connect_schema_keep(pool, draft);
    if (!*out) return connect_fail_size(error);
    if (draft->fields_n < 2) return 0;

    struct kstr *names = xcalloc((size_t)draft->fields_n, sizeof *names);
    for (int i = 0; i < draft->fields_n; i++) names[i] = kstr_of(draft->fields[i].name);
    int err = connect_check_names(names, (size_t)draft->fields_n, error);
    free(names);
    return err;
}

const struct connect_schema *connect_schema_logical(struct connect_schemas *pool,
                                                    enum connect_logical logical, int32_t scale) {
    char digits[16];
    snprintf(digits, sizeof digits, "%d", scale);
    const struct connect_parameter parameter = {"scale", digits};
    struct connect_schema draft = {CONNECT_BYTES, .name = CONNECT_DECIMAL, .parameters = &parameter,
                                   .parameters_n = 1};

    if (logical == CONNECT_AS_DATE) draft = (struct connect_schema){CONNECT_INT32, .name = CONNECT_DATE};
    if (logical == CONNECT_AS_TIME) draft = (struct connect_schema){CONNECT_INT32, .name = CONNECT_TIME};
    if (logical == CONNECT_AS_TIMESTAMP)
        draft = (struct connect_schema){CONNECT_INT64, .name = CONNECT_TIMESTAMP};
    draft.version = 1;
    return connect_schema_keep(pool, &draft);
}

const struct connect_schema *connect_schema_optional(struct connect_schemas *pool,
                                                     const struct connect_schema *schema, bool is_optional) {
    if (!schema || schema->is_optional == is_optional) return schema;

    struct connect_schema draft = *schema;
    draft.is_optional = is_optional;
    return connect_schema_keep(pool, &draft);
}
