/* Splits text into tokens. Lines and columns are counted only when there is an error. */
#include "data/formats/protobuf/token.h"

#include <ctype.h>
#include <stdio.h>

#include "base/err.h"
#include "data/formats/protobuf/scalar.h"

static bool in_name(char c) { return isalnum((unsigned char)c) || c == '_'; }

bool pb_is_name(const char *text, size_t len) {
    for (size_t i = 0; i < len; i++)
        if (!in_name(text[i])) return false;
    return len && !isdigit((unsigned char)*text);
}

void pb_fail_here(struct pb_tokens *t, int err, const char *message) {
    if (!t->b->err) {
        int line = 1, column = 1;
        for (const char *p = t->begin; p < t->at; p++) {
            line += *p == '\n';
            column = *p == '\n' ? 1 : column + ((*p & 0xc0) != 0x80);
        }
        pb_fail(t->b, err, "line %d, column %d: %s", line, column, message);
    }
    t->kind = PB_TOKEN_END;
    t->len = 0;
}

void pb_expected(struct pb_tokens *t, const char *what) {
    char message[200];
    if (t->kind == PB_TOKEN_END || t->kind == PB_TOKEN_STRING)
        snprintf(message, sizeof message, "expected %s, found %s", what,
                 t->kind == PB_TOKEN_END ? "the end of the schema" : "a string");
    else
        snprintf(message, sizeof message, "expected %s, found '%.*s'", what, t->len < 60 ? (int)t->len : 60,
                 t->at);
    pb_fail_here(t, OE_MALFORMED, message);
}

/* Stops at a comment that never ends. */
static const char *skip_blanks(const char *at, const char *end) {
    while (at < end) {
        size_t left = (size_t)(end - at);
        const char *stop;
        if (isspace((unsigned char)*at))
            at++;
        else if (left >= 2 && !memcmp(at, "//", 2))
            at = (stop = memchr(at, '\n', left)) ? stop : end;
        else if (left >= 2 && !memcmp(at, "/*", 2) && (stop = memmem(at + 2, left - 2, "*/", 2)))
            at = stop + 2;
        else
            break;
    }
    return at;
}

void pb_advance(struct pb_tokens *t) {
    const char *p = t->at = skip_blanks(t->at + t->len, t->end), *end = t->end;
    t->kind = PB_TOKEN_END;
    t->len = 0;
    if (p == end || t->b->err) return;
    if (isdigit((unsigned char)*p) || (*p == '.' && end - p > 1 && isdigit((unsigned char)p[1]))) {
        t->kind = PB_TOKEN_NUMBER;
        for (p++; p < end; p++)
            if (!in_name(*p) && *p != '.' && !((*p == '-' || *p == '+') && (p[-1] == 'e' || p[-1] == 'E')))
                break;
    } else if (in_name(*p)) {
        t->kind = PB_TOKEN_NAME;
        while (p < end && in_name(*p)) p++;
    } else if (*p == '"' || *p == '\'') {
        t->kind = PB_TOKEN_STRING;
        for (p++; p < end && *p != *t->at && *p != '\n'; p++) p += *p == '\\' && end - p > 1;
        if (p == end || *p++ == '\n') pb_fail_here(t, OE_MALFORMED, "the string does not end on its line");
    } else if (end - p > 1 && !memcmp(p, "/*", 2)) {
        pb_fail_here(t, OE_MALFORMED, "the comment never ends");
    } else if (ispunct((unsigned char)*p++)) {
        t->kind = PB_TOKEN_SIGN;
    } else {
        pb_fail_here(t, OE_MALFORMED, "this character is allowed only in strings and comments");
    }
    if (t->kind != PB_TOKEN_END) t->len = (size_t)(p - t->at);
}

void pb_tokens_open(struct pb_tokens *t, struct pb_build *b, const char *text, size_t len) {
    const char *begin = len >= 3 && !memcmp(text, "\xef\xbb\xbf", 3) ? text + 3 : text;
    *t = (struct pb_tokens){.b = b, .begin = begin, .end = text + len, .at = begin};
    strbuf_init(&t->text, 2 * (size_t)SCHEMA_TEXT_MAX);
    pb_advance(t);
}

void pb_tokens_close(struct pb_tokens *t) { strbuf_free(&t->text); }

bool pb_sees(const struct pb_tokens *t, const char *token) {
    return t->len && *t->at == *token && t->len == strlen(token) && !memcmp(t->at, token, t->len);
}

bool pb_sees_next(const struct pb_tokens *t, const char *token) {
    struct pb_tokens ahead = *t;
    pb_advance(&ahead);
    return pb_sees(&ahead, token);
}

bool pb_take(struct pb_tokens *t, const char *token) {
    if (!pb_sees(t, token)) return false;
    pb_advance(t);
    return true;
}

void pb_expect(struct pb_tokens *t, const char *token) {
    if (pb_take(t, token)) return;
    char what[16];
    snprintf(what, sizeof what, "'%s'", token);
    pb_expected(t, what);
}

/* Moves the current token to the text. */
static void join(struct pb_tokens *t) {
    strbuf_add(&t->text, t->at, t->len);
    pb_advance(t);
}

static const char *joined(struct pb_tokens *t) {
    if (!strbuf_ok(&t->text)) pb_fail(t->b, OE_NOMEM, "out of memory");
    return pb_copy(t->b, t->text.s, t->text.len);
}

static const char *expect_names(struct pb_tokens *t, const char *what, bool with_dots) {
    strbuf_reset(&t->text);
    do {
        if (with_dots && pb_sees(t, ".")) join(t);
        if (t->kind != PB_TOKEN_NAME) pb_expected(t, what);
        if (t->text.len + t->len > PB_NAME_MAX + 1) pb_fail_here(t, OE_LIMIT, "the name has over 4096 bytes");
        join(t);
    } while (with_dots && pb_sees(t, "."));
    return joined(t);
}

const char *pb_expect_name(struct pb_tokens *t, const char *what) { return expect_names(t, what, false); }
const char *pb_expect_path(struct pb_tokens *t, const char *what) { return expect_names(t, what, true); }

int32_t pb_expect_integer(struct pb_tokens *t, const char *what, int32_t least, int32_t most) {
    strbuf_reset(&t->text);
    if (least < 0 && pb_sees(t, "-")) join(t);
    strbuf_add(&t->text, t->at, t->len);
    struct pb_integer i;
    uint64_t n;
    if (pb_integer_parse(strbuf_str(&t->text), &i) && pb_integer_to_wire(PB_INT32, i, &n) &&
        (int32_t)n >= least && (int32_t)n <= most) {
        pb_advance(t);
        return (int32_t)n;
    }
    char range[100];
    snprintf(range, sizeof range, "%s from %d to %d", what, least, most);
    pb_expected(t, range);
    return least;
}

void pb_expect_literal(struct pb_tokens *t, struct pb_value *v) {
    strbuf_reset(&t->text);
    v->kind = t->kind == PB_TOKEN_STRING ? PB_QUOTED : PB_WORD;
    for (; t->kind == PB_TOKEN_STRING; pb_advance(t))
        if (!pb_unescape(&t->text, t->at + 1, t->len - 2))
            pb_fail_here(t, OE_MALFORMED, "the string has an invalid escape");
    if (v->kind == PB_WORD) {
        if (!pb_take(t, "+") && pb_sees(t, "-")) join(t);
        if (t->kind != PB_TOKEN_NAME && t->kind != PB_TOKEN_NUMBER) pb_expected(t, "a value");
        join(t);
    }
    v->text = joined(t);
    v->len = t->b->err ? 0 : (uint32_t)t->text.len;
}

const char *pb_expect_string(struct pb_tokens *t, const char *what) {
    struct pb_value v;
    if (t->kind != PB_TOKEN_STRING) pb_expected(t, what);
    pb_expect_literal(t, &v);
    if (strlen(v.text) != v.len) pb_fail_here(t, OE_MALFORMED, "the string before this has a NUL");
    return v.text;
}
