/* Makes texts of values of any type (concat, format), and quotes names and literals for SQL. */
#include <ctype.h>
#include <stdlib.h>

#include "services/sql/functions/lists.h"
#include "services/sql/functions/text/text.h"
#include "services/sql/values/scalar.h"

static void add_argument(const struct sql_call *call, const struct sql_value *arguments, int i,
                         struct strbuf *out) {
    sql_value_write(call->types[i], SQL_FORMAT_TEXT, &arguments[i], call->context, out);
}

/* A cast to text differs from the text form for two types. */
static void add_cast_argument(const struct sql_call *call, const struct sql_value *arguments, int i,
                              struct strbuf *out) {
    if (call->types[i] == SQL_BOOL) {
        strbuf_adds(out, arguments[i].boolean ? "true" : "false");
    } else if (call->types[i] == SQL_BPCHAR) {
        sql_string_add(out, sql_bpchar_trim(arguments[i].text));
    } else {
        add_argument(call, arguments, i, out);
    }
}

static struct kstr text_of(const struct strbuf *buffer) {
    return (struct kstr){strbuf_str(buffer), (int32_t)buffer->len};
}

/* ---- joining ---- */

static int join_two(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf out = sql_string_begin(call);
    add_cast_argument(call, arguments, 0, &out);
    add_cast_argument(call, arguments, 1, &out);
    return sql_string_end(call, &out, 0, result);
}

static int join_from(struct sql_call *call, const struct sql_value *arguments, int first,
                     struct kstr separator, struct sql_value *result) {
    struct strbuf out = sql_string_begin(call);
    for (int i = first, joined = 0; i < call->arguments_n; i++) {
        if (arguments[i].is_null) continue;
        if (joined++) sql_string_add(&out, separator);
        add_argument(call, arguments, i, &out);
    }
    return sql_string_end(call, &out, 0, result);
}

static int concat(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return join_from(call, arguments, 0, KSTR(""), result);
}

static int concat_ws(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->is_null = arguments[0].is_null;
    return result->is_null ? 0 : join_from(call, arguments, 1, arguments[0].text, result);
}

/* ---- quoting ---- */

/* The keywords of PostgreSQL 15 that are not "unreserved", each between blanks. */
static const char reserved_words[] =
    " all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean"
    " both case cast char character check coalesce collate collation column concurrently constraint create"
    " cross current_catalog current_date current_role current_schema current_time current_timestamp"
    " current_user dec decimal default deferrable desc distinct do else end except exists extract false"
    " fetch float for foreign freeze from full grant greatest group grouping having ilike in initially"
    " inner inout int integer intersect interval into is isnull join lateral leading least left like limit"
    " localtime localtimestamp national natural nchar none normalize not notnull null nullif numeric offset"
    " on only or order out outer overlaps overlay placing position precision primary real references"
    " returning right row select session_user setof similar smallint some substring symmetric table"
    " tablesample then time timestamp to trailing treat trim true union unique user using values varchar"
    " variadic verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest"
    " xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable ";

static bool is_plain_identifier(struct kstr name) {
    enum { LONGEST_WORD = sizeof "current_timestamp" - 1 };
    if (!name.len || isdigit((uint8_t)name.s[0])) return false;

    for (int32_t i = 0; i < name.len; i++) {
        uint8_t c = (uint8_t)name.s[i];
        if (!islower(c) && !isdigit(c) && c != '_') return false;
    }
    if (name.len > LONGEST_WORD) return true;

    char word[LONGEST_WORD + 2];
    memset(word, ' ', sizeof word);
    memcpy(word + 1, name.s, (size_t)name.len);
    return !memmem(reserved_words, sizeof reserved_words, word, (size_t)name.len + 2);
}

/* Appends the text between quotes, with each quote in it twice. A literal has its backslashes twice, too. */
static void add_quoted(struct strbuf *out, struct kstr text, char quote) {
    strbuf_add(out, &quote, 1);
    for (int32_t i = 0; i < text.len; i++) {
        if (text.s[i] == quote || (text.s[i] == '\\' && quote == '\'')) strbuf_add(out, &text.s[i], 1);
        strbuf_add(out, &text.s[i], 1);
    }
    strbuf_add(out, &quote, 1);
}

void sql_add_identifier(struct strbuf *out, struct kstr name) {
    if (is_plain_identifier(name))
        sql_string_add(out, name);
    else
        add_quoted(out, name, '"');
}

static void add_literal(struct strbuf *out, struct kstr text) {
    if (sql_find_part(text, 0, KSTR("\\")) >= 0) strbuf_adds(out, "E");
    add_quoted(out, text, '\'');
}

static int quote_ident(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf out = sql_string_begin(call);
    sql_add_identifier(&out, arguments[0].text);
    return sql_string_end(call, &out, 0, result);
}

static int quote_value(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (arguments[0].is_null) {
        result->text = KSTR("NULL");
        return 0;
    }

    struct strbuf out = sql_string_begin(call);
    add_cast_argument(call, arguments, 0, &out);
    int err = sql_string_end(call, &out, 0, result);
    if (err) return err;

    out = sql_string_begin(call);
    add_literal(&out, result->text);
    return sql_string_end(call, &out, 0, result);
}

/* ---- parse_ident ---- */

static int32_t skip_blanks(struct kstr text, int32_t at) {
    while (at < text.len && isspace((uint8_t)text.s[at]) && text.s[at] != '\v') at++;
    return at;
}

/* Appends the name at *at, without its quotes or in lower case. false: there is none. */
static bool take_identifier(struct kstr text, int32_t *at, struct strbuf *out) {
    int32_t begin = *at, i = begin;

    if (i < text.len && text.s[i] == '"') {
        for (i++; i < text.len; i++) {
            if (text.s[i] == '"' && (++i == text.len || text.s[i] != '"')) {
                *at = i;
                return i - begin > 2;
            }
            strbuf_add(out, &text.s[i], 1);
        }
        return false;
    }

    for (; i < text.len; i++) {
        uint8_t c = (uint8_t)text.s[i];
        bool may_begin = isalpha(c) || c == '_' || c >= 0x80, may_follow = isdigit(c) || c == '$';
        if (!may_begin && !(may_follow && i > begin)) break;
        strbuf_add(out, &(char){(char)tolower(c)}, 1);
    }
    *at = i;
    return i > begin;
}

static int fail_identifier(struct sql_call *call, struct kstr text) {
    return sql_fail(call->error, "22023", "string is not a valid identifier: \"%.*s\"", text.len, text.s);
}

static int parse_ident(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    struct sql_items names = {0};
    int32_t at = 0;

    for (;; at++) {
        struct strbuf out = sql_string_begin(call);
        struct sql_value name = {0};
        at = skip_blanks(text, at);
        int err = take_identifier(text, &at, &out) ? 0 : fail_identifier(call, text);
        err = sql_string_end(call, &out, err, &name);
        if (!err) err = sql_items_add(call, &names, name);
        if (err) return err;

        at = skip_blanks(text, at);
        if (at == text.len || text.s[at] != '.') break;
    }

    bool is_strict = call->arguments_n == 1 || arguments[1].boolean;
    if (is_strict && at < text.len) return fail_identifier(call, text);
    *result = sql_items_value(names);
    return 0;
}

/* ---- format ---- */

/* Goes through a format, whose specifiers are %[n$][-][width|*|*n$]{s|I|L}. */
struct formatter {
    struct sql_call *call;
    const struct sql_value *arguments;
    const char *at, *end;
    int64_t next; /* the argument that is used unless a specifier names one */
};

struct specifier {
    int64_t position; /* which argument it takes; 0: the next */
    int64_t width;    /* negative: the value is at the left */
    char type;
};

static bool take_char(struct formatter *formatter, char c) {
    if (formatter->at == formatter->end || *formatter->at != c) return false;
    formatter->at++;
    return true;
}

/* *number -1: there are no digits. */
static int take_number(struct formatter *formatter, int64_t *number) {
    for (*number = -1; formatter->at < formatter->end && isdigit((uint8_t)*formatter->at); formatter->at++) {
        *number = (*number < 0 ? 0 : *number * 10) + (*formatter->at - '0');
        if (*number > INT32_MAX) return sql_fail(formatter->call->error, "22003", "number is out of range");
    }
    return 0;
}

/* Takes "n$" if it is there; *position is 0 if not. */
static int take_position(struct formatter *formatter, int64_t *position) {
    const char *begin = formatter->at;
    int err = take_number(formatter, position);
    if (err) return err;

    if (*position < 0 || !take_char(formatter, '$')) {
        formatter->at = begin;
        *position = 0;
        return 0;
    }
    if (*position) return 0;
    return sql_fail(formatter->call->error, "22023",
                    "format specifies argument 0, but arguments are numbered from 1");
}

static int take_argument(struct formatter *formatter, int64_t position, int *index) {
    if (position) formatter->next = position;
    if (formatter->next >= formatter->call->arguments_n)
        return sql_fail(formatter->call->error, "22023", "too few arguments for format()");

    *index = (int)formatter->next++;
    return 0;
}

/* Reads the width from an argument of any type; null is 0. */
static int take_width_argument(struct formatter *formatter, int64_t *width) {
    struct sql_call *call = formatter->call;
    int64_t position;
    int index = 0;
    int err = take_position(formatter, &position);
    if (!err) err = take_argument(formatter, position, &index);
    if (err || formatter->arguments[index].is_null) return err;

    struct strbuf text = sql_string_begin(call);
    struct sql_value value = {0};
    add_argument(call, formatter->arguments, index, &text);
    err = sql_value_read(sql_type_of(SQL_INT4), SQL_FORMAT_TEXT, text_of(&text), call->context, call->arena,
                         &value, call->error);
    strbuf_free(&text);

    *width = value.integer;
    return !err && *width == INT32_MIN ? sql_fail(call->error, "22003", "number is out of range") : err;
}

static int take_specifier(struct formatter *formatter, struct specifier *specifier) {
    struct sql_error *error = formatter->call->error;
    int err = take_position(formatter, &specifier->position);
    if (err) return err;

    bool is_left = false;
    while (take_char(formatter, '-')) is_left = true;
    if (take_char(formatter, '*'))
        err = take_width_argument(formatter, &specifier->width);
    else if (formatter->at < formatter->end && isdigit((uint8_t)*formatter->at))
        err = take_number(formatter, &specifier->width);
    if (err) return err;
    if (is_left) specifier->width = -llabs(specifier->width);

    if (formatter->at == formatter->end)
        return sql_fail(error, "22023", "unterminated format() type specifier");
    specifier->type = *formatter->at;
    if (take_char(formatter, 's') || take_char(formatter, 'I') || take_char(formatter, 'L')) return 0;

    sql_fail(error, "22023", "unrecognized format() type specifier \"%.*s\"", sql_char_size(specifier->type),
             formatter->at);
    return sql_add_hint(error, "For a single \"%%\" use \"%%%%\".");
}

/* Pads what `out` has from `begin` on. */
static void pad_to_width(struct strbuf *out, size_t begin, int64_t width) {
    int64_t missing =
        llabs(width) - sql_count_chars(sql_slice(text_of(out), (int32_t)begin, (int32_t)out->len));
    char *blanks = missing > 0 ? strbuf_reserve(out, (size_t)missing) : NULL;
    if (!blanks) return;

    if (width > 0) {
        blanks = out->s + begin;
        memmove(blanks + missing, blanks, out->len - begin);
    }
    memset(blanks, ' ', (size_t)missing);
    out->len += (size_t)missing;
    out->s[out->len] = 0;
}

static int add_specified(struct formatter *formatter, struct strbuf *out) {
    struct sql_call *call = formatter->call;
    struct specifier specifier = {0};
    int index = 0;
    int err = take_specifier(formatter, &specifier);
    if (!err) err = take_argument(formatter, specifier.position, &index);
    if (err) return err;

    size_t begin = out->len;
    if (formatter->arguments[index].is_null) {
        if (specifier.type == 'I')
            return sql_fail(call->error, "22004", "null values cannot be formatted as an SQL identifier");
        if (specifier.type == 'L') strbuf_adds(out, "NULL");
    } else if (specifier.type == 's') {
        add_argument(call, formatter->arguments, index, out);
    } else {
        struct strbuf text = sql_string_begin(call);
        add_argument(call, formatter->arguments, index, &text);
        (specifier.type == 'I' ? sql_add_identifier : add_literal)(out, text_of(&text));
        if (!strbuf_ok(&text)) err = sql_fail_memory(call->error);
        strbuf_free(&text);
    }

    if (specifier.width) pad_to_width(out, begin, specifier.width);
    return err;
}

static int format(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->is_null = arguments[0].is_null;
    if (result->is_null) return 0;

    struct kstr text = arguments[0].text;
    struct formatter formatter = {call, arguments, text.s, text.s + text.len, .next = 1};
    struct strbuf out = sql_string_begin(call);
    int err = 0;

    while (formatter.at < formatter.end && strbuf_ok(&out) && !err) {
        if (!take_char(&formatter, '%'))
            strbuf_add(&out, formatter.at++, 1);
        else if (take_char(&formatter, '%'))
            strbuf_adds(&out, "%");
        else
            err = add_specified(&formatter, &out);
    }
    return sql_string_end(call, &out, err, result);
}

static const struct sql_function rows[] = {
    {"||", {SQL_TEXT, SQL_ANYNONARRAY}, SQL_TEXT, join_two},
    {"||", {SQL_ANYNONARRAY, SQL_TEXT}, SQL_TEXT, join_two},
    {"concat", {SQL_ANY, SQL_ANY}, SQL_TEXT, concat, .flags = SQL_TAKES_NULL | SQL_VARIADIC},
    {"concat_ws", {SQL_TEXT, SQL_ANY, SQL_ANY}, SQL_TEXT, concat_ws, .flags = SQL_TAKES_NULL | SQL_VARIADIC},
    {"format", {SQL_TEXT, SQL_ANY}, SQL_TEXT, format, .flags = SQL_TAKES_NULL | SQL_VARIADIC},

    {"quote_ident", {SQL_TEXT}, SQL_TEXT, quote_ident},
    {"quote_literal", {SQL_TEXT}, SQL_TEXT, quote_value},
    {"quote_literal", {SQL_ANYELEMENT}, SQL_TEXT, quote_value},
    {"quote_nullable", {SQL_TEXT}, SQL_TEXT, quote_value, .flags = SQL_TAKES_NULL},
    {"quote_nullable", {SQL_ANYELEMENT}, SQL_TEXT, quote_value, .flags = SQL_TAKES_NULL},
    {"parse_ident", {SQL_TEXT}, SQL_TEXT_ARRAY, parse_ident},
    {"parse_ident", {SQL_TEXT, SQL_BOOL}, SQL_TEXT_ARRAY, parse_ident},
};

const struct sql_function_list sql_printing_functions = SQL_FUNCTION_LIST(rows);
