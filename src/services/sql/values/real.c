/* The texts of float4 and float8. */
#include "base/real_text.h"
#include "services/sql/values/scalar.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

int sql_real_read(uint32_t type, struct kstr text, struct arena *arena, double *out,
                  struct sql_error *error) {
    struct kstr number = sql_strip_spaces(text);
    if (number.len == 0) return sql_fail_syntax(error, type, text);

    char *copy = arena_strndup(arena, number.s, (size_t)number.len), *end;
    if (!copy) return sql_fail_memory(error);

    errno = 0;
    *out = type == SQL_FLOAT4 ? strtof(copy, &end) : strtod(copy, &end);
    if (errno == ERANGE && (*out == 0 || isinf(*out)))
        return sql_fail(error, "22003", "\"%s\" is out of range for type %s", copy, sql_type_label(type));
    return end == copy + number.len ? 0 : sql_fail_syntax(error, type, text);
}

void sql_real_write(uint32_t type, double value, int extra_digits, struct strbuf *out) {
    int digits = type == SQL_FLOAT4 ? FLT_DIG : DBL_DIG;
    unsigned flags = REAL_POSTGRES | (type == SQL_FLOAT4 ? REAL_FLOAT : REAL_DOUBLE);
    char text[REAL_TEXT];
    if (isnan(value)) {
        strbuf_adds(out, "NaN");
        return;
    }

    if (signbit(value)) strbuf_adds(out, "-");
    value = type == SQL_FLOAT4 ? fabsf((float)value) : fabs(value);
    if (isinf(value))
        strbuf_adds(out, "Infinity");
    else if (value == 0)
        strbuf_adds(out, "0");
    else if (extra_digits > 0)
        strbuf_adds(out, real_text_c(value, flags, text));
    else
        strbuf_addf(out, "%.*g", digits + extra_digits > 1 ? digits + extra_digits : 1, value);
}
