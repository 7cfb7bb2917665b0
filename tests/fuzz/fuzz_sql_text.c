/* SQL's functions on texts and JSON, with their patterns, formats and paths. Input: three arguments,
 * separated by NULs. Each function whose types they have is called. A text that it gives must be UTF-8,
 * and jsonb must be canonical. */
#include "base/assert.h"
#include "base/charset.h"
#include "services/sql/functions/lists.h"
#include "fuzz.h"

enum { FIELDS = 3, INPUT_MAX = 512, MEMORY_MAX = 256 << 10 };

static const struct sql_context context = {.extra_float_digits = 1};

static void check_value(uint32_t type, const struct sql_value *value, struct arena *arena) {
    if (value->is_null || (type != SQL_TEXT && type != SQL_JSON && type != SQL_JSONB)) return;

    struct kstr text = value->text;
    ASSERT(charset_is_utf8(text.s, (size_t)text.len) && !memchr(text.s, 0, (size_t)text.len));

    struct sql_value again;
    struct sql_error error;
    if (sql_value_read(sql_type_of(type), SQL_FORMAT_TEXT, text, &context, arena, &again, &error))
        ASSERT(error.state[0] == '5'); /* a limit */
    else
        ASSERT(kstr_equal(again.text, text));
}

static void check_result(const struct sql_function *function, const struct sql_value *result,
                         struct arena *arena) {
    uint32_t type = function->result;
    if (!(function->flags & SQL_RETURNS_SET)) {
        if (type != SQL_TEXT_ARRAY) {
            check_value(type, result, arena);
            return;
        }
        type = SQL_TEXT;
    }
    for (int32_t i = 0; !result->is_null && i < result->array.n; i++)
        check_value(type, &result->array.items[i], arena);
}

static void call_function(const struct sql_function *function, const struct kstr *fields) {
    struct arena arena;
    struct sql_error error;
    struct sql_value arguments[SQL_SIGNATURE_MAX], result = {0};
    struct sql_call call = {
        function,        function->arguments, .result = sql_type_of(function->result), .context = &context,
        .arena = &arena, .error = &error};
    arena_init(&arena, MEMORY_MAX);

    int err = 0;
    for (int i = 0; i < SQL_SIGNATURE_MAX && function->arguments[i] && !err; i++) {
        uint32_t type = function->arguments[i];
        bool is_polymorphic =
            type == SQL_ANY || type == SQL_ANYELEMENT || type == SQL_ANYARRAY || type == SQL_ANYNONARRAY;
        err = is_polymorphic ||
              sql_value_read(sql_type_of(type), SQL_FORMAT_TEXT, fields[i < FIELDS ? i : FIELDS - 1],
                             &context, &arena, &arguments[i], &error);
        call.arguments_n++;
    }
    if (!err && !function->code(&call, arguments, &result)) check_result(function, &result, &arena);

    if (call.kept) call.free_kept(call.kept);
    arena_free(&arena);
}

/* Its values may have any type, so its row does not name one. */
static void call_format(const struct kstr *fields) {
    for (int i = 0; i < sql_printing_functions.n; i++) {
        struct sql_function row = sql_printing_functions.rows[i];
        row.arguments[1] = row.arguments[2] = SQL_TEXT;
        if (!strcmp(row.name, "format")) call_function(&row, fields);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct sql_function_list *const lists[] = {
        &sql_bytes_functions,       &sql_letter_functions,
        &sql_like_functions,        &sql_printing_functions,
        &sql_regexp_functions,      &sql_string_functions,
        &sql_json_access_functions, &sql_json_build_functions,
        &sql_json_change_functions, &sql_json_containment_functions,
        &sql_json_path_functions,   &sql_json_casts,
    };
    if (!size || size > INPUT_MAX || !charset_is_utf8(data, size)) return 0;

    struct kstr fields[FIELDS];
    const char *at = (const char *)data, *end = at + size;
    for (int i = 0; i < FIELDS; i++) {
        fields[i] = (struct kstr){at, (int32_t)strnlen(at, (size_t)(end - at))};
        at += fields[i].len;
        if (at < end) at++;
    }

    for (size_t i = 0; i < sizeof lists / sizeof(struct sql_function_list *); i++)
        for (int k = 0; k < lists[i]->n; k++)
            if (lists[i]->rows[k].code) call_function(&lists[i]->rows[k], fields);
    call_format(fields);
    return 0;
}
