/* What the sinks for HTTP and for objects write of a record. The keys and the envelope are those of Aiven's
 * connectors. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_FORMAT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_FORMAT_H

#include "base/strbuf.h"
#include "services/connect/interfaces/plugin.h"

enum { OUTPUT_RECORD_MAX = 64 << 20 }; /* bytes of one record as it is written */

/* In the order in which they are written. */
enum output_field {
    OUTPUT_TOPIC,
    OUTPUT_PARTITION,
    OUTPUT_OFFSET,
    OUTPUT_TIMESTAMP,
    OUTPUT_KEY,
    OUTPUT_VALUE,
    OUTPUT_HEADERS,
    OUTPUT_FIELDS,
};

struct output_format {
    bool has_envelope; /* false: a record is its value */
    bool has[OUTPUT_FIELDS];
    enum output_nulls { OUTPUT_NULLS_WRITE, OUTPUT_NULLS_IGNORE, OUTPUT_NULLS_FAIL } nulls;
};

/* clang-format off */
#define OUTPUT_FORMAT_KEYS \
    {"format.output.fields", CONNECT_KEY_LIST, 0, "value", \
     "What is written of each record. More than the value makes an envelope with these members.", \
     "topic,partition,offset,timestamp,key,value,headers"}, \
    {"format.output.envelope", CONNECT_KEY_BOOLEAN, 0, NULL, \
     "true: the value is in an envelope even if it is the only field."}, \
    {"behavior.on.null.values", CONNECT_KEY_STRING, 0, "write", \
     "A record without a value is written as null, is left out, or is a bad record.", "write,ignore,fail"}
/* clang-format on */

void output_format_read(struct output_format *format, const struct connect_config *config);
/* text_key: the key that asks for output_write_text, or NULL if none does. */
void output_format_validate(const struct connect_config *config, const char *text_key,
                            struct connect_problems *problems);
const char *output_field_name(enum output_field field);

/* Applies behavior.on.null.values. 0 or OE_MALFORMED. */
int output_admit(const struct output_format *format, const struct connect_record *record, bool *is_wanted,
                 struct connect_error *error);

/* These append, without a line end. After OE_MALFORMED a part may have been appended. */

/* One line of JSON, in which decimals are numbers, and times are ISO 8601 text. */
int output_write_json(const struct output_format *format, const struct connect_record *record,
                      struct strbuf *out, struct connect_error *error);
/* A string or bytes as they are, and all else as JSON. */
int output_write_text(const struct connect_data *data, struct strbuf *out, struct connect_error *error);
/* One field of the envelope, as JSON. */
int output_write_field(const struct connect_record *record, enum output_field field, struct strbuf *out,
                       struct connect_error *error);

#endif
