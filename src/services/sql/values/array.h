/* The forms of arrays, and of int2vector and oidvector. Only value.c calls these; the arguments are those of
 * sql_value_read, sql_value_write and sql_value_sort_key. An array with several dimensions, or one that does
 * not begin at 1, is refused with 0A000. */
#ifndef OTTLA_SERVICES_SQL_VALUES_ARRAY_H
#define OTTLA_SERVICES_SQL_VALUES_ARRAY_H

#include "services/sql/values/value.h"

int sql_array_read(struct sql_type type, enum sql_format format, struct kstr bytes,
                   const struct sql_context *context, struct arena *arena, struct sql_value *out,
                   struct sql_error *error);
void sql_array_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                     const struct sql_context *context, struct strbuf *out);
int sql_array_sort_key(uint32_t type, const struct sql_value *value, struct arena *arena, struct strbuf *out,
                       struct sql_error *error);

#endif
