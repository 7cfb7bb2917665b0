/* to_number. Each digit of the template takes one character of the text, whatever it is, and keeps it if it
 * is a digit. So "12,345" is 1234 by "99999". */
#include <ctype.h>

#include "services/sql/functions/time/number_template.h"
#include "services/sql/values/numeric.h"

#define HAS(template, name) sql_number_template_has(template, SQL_NUMBER_##name)

enum { SHIFTED_SCALE = 16 }; /* V multiplies by a power of ten, which has that scale in PostgreSQL */

struct reading {
    const struct sql_number_template *template;
    struct kstr text;
    int at; /* may pass the end */

    char *number; /* its first character is the sign, or a space */
    int length, before, after;
    bool has_point;
};

/* 0 at the end. */
static char peek(const struct reading *r, int ahead) {
    return r->at + ahead < r->text.len ? r->text.s[r->at + ahead] : 0;
}

static bool is_sign(char c) { return c == '+' || c == '-'; }

static void skip_character(struct reading *r) { r->at += sql_char_size(peek(r, 0)); }

static void skip_if_no_number(struct reading *r) {
    if (peek(r, 0) && !strchr("0123456789.,+-", peek(r, 0))) skip_character(r);
}

static void read_leading_sign(struct reading *r) {
    if (is_sign(peek(r, 0)))
        r->number[0] = peek(r, 0);
    else if (peek(r, 0) == '<' && HAS(r->template, BRACKETS))
        r->number[0] = '-';
    else
        return;
    r->at++;
}

static void read_place(struct reading *r, enum sql_number_pattern pattern) {
    const struct sql_number_template *t = r->template;

    if (peek(r, 0) == ' ') r->at++;
    if (r->number[0] == ' ' && pattern != SQL_NUMBER_POINT && r->before + r->after == 0) read_leading_sign(r);

    char c = peek(r, 0);
    bool is_digit = isdigit((unsigned char)c), is_point = c == '.' && HAS(t, POINT) && !r->has_point;
    if (is_digit && r->has_point && r->after == t->after) return;

    if (is_digit || is_point) r->number[r->length++] = c;
    if (is_digit) *(r->has_point ? &r->after : &r->before) += 1;
    if (is_point) r->has_point = true;
    if (r->number[0] != ' ' || r->before + r->after == 0) return;

    /* A sign after the digits comes early if the text has fewer of them than the template. */
    if (HAS(t, ANCHORED_SIGN)) {
        if ((is_digit || is_point) && is_sign(peek(r, 1))) r->number[0] = r->text.s[++r->at];
    } else if (is_sign(c) && (HAS(t, MINUS) || HAS(t, PLUS) || HAS(t, SIGN))) {
        r->number[0] = c;
    }
}

static void read_placed_sign(struct reading *r, const char *signs) {
    if (strchr(signs, peek(r, 0)))
        r->number[0] = r->text.s[r->at++];
    else
        skip_if_no_number(r);
}

static void read_item(struct reading *r, enum sql_number_pattern pattern) {
    switch (pattern) {
    case SQL_NUMBER_NINE:
    case SQL_NUMBER_ZERO:
    case SQL_NUMBER_POINT:
        read_place(r, pattern);
        r->at++;
        break;
    case SQL_NUMBER_GROUP: r->at += peek(r, 0) == ',' && !HAS(r->template, UNPADDED); break;
    case SQL_NUMBER_LITERAL: skip_character(r); break;
    case SQL_NUMBER_CURRENCY: skip_if_no_number(r); break;
    case SQL_NUMBER_ORDINAL:
        for (int i = 0; i < 2 && !HAS(r->template, POINT); i++) skip_if_no_number(r);
        break;
    case SQL_NUMBER_MINUS: read_placed_sign(r, "-"); break;
    case SQL_NUMBER_PLUS: read_placed_sign(r, "+"); break;
    case SQL_NUMBER_SIGN: read_placed_sign(r, "+-"); break;
    default: break;
    }
}

static int finish_number(struct sql_call *call, const struct reading *r, struct kstr *number) {
    const struct sql_number_template *t = r->template;
    if (sql_numeric_read((struct kstr){r->number, r->length}, call->arena, number, call->error))
        return OE_INVALID;

    int precision = t->before + t->shift + r->after;
    if (sql_numeric_fit(*number, (precision << 16 | r->after) + 4, call->arena, number, call->error))
        return OE_INVALID;
    if (!HAS(t, SHIFT)) return 0;

    const char *text = arena_printf(call->arena, "%.*se-%d", number->len, number->s, t->shift);
    if (!text) return sql_fail_memory(call->error);
    if (sql_numeric_read(kstr_of(text), call->arena, number, call->error)) return OE_INVALID;
    return sql_numeric_round(*number, SHIFTED_SCALE, SQL_ROUND_HALF_AWAY, call->arena, number, call->error);
}

static int to_number(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (arguments[1].text.len == 0) {
        *result = SQL_NULL;
        return 0;
    }
    const struct sql_number_template *t = sql_number_template_of_call(call, arguments[1].text);
    if (!t) return OE_INVALID;

    if (HAS(t, ROMAN) || HAS(t, EXPONENT))
        return sql_fail(call->error, "0A000", "\"%s\" not supported for input",
                        HAS(t, ROMAN) ? "RN" : "EEEE");
    if (t->after > 1000)
        return sql_fail(call->error, "0A000", "more than 1000 digits after the point are not supported");

    struct reading r = {t, arguments[0].text, .number = arena_alloc(call->arena, (size_t)t->n + 1),
                        .length = 1};
    if (!r.number) return sql_fail_memory(call->error);
    r.number[0] = ' ';

    for (int i = 0; i < t->n && peek(&r, 0); i++) read_item(&r, t->items[i].pattern);
    return finish_number(call, &r, &result->text);
}

static const struct sql_function rows[] = {
    {"to_number", {SQL_TEXT, SQL_TEXT}, SQL_NUMERIC, to_number},
};

const struct sql_function_list sql_number_from_char_functions = SQL_FUNCTION_LIST(rows);
