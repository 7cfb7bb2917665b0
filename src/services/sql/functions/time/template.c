#include "services/sql/functions/time/template.h"

#include <ctype.h>
#include <stdlib.h>

int sql_template_check_length(struct sql_call *call, struct kstr template) {
    if (template.len <= SQL_TEMPLATE_MAX) return 0;
    return sql_fail(call->error, "54000", "a format can have at most %d bytes", SQL_TEMPLATE_MAX);
}

static struct kstr take(struct kstr *rest, int n) {
    struct kstr taken = {rest->s, n};
    *rest = (struct kstr){rest->s + n, rest->len - n};
    return taken;
}

struct kstr sql_template_next_literal(struct kstr *rest, bool *is_quoted) {
    if (rest->s[0] == '"') {
        *is_quoted = !*is_quoted;
        take(rest, 1);
        return KSTR("");
    }

    /* Outside of quotes, a backslash escapes only a quotation mark. */
    if (rest->s[0] == '\\' && rest->len > 1 && (*is_quoted || rest->s[1] == '"')) take(rest, 1);
    return take(rest, sql_char_size(rest->s[0]));
}

const char *sql_ordinal_suffix(struct kstr digits, bool is_upper) {
    static const char suffixes[2][4][3] = {{"th", "st", "nd", "rd"}, {"TH", "ST", "ND", "RD"}};
    int last = digits.s[digits.len - 1] - '0';
    bool is_teen = digits.len > 1 && digits.s[digits.len - 2] == '1';

    return suffixes[is_upper][last >= 1 && last <= 3 && !is_teen ? last : 0];
}

void sql_roman_numeral(int number, bool is_upper, char text[SQL_ROMAN_SIZE]) {
    /* Each decimal digit is spelled with the letters for one (0), five (1) and ten (2) of its place. */
    static const char spellings[10][5] = {"", "0", "00", "000", "01", "1", "10", "100", "1000", "02"};
    const char *letters = is_upper ? "IVXLCDM" : "ivxlcdm";

    for (int place = 3, unit = 1000; place >= 0; place--, unit /= 10)
        for (const char *at = spellings[number / unit % 10]; *at; at++)
            *text++ = letters[2 * place + *at - '0'];
    *text = 0;
}

/* ---- dates and times ---- */

/* A keyword comes before those that it begins with. */
static const struct keyword {
    const char *text;
    enum sql_pattern pattern;
    int width;
} keywords[] = {
    {"A.D.", SQL_PATTERN_ERA, 4},
    {"A.M.", SQL_PATTERN_MERIDIEM, 4},
    {"AD", SQL_PATTERN_ERA, 2},
    {"AM", SQL_PATTERN_MERIDIEM, 2},
    {"B.C.", SQL_PATTERN_ERA, 4},
    {"BC", SQL_PATTERN_ERA, 2},
    {"CC", SQL_PATTERN_CENTURY, 2},
    {"DAY", SQL_PATTERN_WEEKDAY_NAME, 9},
    {"DDD", SQL_PATTERN_DAY_OF_YEAR, 3},
    {"DD", SQL_PATTERN_DAY, 2},
    {"DY", SQL_PATTERN_WEEKDAY_NAME, 3},
    {"D", SQL_PATTERN_WEEKDAY, 1},
    {"FF1", SQL_PATTERN_PRECISION, 1},
    {"FF2", SQL_PATTERN_PRECISION, 2},
    {"FF3", SQL_PATTERN_PRECISION, 3},
    {"FF4", SQL_PATTERN_PRECISION, 4},
    {"FF5", SQL_PATTERN_PRECISION, 5},
    {"FF6", SQL_PATTERN_PRECISION, 6},
    {"FX", SQL_PATTERN_FX},
    {"HH24", SQL_PATTERN_HOUR24, 2},
    {"HH12", SQL_PATTERN_HOUR12, 2},
    {"HH", SQL_PATTERN_HOUR12, 2},
    {"IDDD", SQL_PATTERN_ISO_DAY_OF_YEAR, 3},
    {"ID", SQL_PATTERN_ISO_WEEKDAY, 1},
    {"IW", SQL_PATTERN_ISO_WEEK, 2},
    {"IYYY", SQL_PATTERN_ISO_YEAR, 4},
    {"IYY", SQL_PATTERN_ISO_YEAR, 3},
    {"IY", SQL_PATTERN_ISO_YEAR, 2},
    {"I", SQL_PATTERN_ISO_YEAR, 1},
    {"J", SQL_PATTERN_JULIAN, 1},
    {"MI", SQL_PATTERN_MINUTE, 2},
    {"MM", SQL_PATTERN_MONTH, 2},
    {"MONTH", SQL_PATTERN_MONTH_NAME, 9},
    {"MON", SQL_PATTERN_MONTH_NAME, 3},
    {"MS", SQL_PATTERN_FRACTION, 3},
    {"OF", SQL_PATTERN_OFFSET, 2},
    {"P.M.", SQL_PATTERN_MERIDIEM, 4},
    {"PM", SQL_PATTERN_MERIDIEM, 2},
    {"Q", SQL_PATTERN_QUARTER, 1},
    {"RM", SQL_PATTERN_ROMAN_MONTH, 4},
    {"SSSSS", SQL_PATTERN_SECOND_OF_DAY, 5},
    {"SSSS", SQL_PATTERN_SECOND_OF_DAY, 4},
    {"SS", SQL_PATTERN_SECOND, 2},
    {"TZH", SQL_PATTERN_OFFSET_HOUR, 2},
    {"TZM", SQL_PATTERN_OFFSET_MINUTE, 2},
    {"TZ", SQL_PATTERN_ZONE_NAME},
    {"US", SQL_PATTERN_FRACTION, 6},
    {"WW", SQL_PATTERN_WEEK, 2},
    {"W", SQL_PATTERN_WEEK_OF_MONTH, 1},
    {"Y,YYY", SQL_PATTERN_YEAR_WITH_COMMA, 5},
    {"YYYY", SQL_PATTERN_YEAR, 4},
    {"YYY", SQL_PATTERN_YEAR, 3},
    {"YY", SQL_PATTERN_YEAR, 2},
    {"Y", SQL_PATTERN_YEAR, 1},
};

/* word: in upper case. */
static bool begins_with(struct kstr text, const char *word, enum sql_letter_case letter_case) {
    for (int i = 0; word[i]; i++) {
        bool is_lower = letter_case == SQL_CASE_LOWER || (letter_case == SQL_CASE_CAPITAL && i > 0);
        if (i == text.len || text.s[i] != (is_lower ? tolower((unsigned char)word[i]) : word[i]))
            return false;
    }
    return true;
}

static bool skip_word(struct kstr *rest, const char *word) {
    if (!begins_with(*rest, word, SQL_CASE_UPPER) && !begins_with(*rest, word, SQL_CASE_LOWER)) return false;
    take(rest, (int)strlen(word));
    return true;
}

static bool take_keyword(struct kstr *rest, struct sql_template_item *item) {
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++) {
        const struct keyword *keyword = &keywords[i];
        bool is_name =
            keyword->pattern == SQL_PATTERN_MONTH_NAME || keyword->pattern == SQL_PATTERN_WEEKDAY_NAME;

        for (int letter_case = 0; letter_case <= (is_name ? SQL_CASE_CAPITAL : SQL_CASE_LOWER);
             letter_case++) {
            if (!begins_with(*rest, keyword->text, letter_case)) continue;

            item->pattern = keyword->pattern;
            item->text = take(rest, (int)strlen(keyword->text));
            item->width = keyword->width;
            item->letter_case = letter_case;
            return true;
        }
    }
    return false;
}

static void parse(struct sql_template *template) {
    struct kstr rest = template->text;
    bool is_quoted = false;

    while (rest.len > 0) {
        struct sql_template_item item = {0};
        if (!is_quoted) {
            item.is_unpadded = skip_word(&rest, "FM");
            item.is_translated = !item.is_unpadded && skip_word(&rest, "TM");
        }

        if (!is_quoted && take_keyword(&rest, &item)) {
            item.is_ordinal_upper = begins_with(rest, "TH", SQL_CASE_UPPER);
            item.is_ordinal = skip_word(&rest, "TH");
            if (begins_with(rest, "SP", SQL_CASE_UPPER) && !item.is_ordinal)
                take(&rest, 2); /* has no effect */
        } else if (rest.len > 0) {
            item.text = sql_template_next_literal(&rest, &is_quoted);
            int first = (unsigned char)item.text.s[0];
            bool separates = !is_quoted && (isspace(first) || ispunct(first));
            item.pattern = separates ? SQL_PATTERN_SEPARATOR : SQL_PATTERN_LITERAL;
        }
        if (item.text.len > 0) template->items[template->n++] = item;
    }
}

const struct sql_template *sql_template_of_call(struct sql_call *call, struct kstr text) {
    struct sql_template *template = call->kept;
    if (template && kstr_equal(template->text, text)) return template;
    if (sql_template_check_length(call, text)) return NULL;

    /* There are no more items than bytes. The text follows them. */
    size_t n = (size_t)text.len;
    free(template);
    call->free_kept = free;
    call->kept = template = calloc(1, sizeof *template + (n + 1) * sizeof *template->items + n);
    if (!template) {
        sql_fail_memory(call->error);
        return NULL;
    }

    char *copy = (char *)&template->items[n + 1];
    if (n) memcpy(copy, text.s, n);
    template->text = (struct kstr){copy, text.len};
    parse(template);
    return template;
}
