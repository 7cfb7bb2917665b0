/* Adds and widens a table's columns as records need them. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_EVOLUTION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_EVOLUTION_H

#include "services/connect/connectors/iceberg/format/field.h"
#include "services/connect/data/record.h"

#define ICEBERG_VALUE_COLUMN "value" /* for a value that has no fields */

/* The type of a new column for this schema. */
enum iceberg_type iceberg_type_of(const struct connect_schema *source);
/* The type of a date, a time or a timestamp, also in nanoseconds or as text. Otherwise ICEBERG_TYPES. */
enum iceberg_type iceberg_time_type_of(const struct connect_schema *source);
/* Are the fields or members of a record's value the columns? */
bool iceberg_has_fields(const struct connect_data *data);

/* Takes in the schema of a record's value, and gives each struct its links. A value without fields counts as
 * a struct with one. Where a column cannot take its field's type, the field also gets a sibling column. */
void iceberg_evolve(struct iceberg_schema *schema, const struct connect_schema *source);

/* These are for a value that has no schema, and is not null. The first adds a field that the struct lacks.
 * NULL: *why gets a static clause. */
struct iceberg_field *iceberg_evolve_member(struct iceberg_schema *schema, struct iceberg_field *parent,
                                            struct kstr name, const struct connect_value *value,
                                            const char **why);
/* Finds or adds the column's sibling. NULL: the column has the value's type, or can have no sibling. */
struct iceberg_field *iceberg_evolve_sibling(struct iceberg_schema *schema, struct iceberg_field *column,
                                             const struct connect_value *value);

#endif
