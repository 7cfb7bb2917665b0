/* The text and binary forms of SQL's values, which clients send as parameters. What is read must come back
 * the same from both forms. Input: a type's name, a space for text or a colon for binary, and the form. */
#include <string.h>

#include "base/assert.h"
#include "services/sql/values/value.h"
#include "fuzz.h"

enum { MEMORY_MAX = 16 << 20 };

static const struct sql_context context = {.extra_float_digits = 1};

static struct kstr write_value(uint32_t type, enum sql_format format, const struct sql_value *value,
                               struct arena *arena) {
    struct strbuf out;
    strbuf_init(&out, MEMORY_MAX);
    sql_value_write(type, format, value, &context, &out);

    const char *copy = strbuf_ok(&out) ? arena_strndup(arena, strbuf_str(&out), out.len) : NULL;
    struct kstr form = copy ? (struct kstr){copy, (int32_t)out.len} : KSTR_NULL;
    strbuf_free(&out);
    return form;
}

static void check_round_trip(uint32_t type, enum sql_format format, const struct sql_value *value,
                             struct arena *arena) {
    struct sql_value again;
    struct sql_error error;
    struct kstr form = write_value(type, format, value, arena);
    if (form.len < 0) return;

    if (sql_value_read(sql_type_of(type), format, form, &context, arena, &again, &error)) {
        ASSERT(!strcmp(error.state, "53200"));
        return;
    }
    struct kstr second = write_value(type, format, &again, arena);
    ASSERT(second.len < 0 || kstr_equal(form, second));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *input = (const char *)data;
    int32_t end = 0;
    while ((size_t)end < size && input[end] != ' ' && input[end] != ':') end++;
    const struct sql_type_info *info =
        (size_t)end < size ? sql_type_by_name((struct kstr){input, end}) : NULL;
    if (!info) return 0;

    struct arena arena;
    struct sql_value value;
    struct sql_error error;
    arena_init(&arena, MEMORY_MAX);
    enum sql_format format = input[end] == ' ' ? SQL_FORMAT_TEXT : SQL_FORMAT_BINARY;
    struct kstr form = {input + end + 1, (int32_t)size - end - 1};

    if (!sql_value_read(sql_type_of(info->oid), format, form, &context, &arena, &value, &error)) {
        /* As in PostgreSQL, the longest intervals have a text that cannot be read. */
        if (info->oid != SQL_INTERVAL && info->element != SQL_INTERVAL)
            check_round_trip(info->oid, SQL_FORMAT_TEXT, &value, &arena);
        check_round_trip(info->oid, SQL_FORMAT_BINARY, &value, &arena);
    }
    arena_free(&arena);
    return 0;
}
