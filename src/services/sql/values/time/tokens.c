/* What the input of dates and that of intervals share: tokens, their numbers, and the words. */
#include "services/sql/values/time/input.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

/* ---- tokens ---- */

struct splitter {
    const char *at, *end;
    char *out, *out_end; /* what does not fit is dropped; `out` then stays at its end */
};

/* 0 at the end. */
static int peek(const struct splitter *s) { return s->at < s->end ? (unsigned char)*s->at : 0; }

static void copy_one(struct splitter *s) {
    if (s->out < s->out_end) *s->out++ = (char)tolower(peek(s));
    s->at++;
}

static bool is_one_of(int c, const char *characters) { return c && strchr(characters, c); }

static void copy_digits(struct splitter *s, const char *others) {
    while (isdigit(peek(s)) || (*others && is_one_of(peek(s), others))) copy_one(s);
}

static void copy_letters(struct splitter *s) {
    while (isalpha(peek(s))) copy_one(s);
}

static void copy_letters_and_digits(struct splitter *s, const char *others) {
    while (isalnum(peek(s)) || is_one_of(peek(s), others)) copy_one(s);
}

static enum sql_time_token_kind copy_from_digit(struct splitter *s) {
    copy_digits(s, "");
    if (peek(s) == ':') {
        copy_digits(s, ":.");
        return SQL_TIME_TOKEN_CLOCK;
    }
    if (!is_one_of(peek(s), "-/.")) return SQL_TIME_TOKEN_NUMBER;

    const char separator[2] = {(char)peek(s)};
    copy_one(s);
    if (!isdigit(peek(s))) {
        copy_letters_and_digits(s, separator);
        return SQL_TIME_TOKEN_JOINED;
    }

    copy_digits(s, "");
    if (separator[0] == '.' && peek(s) != '.') return SQL_TIME_TOKEN_NUMBER;
    copy_digits(s, separator);
    return SQL_TIME_TOKEN_JOINED;
}

/* A digit or a plus sign ends a word that is known ("t12", "1h30m"), and continues any other ("utc+3"). */
static enum sql_time_token_kind copy_from_letter(struct splitter *s) {
    const char *begin = s->at, *copy = s->out;
    copy_letters(s);

    bool is_joined = is_one_of(peek(s), "-/.");
    if (peek(s) == '+' || isdigit(peek(s))) {
        bool is_label = s->at - begin == 1 && is_one_of(tolower((unsigned char)*begin), "dhmsy");

        *s->out = 0;
        is_joined = !is_label && sql_word_find(copy).kind == SQL_WORD_UNKNOWN;
    }
    if (!is_joined) return SQL_TIME_TOKEN_WORD;

    copy_letters_and_digits(s, "+-/_.:");
    return SQL_TIME_TOKEN_JOINED;
}

static bool copy_token(struct splitter *s, enum sql_time_token_kind *kind) {
    if (isdigit(peek(s))) {
        *kind = copy_from_digit(s);
        return true;
    }
    if (isalpha(peek(s))) {
        *kind = copy_from_letter(s);
        return true;
    }
    if (peek(s) == '.') {
        copy_one(s);
        copy_digits(s, "");
        *kind = SQL_TIME_TOKEN_NUMBER;
        return true;
    }
    if (!is_one_of(peek(s), "+-")) return false;

    copy_one(s);
    while (isspace(peek(s))) s->at++;
    if (!isalnum(peek(s))) return false;

    *kind = isdigit(peek(s)) ? SQL_TIME_TOKEN_SIGNED : SQL_TIME_TOKEN_WORD;
    if (*kind == SQL_TIME_TOKEN_SIGNED)
        copy_digits(s, ":.-");
    else
        copy_letters(s);
    return true;
}

bool sql_split_tokens(struct kstr text, struct sql_time_tokens *tokens) {
    if (text.len <= 0) return false;
    struct splitter s = {text.s, text.s + text.len, tokens->letters,
                         tokens->letters + sizeof tokens->letters - 1};

    for (tokens->n = 0; s.at < s.end;) {
        int c = peek(&s);
        if (isspace(c) || (ispunct(c) && !is_one_of(c, "+-."))) {
            s.at++;
            continue;
        }
        if (tokens->n == SQL_TIME_TOKENS_MAX) return false;

        struct sql_time_token *token = &tokens->at[tokens->n++];
        token->text = s.out;
        if (!copy_token(&s, &token->kind) || s.out == s.out_end) return false;
        *s.out++ = 0;
    }
    return true;
}

/* ---- numbers ---- */

bool sql_parse_digits(const char **at, int64_t most, int64_t *number) {
    for (*number = 0; isdigit((unsigned char)**at); ++*at) {
        int digit = **at - '0';
        if (*number > (most - digit) / 10) return false;
        *number = *number * 10 + digit;
    }
    return true;
}

bool sql_parse_fraction(const char *text, double *fraction) {
    const char *end = text + 1;
    int64_t digits = 0, scale = 1;
    if (*text != '.') return false;

    /* Up to 15 digits, a division is rounded exactly as strtod would, and much quicker. */
    for (; isdigit((unsigned char)*end); end++) {
        if (end - text > 15) continue;
        digits = digits * 10 + (*end - '0');
        scale *= 10;
    }
    *fraction = end - text > 16 ? strtod(text, NULL) : (double)digits / (double)scale;
    return !*end;
}

enum sql_input_fault sql_parse_clock(const char *text, bool prefers_seconds, struct sql_clock *clock) {
    int64_t parts[3] = {0};
    int n = 1;

    if (!sql_parse_digits(&text, INT64_MAX, &parts[0])) return SQL_INPUT_FIELD;
    for (; n < 3 && *text == ':'; n++) {
        text++;
        if (!sql_parse_digits(&text, INT32_MAX, &parts[n])) return SQL_INPUT_FIELD;
    }
    double fraction = 0;
    if (n == 1 || (*text && !sql_parse_fraction(text, &fraction))) return SQL_INPUT_SYNTAX;

    bool lacks_hours = n == 2 && (prefers_seconds || *text);
    int64_t minute = parts[lacks_hours ? 0 : 1], second = parts[lacks_hours ? 1 : 2];
    if (minute > 59 || second > 60) return SQL_INPUT_FIELD;

    *clock =
        (struct sql_clock){lacks_hours ? 0 : parts[0], (int)minute, (int)second, (int)rint(fraction * 1e6)};
    return SQL_INPUT_OK;
}

enum sql_input_fault sql_parse_offset(const char *text, int32_t *seconds) {
    if (*text != '+' && *text != '-') return SQL_INPUT_SYNTAX;

    const char *at = text + 1;
    int64_t parts[3] = {0};
    int n = 1;
    if (!sql_parse_digits(&at, INT32_MAX, &parts[0])) return SQL_INPUT_OFFSET;
    for (; n < 3 && *at == ':'; n++) {
        at++;
        if (!sql_parse_digits(&at, INT32_MAX, &parts[n])) return SQL_INPUT_OFFSET;
    }
    if (n == 1 && !*at && at - text > 3) {
        parts[1] = parts[0] % 100;
        parts[0] /= 100;
    }
    if (parts[0] > 15 || parts[1] > 59 || parts[2] > 59) return SQL_INPUT_OFFSET;

    *seconds = (int32_t)(parts[0] * 3600 + parts[1] * 60 + parts[2]) * (*text == '-' ? -1 : 1);
    return *at ? SQL_INPUT_SYNTAX : SQL_INPUT_OK;
}

/* ---- words ---- */

void sql_word_of(struct kstr text, char word[SQL_WORD_SIZE]) {
    int n = 0;
    for (; n < text.len && n < SQL_WORD_SIZE - 1; n++) word[n] = (char)tolower((unsigned char)text.s[n]);
    word[n] = 0;
}

enum sql_unit sql_unit_find(struct kstr name) {
    static const char spellings[][6][SQL_WORD_SIZE] = {
        [SQL_UNIT_MICROSECOND] = {"microsecon", "us", "usec", "usecs", "usecond", "useconds"},
        [SQL_UNIT_MILLISECOND] = {"millisecon", "ms", "msec", "msecs", "msecond", "mseconds"},
        [SQL_UNIT_SECOND] = {"second", "seconds", "s", "sec", "secs"},
        [SQL_UNIT_MINUTE] = {"minute", "minutes", "m", "min", "mins"},
        [SQL_UNIT_HOUR] = {"hour", "hours", "h", "hr", "hrs"},
        [SQL_UNIT_DAY] = {"day", "days", "d"},
        [SQL_UNIT_WEEK] = {"week", "weeks", "w"},
        [SQL_UNIT_MONTH] = {"month", "months", "mon", "mons"},
        [SQL_UNIT_QUARTER] = {"quarter", "qtr"},
        [SQL_UNIT_YEAR] = {"year", "years", "y", "yr", "yrs"},
        [SQL_UNIT_DECADE] = {"decade", "decades", "dec", "decs"},
        [SQL_UNIT_CENTURY] = {"century", "centuries", "c", "cent"},
        [SQL_UNIT_MILLENNIUM] = {"millennium", "millennia", "mil", "mils"},
        [SQL_UNIT_ZONE] = {"timezone"},
        [SQL_UNIT_ZONE_HOUR] = {"timezone_h"},
        [SQL_UNIT_ZONE_MINUTE] = {"timezone_m"},
        [SQL_UNIT_DOW] = {"dow"},
        [SQL_UNIT_ISODOW] = {"isodow"},
        [SQL_UNIT_DOY] = {"doy"},
        [SQL_UNIT_ISOYEAR] = {"isoyear"},
        [SQL_UNIT_JULIAN] = {"julian", "j", "jd"},
        [SQL_UNIT_EPOCH] = {"epoch"},
    };
    char word[SQL_WORD_SIZE];
    sql_word_of(name, word);

    for (int unit = SQL_UNIT_MICROSECOND; unit <= SQL_UNIT_EPOCH; unit++)
        for (int i = 0; i < 6 && spellings[unit][i][0]; i++)
            if (spellings[unit][i][0] == word[0] && !strcmp(spellings[unit][i], word)) return unit;
    return SQL_UNIT_NONE;
}

/* In full, or its first three letters. */
static bool is_name(const char *text, const char *name) {
    return strlen(text) == 3 ? !strncasecmp(text, name, 3) : !strcasecmp(text, name);
}

struct sql_word sql_word_find(const char *text) {
    static const struct {
        char text[SQL_WORD_SIZE];
        struct sql_word word;
    } words[] = {
        {"t", {SQL_WORD_T}},
        {"at", {SQL_WORD_NOISE}},
        {"on", {SQL_WORD_NOISE}},
        {"am", {SQL_WORD_MERIDIEM, 0}},
        {"pm", {SQL_WORD_MERIDIEM, 12}},
        {"ad", {SQL_WORD_ERA, 0}},
        {"bc", {SQL_WORD_ERA, 1}},
        {"yesterday", {SQL_WORD_DAY, -1}},
        {"today", {SQL_WORD_DAY, 0}},
        {"tomorrow", {SQL_WORD_DAY, 1}},
        {"now", {SQL_WORD_NOW}},
        {"allballs", {SQL_WORD_MIDNIGHT}},
        {"-infinity", {SQL_WORD_CONSTANT, -1}},
        {"epoch", {SQL_WORD_CONSTANT, 0}},
        {"infinity", {SQL_WORD_CONSTANT, 1}},
        {"j", {SQL_WORD_JULIAN}},
        {"jd", {SQL_WORD_JULIAN}},
        {"julian", {SQL_WORD_JULIAN}},
        {"sept", {SQL_WORD_MONTH, 9}},
        {"tues", {SQL_WORD_WEEKDAY}},
        {"weds", {SQL_WORD_WEEKDAY}},
        {"thur", {SQL_WORD_WEEKDAY}},
        {"thurs", {SQL_WORD_WEEKDAY}},
    };

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (words[i].text[0] == text[0] && !strcmp(words[i].text, text)) return words[i].word;
    for (int i = 0; i < 12; i++)
        if (is_name(text, calendar_month_names[i])) return (struct sql_word){SQL_WORD_MONTH, i + 1};
    for (int i = 0; i < 7; i++)
        if (is_name(text, calendar_weekday_names[i])) return (struct sql_word){SQL_WORD_WEEKDAY};
    return (struct sql_word){SQL_WORD_UNKNOWN};
}
