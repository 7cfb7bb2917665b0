/* Shorthands for the members of a JSON object (value.h). They take NULL, and a value of any kind. Pure. */
#ifndef OTTLA_BASE_JSON_MEMBER_H
#define OTTLA_BASE_JSON_MEMBER_H

#include "base/json/value.h"

/* As jvalue_text. NULL: the member is missing, or no such string. */
static inline const char *jvalue_text_at(const struct jvalue *object, const char *name) {
    return jvalue_text(jvalue_get(object, name));
}

/* The same, with "" in place of NULL. */
static inline const char *jvalue_text_or_empty(const struct jvalue *object, const char *name) {
    return jvalue_text_at(object, name) ?: "";
}

#endif
