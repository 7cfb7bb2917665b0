/* to_char of numbers.
 *
 * A number is first rounded to the template's scale, as a text. That text is then laid into the template's
 * places, which are its digits and its point, so that the points meet. The places before the text are
 * padding. */
#include <ctype.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "services/sql/functions/time/number_template.h"
#include "services/sql/values/numeric.h"

#define HAS(template, name) sql_number_template_has(template, SQL_NUMBER_##name)

struct layout {
    const struct sql_number_template *template;
    bool is_unpadded, is_negative;
    struct kstr digits; /* without the sign */
    int after;          /* a float may have fewer digits than the template */
    const char *roman;

    int padding, place;
    int last_shown; /* the index in `digits` after which FM drops zeros; -1: it drops none */
    char sign;      /* what is still to come before the first digit, or 0 */
    char last_sign; /* and after the last one */
    int last_place; /* which last_sign follows */
    bool has_digit; /* the last place has shown one */
    char *at, *cut; /* cut: where the digits ran out, which ends PostgreSQL's result */
};

static char *add_text(char *at, struct kstr text) {
    memcpy(at, text.s, (size_t)text.len);
    return at + text.len;
}

static int whole_length(struct kstr digits) {
    const char *point = memchr(digits.s, '.', (size_t)digits.len);
    return point ? (int)(point - digits.s) : digits.len;
}

/* A number that does not fit: all digits are #, around a point at that index. */
static int fill_with_marks(struct sql_call *call, int length, int point, struct kstr *out) {
    char *text = arena_alloc(call->arena, (size_t)length);
    if (!text) return sql_fail_memory(call->error);

    memset(text, '#', (size_t)length);
    text[point] = '.';
    *out = (struct kstr){text, length};
    return 0;
}

/* ---- places ---- */

static void choose_signs(struct layout *l) {
    const struct sql_number_template *t = l->template;
    char plain = l->is_negative ? '-' : '+', blank = l->is_unpadded ? 0 : ' ';

    if (HAS(t, ANCHORED_SIGN)) {
        bool is_leading = t->before_sign >= 0 && t->before_sign < t->before + t->shift;
        *(is_leading ? &l->sign : &l->last_sign) = plain;
    } else if (HAS(t, BRACKETS)) {
        l->sign = l->is_negative ? '<' : blank;
        l->last_sign = l->is_negative ? '>' : blank;
    } else if (!HAS(t, MINUS) && !HAS(t, SIGN)) {
        l->sign = l->is_negative ? '-' : blank;
    }
}

static void choose_last_shown(struct layout *l) {
    int point = whole_length(l->digits);

    l->last_shown = -1;
    if (!l->is_unpadded || !HAS(l->template, POINT) || point == l->digits.len) return;

    int kept = l->template->last_zero - l->padding;
    l->last_shown = l->digits.len - 1;
    while (l->last_shown > point && l->last_shown > kept && l->digits.s[l->last_shown] == '0')
        l->last_shown--;
}

/* The 0 of "0.5", which a template without zeros leaves out. */
static bool is_lone_zero(const struct layout *l) {
    return l->template->first_zero < 0 && l->place <= l->padding && l->digits.s[0] == '0' && l->after > 0;
}

static void print_digit(struct layout *l, enum sql_number_pattern pattern, bool is_only_digit) {
    int index = l->place - l->padding;
    bool is_dropped = l->last_shown >= 0 && index > l->last_shown && pattern != SQL_NUMBER_ZERO;

    if (index < l->digits.len && l->digits.s[index] == '.') {
        *l->at++ = '.';
    } else if (is_dropped) {
        return;
    } else if (is_lone_zero(l)) {
        if (!l->is_unpadded || is_only_digit) *l->at++ = l->is_unpadded ? '0' : ' ';
    } else if (index < l->digits.len) {
        *l->at++ = l->digits.s[index];
        l->has_digit = true;
    } else if (!l->cut) {
        l->cut = l->at;
    }
}

static void print_place(struct layout *l, enum sql_number_pattern pattern) {
    int first_zero = l->template->first_zero;
    bool is_padding = l->place < l->padding, is_zero = first_zero >= 0 && l->place >= first_zero;
    bool lacks_fraction = l->last_shown >= 0 && l->digits.s[l->last_shown] == '.';

    if (l->sign && (!is_padding || is_zero) && (!is_lone_zero(l) || lacks_fraction)) {
        *l->at++ = l->sign;
        l->sign = 0;
    }

    l->has_digit = is_padding && is_zero;
    if (!is_padding)
        print_digit(l, pattern, lacks_fraction);
    else if (is_zero || !l->is_unpadded)
        *l->at++ = is_zero ? '0' : ' ';

    if (l->place++ == l->last_place && l->last_sign && !l->sign) *l->at++ = l->last_sign;
}

/* ---- items ---- */

/* Prints the character, or else a space unless FM forbids it. */
static void print_or_pad(struct layout *l, bool is_shown, char character) {
    if (is_shown || !l->is_unpadded) *l->at++ = is_shown ? character : ' ';
}

static void print_roman(struct layout *l, bool is_upper) {
    for (size_t n = strlen(l->roman); n < SQL_ROMAN_SIZE - 1; n++) print_or_pad(l, false, 0);
    for (const char *letter = l->roman; *letter; letter++)
        *l->at++ = (char)(is_upper ? *letter : *letter | ' ');
}

static int print_ordinal(struct sql_call *call, struct layout *l, bool is_upper) {
    if (l->roman || l->is_negative || HAS(l->template, POINT) || l->digits.s[0] == '#') return 0;
    if (!isdigit((unsigned char)l->digits.s[0]))
        return sql_fail(call->error, "22P02", "\"%.*s\" is not a number", l->digits.len, l->digits.s);

    l->at = add_text(l->at, kstr_of(sql_ordinal_suffix(l->digits, is_upper)));
    return 0;
}

static int print_items(struct sql_call *call, struct layout *l, struct sql_value *result) {
    char *begin = l->at = arena_alloc(call->arena, (size_t)l->template->text.len * 8 + 8);
    if (!begin) return sql_fail_memory(call->error);

    for (const struct sql_number_item *item = l->template->items; item->pattern; item++) {
        switch (item->pattern) {
        case SQL_NUMBER_LITERAL: l->at = add_text(l->at, item->text); break;
        case SQL_NUMBER_NINE:
        case SQL_NUMBER_ZERO:
        case SQL_NUMBER_POINT:
            if (!l->roman) print_place(l, item->pattern);
            break;
        case SQL_NUMBER_GROUP: print_or_pad(l, l->has_digit, ','); break;
        case SQL_NUMBER_CURRENCY: *l->at++ = ' '; break;
        case SQL_NUMBER_MINUS: print_or_pad(l, l->is_negative, '-'); break;
        case SQL_NUMBER_PLUS: print_or_pad(l, !l->is_negative, '+'); break;
        case SQL_NUMBER_SIGN: *l->at++ = l->is_negative ? '-' : '+'; break;
        case SQL_NUMBER_ROMAN: print_roman(l, item->text.s[0] == 'R'); break;
        case SQL_NUMBER_ORDINAL:
            if (print_ordinal(call, l, item->text.s[0] == 'T')) return OE_INVALID;
            break;
        default: break;
        }
    }
    result->text = (struct kstr){begin, (int32_t)((l->cut ? l->cut : l->at) - begin)};
    return 0;
}

/* ---- digits ---- */

static bool is_float(const struct sql_call *call) {
    return call->function->arguments[0] == SQL_FLOAT4 || call->function->arguments[0] == SQL_FLOAT8;
}

/* Converts the argument, a numeric or an integer, to a numeric. */
static int numeric_of(struct sql_call *call, const struct sql_value *value, struct kstr *number) {
    if (call->function->arguments[0] != SQL_NUMERIC)
        return sql_numeric_from_int128(value->integer, 0, call->arena, number, call->error);

    *number = value->text;
    return 0;
}

/* Multiplies by a power of ten. */
static int shift_numeric(struct sql_call *call, int places, struct kstr *number) {
    if (!places || !sql_numeric_is_finite(*number)) return 0;

    const char *text = arena_printf(call->arena, "%.*se%d", number->len, number->s, places);
    return text ? sql_numeric_read(kstr_of(text), call->arena, number, call->error)
                : sql_fail_memory(call->error);
}

static int round_numeric(struct sql_call *call, int scale, struct kstr *number) {
    return sql_numeric_round(*number, scale, SQL_ROUND_HALF_AWAY, call->arena, number, call->error);
}

static int digits_of_numeric(struct sql_call *call, const struct sql_value *value, struct layout *l) {
    uint32_t type = call->function->arguments[0];
    if (numeric_of(call, value, &l->digits) || shift_numeric(call, l->template->shift, &l->digits))
        return OE_INVALID;

    sql_int128 shifted = 0;
    if (type != SQL_NUMERIC && (!sql_numeric_to_int128(l->digits, 0, &shifted) ||
                                shifted != (type == SQL_INT4 ? (int32_t)shifted : (int64_t)shifted)))
        return sql_fail(call->error, "22003", "%s out of range", sql_type_label(type));
    return round_numeric(call, l->after, &l->digits);
}

/* No more digits are shown after the point than the type can be trusted with. */
static int digits_of_float(struct sql_call *call, double number, struct layout *l) {
    bool is_float4 = call->function->arguments[0] == SQL_FLOAT4;
    double factor = pow(10, l->template->shift);
    number = is_float4 ? (float)number * (float)factor : number * factor;

    int whole = isinf(number) ? 8 : snprintf(NULL, 0, "%.0f", fabs(number));
    int room = (is_float4 ? FLT_DIG : DBL_DIG) - whole;
    if (l->after > room) l->after = room > 0 ? room : 0;

    if (isnan(number))
        l->digits = KSTR("NaN");
    else if (isinf(number))
        l->digits = number > 0 ? KSTR("Infinity") : KSTR("-Infinity");
    else
        l->digits = kstr_of(arena_printf(call->arena, "%.*f", l->after, number));
    return l->digits.s ? 0 : sql_fail_memory(call->error);
}

/* ---- the three notations ---- */

static int print_decimal(struct sql_call *call, const struct sql_value *value, struct layout *l,
                         struct sql_value *result) {
    if (is_float(call) ? digits_of_float(call, value->real, l) : digits_of_numeric(call, value, l))
        return OE_INVALID;
    l->is_negative = l->digits.s[0] == '-';
    l->digits = (struct kstr){l->digits.s + l->is_negative, l->digits.len - l->is_negative};

    int before = l->template->before + l->template->shift;
    l->padding = before - whole_length(l->digits);
    if (l->padding < 0) {
        l->padding = 0;
        if (fill_with_marks(call, before + l->after + 1, before, &l->digits)) return OE_INVALID;
    }

    choose_signs(l);
    choose_last_shown(l);
    l->last_place =
        l->last_shown >= 0 ? l->padding + l->last_shown : before + l->after - !HAS(l->template, POINT);
    return print_items(call, l, result);
}

static int print_as_roman(struct sql_call *call, const struct sql_value *value, struct layout *l,
                          struct sql_value *result) {
    if (l->template->patterns & (1u << SQL_NUMBER_MINUS | 1u << SQL_NUMBER_PLUS | 1u << SQL_NUMBER_SIGN))
        return sql_fail(call->error, "0A000", "\"RN\" is not supported together with a sign");

    sql_int128 number = 0;
    struct kstr text;
    if (is_float(call)) {
        if (fabs(value->real) < 4000) number = (int)rint(value->real);
    } else if (numeric_of(call, value, &text)) {
        return OE_INVALID;
    } else if (!sql_numeric_is_finite(text)) {
        return sql_fail(call->error, "0A000", "cannot convert %.*s to integer", text.len, text.s);
    } else if (!sql_numeric_to_int128(text, 0, &number) || number != (int32_t)number) {
        return sql_fail(call->error, "22003", "integer out of range");
    }

    char numeral[SQL_ROMAN_SIZE] = "###############";
    if (number >= 1 && number <= 3999) sql_roman_numeral((int)number, true, numeral);
    l->roman = numeral;
    int err = print_items(call, l, result);
    l->roman = NULL;
    return err;
}

/* The power of ten of the first digit that is not 0. */
static int exponent_of(struct kstr number) {
    int point = whole_length(number);

    for (int i = 0; i < number.len; i++)
        if (number.s[i] >= '1' && number.s[i] <= '9') return point - i - (i < point);
    return 0;
}

/* As in PostgreSQL, a numeric's mantissa may be rounded up to 10. */
static int print_scientific(struct sql_call *call, const struct sql_value *value,
                            const struct sql_number_template *t, struct sql_value *result) {
    uint32_t type = call->function->arguments[0];
    struct kstr number = KSTR("0");
    if (!is_float(call) && numeric_of(call, value, &number)) return OE_INVALID;

    struct kstr *text = &result->text;
    if (is_float(call) ? !isfinite(value->real) : !sql_numeric_is_finite(number)) {
        if (fill_with_marks(call, t->before + t->after + 5, t->before, text)) return OE_INVALID;
        *text = kstr_of(arena_printf(call->arena, " %.*s", text->len, text->s));
    } else if (is_float(call) || type == SQL_INT4) {
        *text = kstr_of(arena_printf(call->arena, "% .*e", t->after,
                                     is_float(call) ? value->real : (double)value->integer));
    } else {
        int exponent = exponent_of(number);
        if (shift_numeric(call, -exponent, &number) || round_numeric(call, t->after, &number))
            return OE_INVALID;
        *text = kstr_of(arena_printf(call->arena, "%s%.*se%+03d", sql_numeric_is_negative(number) ? "" : " ",
                                     number.len, number.s, exponent));
    }
    return text->s ? 0 : sql_fail_memory(call->error);
}

static int number_to_char(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    const struct sql_number_template *t = sql_number_template_of_call(call, arguments[1].text);
    if (!t) return OE_INVALID;
    if (HAS(t, EXPONENT)) return print_scientific(call, arguments, t, result);

    struct layout l = {.template = t, .is_unpadded = HAS(t, UNPADDED), .after = t->after};
    return HAS(t, ROMAN) ? print_as_roman(call, arguments, &l, result)
                         : print_decimal(call, arguments, &l, result);
}

static const struct sql_function rows[] = {
    {"to_char", {SQL_INT4, SQL_TEXT}, SQL_TEXT, number_to_char},
    {"to_char", {SQL_INT8, SQL_TEXT}, SQL_TEXT, number_to_char},
    {"to_char", {SQL_FLOAT4, SQL_TEXT}, SQL_TEXT, number_to_char},
    {"to_char", {SQL_FLOAT8, SQL_TEXT}, SQL_TEXT, number_to_char},
    {"to_char", {SQL_NUMERIC, SQL_TEXT}, SQL_TEXT, number_to_char},
};

const struct sql_function_list sql_number_to_char_functions = SQL_FUNCTION_LIST(rows);
