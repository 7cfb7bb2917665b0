/* Finds the column of each field of a record's struct, also after the field has been renamed, or has moved
 * into or out of a oneof. A column never changes its name, so queries keep working. Pure.
 *
 * What is known of a column's fields is recorded as tags in its doc, which all catalogs and engines keep:
 *
 *   [Protobuf shop.Order#3]   it is that message's field 3
 *   [Protobuf oneof]          its children are fields of the message around it
 *   [field total]             a field of that name has gone into it
 *   [alias sum]               its Avro field has had that alias */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_MATCHING_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_MATCHING_H

#include "services/connect/connectors/iceberg/format/field.h"

#define ICEBERG_CONFUSING_NAME "has a name that readers would confuse with another column's"

struct iceberg_matching {
    struct iceberg_schema *schema;
    struct iceberg_field *parent;
    const struct connect_schema *source; /* a struct */
    VEC(struct iceberg_link) links;      /* the caller frees them */
};

/* Makes a link for each field and each member of a oneof, with its own column if there is one. A link with a
 * `why` must not get one. */
void iceberg_matching_find(struct iceberg_matching *matching);
/* The struct in which the link's new column belongs. NULL: its oneof has no column yet. */
struct iceberg_field *iceberg_matching_home(struct iceberg_matching *matching,
                                            const struct iceberg_link *link);
/* Keeps the link's new column from the other fields, and gives it its tags. */
void iceberg_matching_take(const struct iceberg_matching *matching, const struct iceberg_link *link);
/* May a field of the current adoption still get it? */
bool iceberg_matching_is_free(const struct iceberg_schema *schema, const struct iceberg_field *field);

#endif
