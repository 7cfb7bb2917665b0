/* The text and binary forms of the types that have files of their own. Only value.c calls these; the
 * arguments are those of sql_value_read, sql_value_write and sql_value_sort_key. */
#ifndef OTTLA_SERVICES_SQL_VALUES_FORMS_H
#define OTTLA_SERVICES_SQL_VALUES_FORMS_H

#include "services/sql/values/value.h"

/* date, time, timestamp, timestamptz and interval */
int sql_time_read(struct sql_type type, enum sql_format format, struct kstr bytes,
                  const struct sql_context *context, struct sql_value *out, struct sql_error *error);
void sql_time_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                    const struct sql_context *context, struct strbuf *out);

/* json and jsonb */
int sql_json_read(uint32_t type, enum sql_format format, struct kstr bytes, struct arena *arena,
                  struct sql_value *out, struct sql_error *error);
void sql_json_write(uint32_t type, enum sql_format format, const struct sql_value *value, struct strbuf *out);
int sql_jsonb_sort_key(const struct sql_value *value, struct arena *arena, struct strbuf *out,
                       struct sql_error *error);

#endif
