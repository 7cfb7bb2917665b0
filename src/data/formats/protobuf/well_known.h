/* The well-known types that JSON writes as strings. Pure. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_WELL_KNOWN_H
#define OTTLA_DATA_FORMATS_PROTOBUF_WELL_KNOWN_H

#include "data/formats/protobuf/model.h"
#include "data/formats/protobuf/wire.h"

/* A Timestamp or a Duration */
struct pb_time {
    int64_t seconds;
    int32_t nanos;
};

/* kind: PB_TIMESTAMP ("1972-01-01T10:00:20.021Z") or PB_DURATION ("-1.500s"). false: invalid or out of
 * range. */
bool pb_time_print(enum pb_special kind, struct pb_time t, struct strbuf *out);
bool pb_time_parse(enum pb_special kind, const char *text, struct pb_time *t);

/* Append a path of a FieldMask in the other spelling: "a.foo_bar" is "a.fooBar" in JSON. */
void pb_path_to_json(struct pb_datum path, struct strbuf *out);
void pb_path_from_json(struct pb_datum path, struct strbuf *out);

/* The message that an Any's URL names; NULL if the file and its imports do not have it. */
const struct pb_message *pb_type_of_url(const struct pb_file *file, struct pb_datum url);

static inline bool pb_is_null_value(const struct pb_enum *e) {
    return e && !strcmp(e->full_name, "google.protobuf.NullValue");
}

#endif
