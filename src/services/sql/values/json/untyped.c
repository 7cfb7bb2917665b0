#include "services/sql/values/json/untyped.h"

#include <ctype.h>

/* false: there is none. */
static bool skip_digits(const char **at, const char *end) {
    const char *start = *at;
    while (*at < end && isdigit((uint8_t) * *at)) ++*at;
    return *at > start;
}

/* false: the next character is not among these. */
static bool skip_one_of(const char **at, const char *end, const char *characters) {
    bool is_next = *at < end && **at && strchr(characters, **at);
    *at += is_next;
    return is_next;
}

static bool has_leading_zero(const char *at, const char *end) {
    return end - at > 1 && at[0] == '0' && isdigit((uint8_t)at[1]);
}

bool sql_text_is_number(struct kstr text) {
    const char *at = text.s, *end = at + text.len;
    skip_one_of(&at, end, "-");
    if (has_leading_zero(at, end) || !skip_digits(&at, end)) return false;

    bool has_fraction = skip_one_of(&at, end, ".");
    if (has_fraction && !skip_digits(&at, end)) return false;
    if (!skip_one_of(&at, end, "eE")) return at == end;

    bool has_sign = skip_one_of(&at, end, "+-");
    return (has_fraction || has_sign) && skip_digits(&at, end) && at == end;
}

int sql_json_of_number_text(struct kstr text, struct arena *arena, struct sql_value *out,
                            struct sql_error *error) {
    *out = (struct sql_value){.text = text};
    if (sql_text_is_number(text)) return 0;

    const char *at = text.s, *end = at + text.len;
    if (has_leading_zero(at, end) && skip_digits(&at, end) && at == end) {
        out->text = kstr_of(arena_printf(arena, "\"%.*s\"", text.len, text.s));
        return out->text.s ? 0 : sql_fail_memory(error);
    }

    if (sql_value_read(sql_type_of(SQL_NUMERIC), SQL_FORMAT_TEXT, text, &(struct sql_context){0}, arena, out,
                       error))
        return OE_INVALID;
    if (sql_text_is_number(out->text)) return 0;
    return sql_fail(error, "22003", "JSON cannot hold the number %.*s", out->text.len, out->text.s);
}
