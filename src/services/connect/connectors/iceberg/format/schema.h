/* A table's columns, as in the section "Schemas and Data Types" of Iceberg's specification. Pure; a schema
 * has one owner. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_SCHEMA_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_SCHEMA_H

#include "base/json/value.h"
#include "services/connect/data/error.h"

#define ICEBERG_PARTITION_COLUMN "_kafka_partition"
#define ICEBERG_OFFSET_COLUMN "_kafka_offset"
#define ICEBERG_TIMESTAMP_COLUMN "_kafka_timestamp"
#define ICEBERG_KEY_COLUMN "_kafka_key"

struct iceberg_schema;

/* For a new table: only the sink's own columns. */
struct iceberg_schema *iceberg_schema_create(void);
/* Copies a schema from a table's metadata, and adds those of the sink's own columns that it lacks. New
 * columns get the ids after last_id. 0, or OE_INVALID: the sink cannot write to such a table. */
int iceberg_schema_parse(const struct jvalue *json, int32_t last_id, struct iceberg_schema **out,
                         struct connect_error *error);
/* NULL is allowed. */
void iceberg_schema_free(struct iceberg_schema *schema);

/* Has a column been added or altered since it was parsed? */
bool iceberg_schema_has_changed(const struct iceberg_schema *schema);
int32_t iceberg_schema_last_id(const struct iceberg_schema *schema);
/* The id of a top-level column; -1: there is none. */
int32_t iceberg_schema_column_id(const struct iceberg_schema *schema, const char *name);
/* Writes it as one value, with all that other engines have put into it. */
void iceberg_schema_write(const struct iceberg_schema *schema, int32_t schema_id, struct json *json);

/* Writes the members of an object, except those in `written`, which ends with NULL. */
void iceberg_write_other_members(const struct jvalue *parsed, const char *const *written, struct json *json);

#endif
