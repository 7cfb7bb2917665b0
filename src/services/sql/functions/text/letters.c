/* Upper case, lower case and the classes of characters. Beyond ASCII they come from the C library's locale
 * C.UTF-8, as PostgreSQL's do: one character always becomes one. The engine has other tables ("ß" gets an
 * upper case there), so it is not asked. */
#include <locale.h>
#include <wctype.h>

#include "base/charset.h"
#include "base/utf8.h"
#include "services/sql/functions/lists.h"
#include "services/sql/functions/text/text.h"

enum { ASCII_END = 0x80, CASE_BIT = 'a' - 'A' };

static _Atomic(locale_t) loaded_locale;

/* NULL: the machine does not have it. */
static locale_t utf8_locale(void) {
    locale_t locale = atomic_load(&loaded_locale);
    if (locale) return locale;

    locale_t made = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    if (!made || atomic_compare_exchange_strong(&loaded_locale, &locale, made)) return made;

    freelocale(made); /* another thread was quicker */
    return locale;
}

int sql_check_letters(struct kstr text, struct sql_error *error) {
    if (atomic_load(&loaded_locale) || charset_is_ascii(text.s, (size_t)text.len) || utf8_locale()) return 0;

    sql_fail(error, "0A000", "letters beyond ASCII need the locale C.UTF-8, which this machine lacks");
    return sql_add_hint(error, "Install the locales of the C library.");
}

bool sql_char_is(uint32_t c, enum sql_char_class which) {
    static const struct {
        int (*of_ascii)(wint_t);
        int (*of_others)(wint_t, locale_t);
    } tests[SQL_CLASSES] = {
        [SQL_CLASS_ALNUM] = {iswalnum, iswalnum_l}, [SQL_CLASS_ALPHA] = {iswalpha, iswalpha_l},
        [SQL_CLASS_DIGIT] = {iswdigit, iswdigit_l}, [SQL_CLASS_GRAPH] = {iswgraph, iswgraph_l},
        [SQL_CLASS_LOWER] = {iswlower, iswlower_l}, [SQL_CLASS_PRINT] = {iswprint, iswprint_l},
        [SQL_CLASS_PUNCT] = {iswpunct, iswpunct_l}, [SQL_CLASS_SPACE] = {iswspace, iswspace_l},
        [SQL_CLASS_UPPER] = {iswupper, iswupper_l}, [SQL_CLASS_WORD] = {iswalnum, iswalnum_l},
    };

    /* PostgreSQL does not ask the locale for these. */
    if (which == SQL_CLASS_ASCII) return c < ASCII_END;
    if (which == SQL_CLASS_BLANK) return c == ' ' || c == '\t';
    if (which == SQL_CLASS_CNTRL) return c < ' ' || (c >= 0x7f && c < 0xa0);
    if (which == SQL_CLASS_XDIGIT) return c < ASCII_END && iswxdigit(c);
    if (which == SQL_CLASS_WORD && c == '_') return true;

    if (c < ASCII_END) return tests[which].of_ascii(c);
    locale_t locale = utf8_locale();
    return locale && tests[which].of_others(c, locale);
}

uint32_t sql_char_lower(uint32_t c) {
    if (c < ASCII_END) return c >= 'A' && c <= 'Z' ? c + CASE_BIT : c;

    locale_t locale = utf8_locale();
    return locale ? towlower_l(c, locale) : c;
}

uint32_t sql_char_upper(uint32_t c) {
    if (c < ASCII_END) return c >= 'a' && c <= 'z' ? c - CASE_BIT : c;

    locale_t locale = utf8_locale();
    return locale ? towupper_l(c, locale) : c;
}

enum letter_case { LOWER_CASE, UPPER_CASE, CAPITALIZED };

/* Most texts are ASCII. Returns false if this one is not. */
static bool change_ascii_case(struct kstr text, char first_changed, char *out) {
    uint8_t all = 0;
    for (int32_t i = 0; i < text.len; i++) {
        uint8_t c = (uint8_t)text.s[i];
        out[i] = (char)((uint8_t)(c - first_changed) <= 'z' - 'a' ? c ^ CASE_BIT : c);
        all |= c;
    }
    return all < ASCII_END;
}

static int change_case(struct sql_call *call, struct kstr text, enum letter_case to,
                       struct sql_value *result) {
    char *out = sql_string_allocate(call, text.len, result);
    if (!out) return OE_INVALID;
    if (to != CAPITALIZED && change_ascii_case(text, to == LOWER_CASE ? 'A' : 'a', out)) return 0;

    int err = sql_check_letters(text, call->error);
    if (err) return err;

    /* The other case of a letter may take more bytes. */
    struct strbuf buffer = sql_string_begin(call);
    bool is_in_word = false;
    for (int32_t at = 0, size; at < text.len; at += size) {
        size = sql_char_size(text.s[at]);
        uint32_t c = utf8_get((const uint8_t *)text.s + at, (size_t)size);
        bool is_upper = to == UPPER_CASE || (to == CAPITALIZED && !is_in_word);

        char bytes[4];
        c = is_upper ? sql_char_upper(c) : sql_char_lower(c);
        strbuf_add(&buffer, bytes, utf8_put(c, bytes));
        is_in_word = to == CAPITALIZED && sql_char_is(c, SQL_CLASS_ALNUM);
    }
    return sql_string_end(call, &buffer, 0, result);
}

int sql_string_lower(struct sql_call *call, struct kstr text, struct sql_value *result) {
    return change_case(call, text, LOWER_CASE, result);
}

static int lower(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return change_case(call, arguments[0].text, LOWER_CASE, result);
}

static int upper(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return change_case(call, arguments[0].text, UPPER_CASE, result);
}

static int initcap(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return change_case(call, arguments[0].text, CAPITALIZED, result);
}

static const struct sql_function rows[] = {
    {"lower", {SQL_TEXT}, SQL_TEXT, lower},
    {"upper", {SQL_TEXT}, SQL_TEXT, upper},
    {"initcap", {SQL_TEXT}, SQL_TEXT, initcap},
};

const struct sql_function_list sql_letter_functions = SQL_FUNCTION_LIST(rows);
