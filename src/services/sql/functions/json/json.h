/* What the functions on json and jsonb have in common. They work on slices of the values' texts
 * (values/json/json.h). One that makes a value writes any valid JSON, which sql_json_end makes canonical if
 * it is to be jsonb. Any thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_JSON_JSON_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_JSON_JSON_H

#include "services/sql/functions/text/text.h"
#include "services/sql/values/json/json.h"

/* As sql_string_end, for a buffer with the JSON of the function's result. */
int sql_json_end(struct sql_call *call, struct strbuf *buffer, int err, struct sql_value *result);

/* Does a string, which has its quotes, stand for this text? */
int sql_json_string_is(struct sql_call *call, struct kstr string, struct kstr text, bool *is_equal);
/* *value: that of the last member with this name; null if there is none, or `object` is no object. */
int sql_json_find_member(struct sql_call *call, struct kstr object, struct kstr name, struct kstr *value);
/* A negative index counts from the end. Null if there is no such item, or `array` is no array. */
struct kstr sql_json_find_item(struct kstr array, int64_t index);
/* An element of a path as an index, which may have blanks and a sign before it. false: it is none. */
bool sql_json_read_index(struct kstr text, int64_t *index);

#endif
