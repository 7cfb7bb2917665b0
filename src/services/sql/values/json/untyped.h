/* What a text without a type becomes in a field of plain JSON. Such texts are the fields of COPY, and an
 * INSERT's literals in quotes. Pure; any thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_JSON_UNTYPED_H
#define OTTLA_SERVICES_SQL_VALUES_JSON_UNTYPED_H

#include "services/sql/values/value.h"

/* Is it an unmistakable number? Codes such as 007, +47 and 12E3 are not. */
bool sql_text_is_number(struct kstr text);

/* For a field whose other values are numbers. *out is json: a number with all its digits, or a string if a
 * number would lose leading zeros. It borrows from the text and the arena. 22P02: the text is no number;
 * 22003: it is NaN or infinite. */
int sql_json_of_number_text(struct kstr text, struct arena *arena, struct sql_value *out,
                            struct sql_error *error);

#endif
