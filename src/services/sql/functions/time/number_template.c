#include "services/sql/functions/time/number_template.h"

#include <ctype.h>
#include <stdlib.h>

#define BIT(name) (1u << SQL_NUMBER_##name)
#define PLACED_SIGNS (BIT(MINUS) | BIT(PLUS) | BIT(SIGN))
#define SIGNS (PLACED_SIGNS | BIT(ANCHORED_SIGN) | BIT(BRACKETS))

/* A keyword comes before those that it begins with. */
static const struct keyword {
    const char *text;
    enum sql_number_pattern pattern;
    unsigned not_after; /* the patterns that must not come before it */
} keywords[] = {
    {"9", SQL_NUMBER_NINE, BIT(BRACKETS)},
    {"0", SQL_NUMBER_ZERO, BIT(BRACKETS)},
    {".", SQL_NUMBER_POINT, BIT(POINT) | BIT(SHIFT)},
    {"D", SQL_NUMBER_POINT, BIT(POINT) | BIT(SHIFT)},
    {",", SQL_NUMBER_GROUP},
    {"G", SQL_NUMBER_GROUP},
    {"L", SQL_NUMBER_CURRENCY},
    {"MI", SQL_NUMBER_MINUS, BIT(ANCHORED_SIGN) | BIT(BRACKETS)},
    {"PL", SQL_NUMBER_PLUS, BIT(ANCHORED_SIGN) | BIT(BRACKETS)},
    {"SG", SQL_NUMBER_SIGN, BIT(ANCHORED_SIGN) | BIT(BRACKETS)},
    {"SP", SQL_NUMBER_IGNORED},
    {"S", SQL_NUMBER_ANCHORED_SIGN, SIGNS},
    {"PR", SQL_NUMBER_BRACKETS, PLACED_SIGNS | BIT(ANCHORED_SIGN)},
    {"TH", SQL_NUMBER_ORDINAL},
    {"RN", SQL_NUMBER_ROMAN},
    {"FM", SQL_NUMBER_UNPADDED},
    {"V", SQL_NUMBER_SHIFT, BIT(POINT)},
    {"EEEE", SQL_NUMBER_EXPONENT, SIGNS | BIT(UNPADDED) | BIT(ROMAN) | BIT(SHIFT)},
    {"B", SQL_NUMBER_IGNORED},
    {"C", SQL_NUMBER_IGNORED},
};

/* All in upper case, or all in lower case. */
static const struct keyword *find_keyword(struct kstr text) {
    bool is_lower = islower((unsigned char)text.s[0]);

    for (size_t k = 0; k < sizeof keywords / sizeof *keywords; k++) {
        const char *word = keywords[k].text;
        int i = 0;

        while (i < text.len && word[i] && text.s[i] == (is_lower ? tolower((unsigned char)word[i]) : word[i]))
            i++;
        if (!word[i]) return &keywords[k];
    }
    return NULL;
}

static void count_pattern(struct sql_number_template *t, enum sql_number_pattern pattern) {
    bool is_fraction = sql_number_template_has(t, SQL_NUMBER_POINT);

    if (pattern == SQL_NUMBER_ZERO && !is_fraction && t->first_zero < 0) t->first_zero = t->before;
    if (pattern == SQL_NUMBER_NINE && sql_number_template_has(t, SQL_NUMBER_SHIFT))
        t->shift++;
    else if (pattern == SQL_NUMBER_NINE || pattern == SQL_NUMBER_ZERO)
        *(is_fraction ? &t->after : &t->before) += 1;

    if (pattern == SQL_NUMBER_ZERO) t->last_zero = t->before + t->after;
    if (pattern == SQL_NUMBER_ANCHORED_SIGN && !is_fraction) t->before_sign = t->before;
    t->patterns |= 1u << pattern;
}

static int parse(struct sql_number_template *t, struct sql_error *error) {
    struct kstr rest = t->text;
    bool is_quoted = false;

    while (rest.len > 0) {
        const struct keyword *keyword = is_quoted ? NULL : find_keyword(rest);
        if (!keyword) {
            struct kstr literal = sql_template_next_literal(&rest, &is_quoted);
            if (literal.len > 0) t->items[t->n++] = (struct sql_number_item){SQL_NUMBER_LITERAL, literal};
            continue;
        }
        if (t->patterns & (keyword->not_after | BIT(EXPONENT)))
            return sql_fail(error, "42601", "\"%s\" does not go with the patterns before it in \"%.*s\"",
                            keyword->text, t->text.len, t->text.s);

        int length = (int)strlen(keyword->text);
        t->items[t->n++] = (struct sql_number_item){keyword->pattern, {rest.s, length}};
        rest = (struct kstr){rest.s + length, rest.len - length};
        count_pattern(t, keyword->pattern);
    }
    return 0;
}

const struct sql_number_template *sql_number_template_of_call(struct sql_call *call, struct kstr text) {
    struct sql_number_template *t = call->kept;
    if (t && kstr_equal(t->text, text)) return t;
    if (sql_template_check_length(call, text)) return NULL;

    /* There are no more items than bytes. The text follows them. */
    size_t n = (size_t)text.len;
    t = calloc(1, sizeof *t + (n + 1) * sizeof *t->items + n);
    if (!t) {
        sql_fail_memory(call->error);
        return NULL;
    }

    char *copy = (char *)&t->items[n + 1];
    if (n) memcpy(copy, text.s, n);
    t->text = (struct kstr){copy, text.len};
    t->first_zero = t->before_sign = -1;
    if (parse(t, call->error)) {
        free(t);
        return NULL;
    }

    free(call->kept);
    call->free_kept = free;
    call->kept = t;
    return t;
}
