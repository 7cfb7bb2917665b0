/* The forms of booleans, integers, floats, texts, bytea and uuid, for value.c and for casts. Pure; any
 * thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_SCALAR_H
#define OTTLA_SERVICES_SQL_VALUES_SCALAR_H

#include "services/sql/values/value.h"

static inline bool sql_is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
static inline bool sql_is_digit(char c) { return c >= '0' && c <= '9'; }

/* ---- scalar.c ---- */

/* Without white space at its ends. */
struct kstr sql_strip_spaces(struct kstr text);
/* Is it this word in any case? word: in lower case. */
bool sql_is_word(struct kstr text, const char *word);
/* 22P02: the text is not one of the type. */
int sql_fail_syntax(struct sql_error *error, uint32_t type, struct kstr text);
/* 0, or the error for a binary form of another size. */
int sql_check_size(struct kstr bytes, int32_t size, struct sql_error *error);
/* 22021 unless the bytes are UTF-8 without a NUL. */
int sql_check_encoding(struct kstr bytes, struct sql_error *error);

int sql_bool_read(struct kstr text, bool *out, struct sql_error *error);
/* type: int2, int4, int8, oid or xid. */
int sql_integer_read(uint32_t type, struct kstr text, int64_t *out, struct sql_error *error);
int sql_bytea_read(struct kstr text, struct arena *arena, struct kstr *out, struct sql_error *error);
void sql_bytea_write(struct kstr bytes, struct strbuf *out);
int sql_uuid_read(struct kstr text, uint8_t out[16], struct sql_error *error);
void sql_uuid_write(const uint8_t uuid[16], struct strbuf *out);

/* A "char" is kept as its text: empty for 0, and \ooo from 128 on. */
uint8_t sql_char_byte(struct kstr text);
int sql_char_from_byte(uint8_t byte, struct arena *arena, struct kstr *out, struct sql_error *error);

/* Cuts or pads a text to the length of a name, "char", varchar(n) or char(n). Unless is_explicit, the last
 * two may lose only spaces. */
int sql_text_fit(struct sql_type type, bool is_explicit, struct arena *arena, struct kstr *text,
                 struct sql_error *error);
/* What counts of a char(n): all but the spaces at its end. */
struct kstr sql_bpchar_trim(struct kstr text);

/* ---- real.c ---- */

/* type: float4 or float8. */
int sql_real_read(uint32_t type, struct kstr text, struct arena *arena, double *out, struct sql_error *error);
/* extra_digits above 0: the shortest text that is read as the same value. */
void sql_real_write(uint32_t type, double value, int extra_digits, struct strbuf *out);

#endif
