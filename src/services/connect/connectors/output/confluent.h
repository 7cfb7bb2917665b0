/* What the sinks with the keys of Confluent's S3 and HTTP sinks share. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_CONFLUENT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_CONFLUENT_H

#include "services/connect/interfaces/plugin.h"

/* clang-format off */
#define OUTPUT_DECIMAL_KEY \
    {"json.decimal.format", CONNECT_KEY_STRING, 0, "BASE64", \
     "In JSON, a decimal is its unscaled bytes or a number.", "BASE64,NUMERIC"}
/* clang-format on */

/* For connect_json_write, by that key. */
unsigned output_json_style(const struct connect_config *config);
/* path: names with dots between them. A field within a null is null. false: there is no such field. */
bool output_find_field(const struct connect_data *data, struct kstr path, struct connect_data *out);
/* Warns "KEY has no effect WHEN." of each key whose value is not its default. names: with commas. */
void output_warn_unused(const struct connect_config *config, const char *names, const char *when,
                        struct connect_problems *problems);

#endif
