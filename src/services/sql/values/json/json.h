/* Values of the types json and jsonb. Both are valid JSON texts, so each part of one is a slice of it, and a
 * function finds a member without building a tree. Pure; any thread.
 *
 * json is the text as it came. jsonb is canonical, as PostgreSQL prints it, and so is each of its parts:
 *   1. The only blanks are one after each comma and one after each colon.
 *   2. An object has each name once; shorter names come first, and those of one length go by their bytes.
 *   3. A number is a numeric (numeric.h): it has no exponent, and keeps its scale.
 *   4. A string escapes only quotes, backslashes and C0 controls. Equal strings have equal texts. */
#ifndef OTTLA_SERVICES_SQL_VALUES_JSON_JSON_H
#define OTTLA_SERVICES_SQL_VALUES_JSON_JSON_H

#include "base/json/value.h"
#include "services/sql/values/value.h"

enum { SQL_JSON_DEPTH_MAX = 1000 }; /* arrays and objects within each other */

/* 54001, for a value that is nested deeper. */
int sql_json_fail_depth(struct sql_error *error);

/* ---- making values; the caller checks strbuf_ok ---- */

/* Appends the jsonb of any text, or of a tree. 22P02: it is no JSON; 22P05: a string has a NUL; 22003: a
 * number is beyond numeric's range. */
int sql_jsonb_add_text(struct strbuf *out, struct kstr text, struct sql_error *error);
int sql_jsonb_add_tree(struct strbuf *out, const struct jvalue *tree, struct sql_error *error);
/* Appends a string of valid UTF-8, between quotes. */
void sql_json_add_string(struct strbuf *out, struct kstr text);

/* ---- looking into values, which are valid and have no blanks around them ---- */

/* Removes the blanks that a json value may have around it. */
struct kstr sql_json_trim(struct kstr text);

static inline enum jkind sql_json_kind(struct kstr value) {
    switch (value.s[0]) {
    case '{': return J_OBJECT;
    case '[': return J_ARRAY;
    case '"': return J_STRING;
    case 't': return J_TRUE;
    case 'f': return J_FALSE;
    case 'n': return J_NULL;
    default: return J_NUMBER;
    }
}

static inline bool sql_json_is_scalar(struct kstr value) { return value.s[0] != '{' && value.s[0] != '['; }

/* As jsonb_typeof says it. */
const char *sql_json_kind_name(struct kstr value);

/* Goes through the items of an array, or the members of an object; a scalar has none:
 *
 *     for (struct sql_json_walk walk = sql_json_walk(object); sql_json_next(&walk);) use(walk.value); */
struct sql_json_walk {
    struct kstr name; /* as a string, with its quotes; null in an array */
    struct kstr value;
    int32_t index; /* from 0 */
    const char *at, *end;
    bool is_object;
};

struct sql_json_walk sql_json_walk(struct kstr value);
bool sql_json_next(struct sql_json_walk *walk);
int32_t sql_json_count(struct kstr value);
/* The end of the string that begins at `at`: the byte after its closing quote. */
const char *sql_json_skip_string(const char *at, const char *end);

/* What a string stands for. *out borrows from it, or from the arena. Only those of json can be wrong: 22P05
 * for a NUL, 22P02 for half a surrogate pair. */
int sql_json_unquote(struct kstr string, struct arena *arena, struct kstr *out, struct sql_error *error);

#endif
