#include "services/sql/functions/json/fields.h"

#include <stdio.h>
#include <stdlib.h>

#include "services/sql/values/time/iso_text.h"

enum {
    SHORT_FLOAT_MAX = 24, /* characters of a double that is printed in the usual way */
    EXPANDED_MAX = 1500,  /* and with all its digits */
    EXPANDED_DECIMALS = 1074,
};

static int read_iso_time(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_error ignored;
    if (!sql_looks_like_iso_time(arguments[0].text) ||
        sql_value_read(sql_type_of(SQL_TIMESTAMPTZ), SQL_FORMAT_TEXT, arguments[0].text, call->context,
                       call->arena, result, &ignored))
        *result = SQL_NULL;
    return 0;
}

const struct sql_function sql_iso_time_function = {"iso_time", {SQL_TEXT}, SQL_TIMESTAMPTZ, read_iso_time};

static int shorten_float(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = result->text = arguments[0].text;
    size_t len = (size_t)text.len;

    /* A binary fraction always ends with a 5. */
    if (len <= SHORT_FLOAT_MAX || len >= EXPANDED_MAX || text.s[len - 1] != '5' || !memchr(text.s, '.', len))
        return 0;

    char digits[EXPANDED_MAX];
    snprintf(digits, sizeof digits, "%.*s", text.len, text.s);
    struct sql_value real = {.real = strtod(digits, NULL)};
    snprintf(digits, sizeof digits, "%.*f", EXPANDED_DECIMALS, real.real);
    if (strncmp(digits, text.s, len) != 0 || digits[len + strspn(digits + len, "0")]) return 0;

    struct strbuf printed;
    strbuf_init(&printed, EXPANDED_MAX);
    sql_value_write(SQL_FLOAT8, SQL_FORMAT_TEXT, &real, &(struct sql_context){.extra_float_digits = 1},
                    &printed);
    const char *shortest = arena_strndup(call->arena, strbuf_str(&printed), printed.len);
    strbuf_free(&printed);
    if (!shortest) return sql_fail_memory(call->error);
    return sql_value_read(sql_type_of(SQL_NUMERIC), SQL_FORMAT_TEXT, kstr_of(shortest), call->context,
                          call->arena, result, call->error);
}

const struct sql_function sql_shorten_float_function = {
    "shorten_float", {SQL_NUMERIC}, SQL_NUMERIC, shorten_float};
