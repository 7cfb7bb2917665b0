/* What the functions on texts, bytes, arrays and JSON have in common. The database is in UTF-8, sorts by
 * bytes, and takes its letters from the locale C.UTF-8. Any thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_TEXT_TEXT_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_TEXT_TEXT_H

#include "services/sql/functions/function.h"

enum { SQL_STRING_MAX = (1 << 30) - 5 }; /* bytes of a result, as in PostgreSQL */

/* ---- results; they lie in the call's arena ---- */

/* Makes *result a text of that many bytes, which the caller fills in. NULL: the call has failed, with 54000
 * or 53200. */
char *sql_string_allocate(struct sql_call *call, int64_t length, struct sql_value *result);

/* A buffer for a result of unknown length. sql_string_end frees it, and returns `err`; if that is 0, it makes
 * *result a copy, or fails with 53200. */
struct strbuf sql_string_begin(const struct sql_call *call);
int sql_string_end(struct sql_call *call, struct strbuf *buffer, int err, struct sql_value *result);

static inline void sql_string_add(struct strbuf *out, struct kstr text) {
    strbuf_add(out, text.s, (size_t)text.len);
}

/* An array that grows. {0} is an empty one. */
struct sql_items {
    struct sql_value *at;
    int32_t n, room;
};

int sql_items_add(struct sql_call *call, struct sql_items *items, struct sql_value item);

static inline struct sql_value sql_items_value(struct sql_items items) {
    return (struct sql_value){.array = {items.at, items.n}};
}

/* ---- characters of valid UTF-8 ---- */

static inline bool sql_char_continues(char byte) { return ((uint8_t)byte & 0xc0) == 0x80; }

/* The bytes of the character that begins with this one. */
static inline int32_t sql_char_size(char lead) {
    return (uint8_t)lead < 0xc0 ? 1 : __builtin_clz(~((uint32_t)(uint8_t)lead << 24));
}

/* The bytes from `begin` up to `end`. */
static inline struct kstr sql_slice(struct kstr text, int32_t begin, int32_t end) {
    return text.s ? (struct kstr){text.s + begin, end - begin} : KSTR("");
}

/* The character that begins at a byte. */
static inline struct kstr sql_char_at(struct kstr text, int32_t at) {
    return (struct kstr){text.s + at, sql_char_size(text.s[at])};
}

int32_t sql_count_chars(struct kstr text);
/* The bytes of the first n characters; all if there are fewer, and none if n is negative. */
int32_t sql_skip_chars(struct kstr text, int64_t n);
/* The first byte at or after `from` at which the part occurs; -1: none. */
int32_t sql_find_part(struct kstr text, int32_t from, struct kstr part);

/* ---- letters.c ---- */

enum sql_char_class {
    SQL_CLASS_ALNUM,
    SQL_CLASS_ALPHA,
    SQL_CLASS_ASCII,
    SQL_CLASS_BLANK,
    SQL_CLASS_CNTRL,
    SQL_CLASS_DIGIT,
    SQL_CLASS_GRAPH,
    SQL_CLASS_LOWER,
    SQL_CLASS_PRINT,
    SQL_CLASS_PUNCT,
    SQL_CLASS_SPACE,
    SQL_CLASS_UPPER,
    SQL_CLASS_WORD,
    SQL_CLASS_XDIGIT,
    SQL_CLASSES
};

/* 0A000 if the text goes beyond ASCII on a machine without the locale. The next three would then know nothing
 * about its characters. */
int sql_check_letters(struct kstr text, struct sql_error *error);
bool sql_char_is(uint32_t c, enum sql_char_class which);
uint32_t sql_char_lower(uint32_t c);
uint32_t sql_char_upper(uint32_t c);
/* lower(text) */
int sql_string_lower(struct sql_call *call, struct kstr text, struct sql_value *result);

/* ---- like.c ---- */

/* The regular expression for a pattern of SIMILAR TO. arguments: the pattern, and its escape if n is 2. */
int sql_similar_to_regex(struct sql_call *call, const struct sql_value *arguments, int n,
                         struct sql_value *result);

/* ---- printing.c ---- */

/* Appends a name as quote_ident does. */
void sql_add_identifier(struct strbuf *out, struct kstr name);

#endif
