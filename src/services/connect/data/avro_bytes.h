/* Avro's logical types that lie in bytes, and that Connect has no type for, as text. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_AVRO_BYTES_H
#define OTTLA_SERVICES_CONNECT_DATA_AVRO_BYTES_H

#include "base/strbuf.h"
#include "services/connect/data/schema.h"

/* Appends a big-decimal as "12.50", a uuid as "123e4567-e89b-12d3-a456-426614174000", or a duration as
 * "P1M2DT0.003S". false, and nothing is appended: the schema is NULL or none of these, or the bytes are not a
 * value of it. */
bool connect_avro_bytes_print(const struct connect_schema *schema, struct kstr bytes, struct strbuf *out);

#endif
