/* A schema as JsonConverter writes it before a payload: {"type":"int32","optional":false}. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONVERTERS_ENVELOPE_H
#define OTTLA_SERVICES_CONNECT_CONVERTERS_ENVELOPE_H

#include "services/connect/data/typed_json.h"

/* Appends it. style: that of connect_json_write, for default values. OE_MALFORMED. */
int envelope_write_schema(const struct connect_schema *schema, unsigned style, struct strbuf *out,
                          struct connect_error *error);
/* *out is from the pool. The reader's arena is only needed during the call. OE_MALFORMED. */
int envelope_read_schema(const struct typed_json_reader *reader, struct connect_schemas *pool,
                         const struct jvalue *json, const struct connect_schema **out);

#endif
