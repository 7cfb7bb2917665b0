/* LIKE and ILIKE. The engine's own LIKE recurses at each "%", cannot be cancelled, and has other rules for a
 * pattern that ends with its escape. This one remembers only the last "%": if what follows it does not match
 * here, it can only match later. */
#include "services/sql/functions/lists.h"
#include "services/sql/functions/text/text.h"

static int32_t unit_size(const struct sql_call *call, char lead) {
    return call->types[0] == SQL_BYTEA ? 1 : sql_char_size(lead);
}

static bool is_special(char c) { return c == '%' || c == '_' || c == '\\'; }

/* The ordinary bytes of the pattern from `at` on. */
static struct kstr literal_at(struct kstr pattern, int32_t at) {
    int32_t end = at;
    while (end < pattern.len && !is_special(pattern.s[end])) end++;
    return sql_slice(pattern, at, end);
}

struct cursor {
    int32_t text, pattern; /* bytes */
};

enum outcome {
    MATCHES,
    DIFFERS,
    TEXT_ENDS, /* too early, so that a later beginning cannot help */
    AT_PERCENT,
    AT_LONE_ESCAPE,
};

/* Compares up to the next "%". */
static enum outcome compare(const struct sql_call *call, struct kstr text, struct kstr pattern,
                            struct cursor *at) {
    for (; at->pattern < pattern.len; at->pattern++) {
        char c = pattern.s[at->pattern];
        if (c == '%') return AT_PERCENT;
        if (at->text == text.len) return TEXT_ENDS;

        if (c == '_') {
            at->text += unit_size(call, text.s[at->text]);
            continue;
        }
        if (c == '\\' && ++at->pattern == pattern.len) return AT_LONE_ESCAPE;
        if (pattern.s[at->pattern] != text.s[at->text++]) return DIFFERS;
    }
    return at->text == text.len ? MATCHES : DIFFERS;
}

static int match(struct sql_call *call, struct kstr text, struct kstr pattern, bool *matches) {
    struct cursor at = {0}, retry = {.pattern = -1};
    *matches = false;

    for (;;) {
        enum outcome outcome = compare(call, text, pattern, &at);
        if (outcome == AT_LONE_ESCAPE)
            return sql_fail(call->error, "22025", "LIKE pattern must not end with escape character");

        if (outcome == AT_PERCENT) {
            retry = (struct cursor){at.text, at.pattern + 1};
            if (retry.pattern == pattern.len) outcome = MATCHES;
        } else if (outcome == DIFFERS) {
            if (retry.pattern < 0 || retry.text == text.len) return 0;
            retry.text += unit_size(call, text.s[retry.text]);

            int err = sql_call_check_cancel(call);
            if (err) return err;
        }
        *matches = outcome == MATCHES;
        if (outcome == MATCHES || outcome == TEXT_ENDS) return 0;

        struct kstr literal = literal_at(pattern, retry.pattern);
        retry.text = sql_find_part(text, retry.text, literal);
        if (retry.text < 0) return 0;
        at = (struct cursor){retry.text + literal.len, retry.pattern + literal.len};
    }
}

/* The names of the operators that negate begin with "!". */
static int like(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    bool matches;
    int err = match(call, arguments[0].text, arguments[1].text, &matches);
    result->boolean = matches != (call->function->name[0] == '!');
    return err;
}

static int ilike(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_value lowered[2] = {0};
    int err = sql_string_lower(call, arguments[0].text, &lowered[0]);
    if (!err) err = sql_string_lower(call, arguments[1].text, &lowered[1]);
    return err ? err : like(call, lowered, result);
}

/* ---- ESCAPE ---- */

/* Null: there is no escape character. */
static int read_escape(struct sql_call *call, struct kstr text, struct kstr *escape) {
    *escape = text.len ? text : KSTR_NULL;
    if (!text.len || text.len == unit_size(call, text.s[0])) return 0;

    sql_fail(call->error, "22025", "invalid escape string");
    return sql_add_hint(call->error, "Escape string must be empty or one character.");
}

/* Rewrites a pattern so that its escape is the backslash. */
static int like_escape(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr pattern = arguments[0].text, escape;
    int err = read_escape(call, arguments[1].text, &escape);
    if (err) return err;

    struct strbuf out = sql_string_begin(call);
    bool is_escaped = false;
    for (int32_t at = 0; at < pattern.len;) {
        struct kstr c = {pattern.s + at, unit_size(call, pattern.s[at])};
        bool escapes = !is_escaped && kstr_equal(c, escape);

        if (escapes || (!is_escaped && c.s[0] == '\\')) strbuf_adds(&out, "\\");
        if (!escapes) sql_string_add(&out, c);
        is_escaped = escapes;
        at += c.len;
    }
    return sql_string_end(call, &out, 0, result);
}

/* ---- SIMILAR TO ---- */

/* Where a pattern is within brackets, such as [^]a[:digit:]]. */
struct brackets {
    int depth;
    int openers; /* how many of "[" and "[^" these have begun with, or 0 after more: a "]" then closes them */
};

static void add_in_brackets(struct strbuf *out, struct kstr c, struct brackets *brackets) {
    if (c.s[0] == '\\') strbuf_adds(out, "\\");
    sql_string_add(out, c);

    if (c.s[0] == '[') brackets->depth++;
    if (c.s[0] == ']' && !brackets->openers) brackets->depth--;
    brackets->openers = c.s[0] == '^' && brackets->openers == 1 ? 2 : 0;
}

static void add_outside_brackets(struct strbuf *out, struct kstr c, struct brackets *brackets) {
    switch (c.s[0]) {
    case '%': strbuf_adds(out, ".*"); return;
    case '_': strbuf_adds(out, "."); return;
    case '(': strbuf_adds(out, "(?:"); return;
    case '[': *brackets = (struct brackets){1, 1}; break;
    case '\\':
    case '.':
    case '^':
    case '$': strbuf_adds(out, "\\"); break;
    default: break;
    }
    sql_string_add(out, c);
}

/* Escaped double quotes stand around the part that substring returns. What is before it is as short as it can
 * be, and the part as long. */
static int add_separator(struct sql_call *call, struct strbuf *out, int earlier) {
    if (earlier >= 2)
        return sql_fail(
            call->error, "2200C",
            "SQL regular expression may not contain more than two escape-double-quote separators");

    strbuf_adds(out, earlier ? "){1,1}(?:" : "){1,1}?(");
    return 0;
}

int sql_similar_to_regex(struct sql_call *call, const struct sql_value *arguments, int n,
                         struct sql_value *result) {
    struct kstr pattern = arguments[0].text, escape;
    int err = read_escape(call, n == 2 ? arguments[1].text : KSTR("\\"), &escape);
    if (err) return err;

    struct strbuf out = sql_string_begin(call);
    struct brackets brackets = {0};
    int separators = 0;
    bool is_escaped = false;

    strbuf_adds(&out, "^(?:");
    for (int32_t at = 0; at < pattern.len && !err; at += sql_char_size(pattern.s[at])) {
        struct kstr c = sql_char_at(pattern, at);
        bool escapes = !is_escaped && kstr_equal(c, escape);

        if (is_escaped && c.s[0] == '"' && !brackets.depth) {
            err = add_separator(call, &out, separators++);
        } else if (is_escaped) {
            strbuf_adds(&out, "\\");
            sql_string_add(&out, c);
            brackets.openers = 0;
        } else if (!escapes) {
            (brackets.depth ? add_in_brackets : add_outside_brackets)(&out, c, &brackets);
        }
        is_escaped = escapes;
    }
    strbuf_adds(&out, ")$");
    return sql_string_end(call, &out, err, result);
}

static int similar_to_escape(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    return sql_similar_to_regex(call, arguments, call->arguments_n, result);
}

/* character(n) has rows of its own because a cast to text would take its blanks away. */
static const struct sql_function rows[] = {
    {"~~", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, like},
    {"~~", {SQL_BPCHAR, SQL_TEXT}, SQL_BOOL, like},
    {"~~", {SQL_BYTEA, SQL_BYTEA}, SQL_BOOL, like},
    {"!~~", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, like},
    {"!~~", {SQL_BPCHAR, SQL_TEXT}, SQL_BOOL, like},
    {"!~~", {SQL_BYTEA, SQL_BYTEA}, SQL_BOOL, like},
    {"~~*", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, ilike},
    {"~~*", {SQL_BPCHAR, SQL_TEXT}, SQL_BOOL, ilike},
    {"!~~*", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, ilike},
    {"!~~*", {SQL_BPCHAR, SQL_TEXT}, SQL_BOOL, ilike},
    {"like_escape", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, like_escape},
    {"like_escape", {SQL_BYTEA, SQL_BYTEA}, SQL_BYTEA, like_escape},
    {"similar_to_escape", {SQL_TEXT}, SQL_TEXT, similar_to_escape},
    {"similar_to_escape", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, similar_to_escape},
};

const struct sql_function_list sql_like_functions = SQL_FUNCTION_LIST(rows);
