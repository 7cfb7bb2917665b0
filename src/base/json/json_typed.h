/* The values of JSON as they were typed. A parser turns 0.1 and 12345678901234567890 into doubles, which
 * print as other numbers; what a user sends as a record has to arrive as it is. The text has been checked
 * by a parser, and has a NUL after it. */
#ifndef OTTLA_BASE_JSON_JSON_TYPED_H
#define OTTLA_BASE_JSON_JSON_TYPED_H

#include "base/kstr.h"
#include "base/strbuf.h"

/* The value of the next member of an object, without the blanks around it. *at begins after the "{". */
struct kstr json_typed_next(const char **at);
/* The value of the last member with that name, which has only letters, digits and _; null: there is none. */
struct kstr json_typed_member(struct kstr object, const char *name);
/* The next item of a list. *at begins after the "[". */
struct kstr json_typed_item(const char **at);
/* Appends a value without the blanks between its parts. */
void json_typed_add(struct strbuf *b, struct kstr value);

#endif
