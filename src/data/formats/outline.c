#include "data/formats/outline.h"

#include "data/formats/format.h"

int schema_outline(const struct schema *s, const struct message_indexes *message, int most,
                   struct arena *arena, struct schema_outline *out) {
    *out = (struct schema_outline){0};
    switch (s->type) {
    case SCHEMA_AVRO: return avro_outline(s, most, arena, out);
    case SCHEMA_PROTOBUF: return protobuf_outline(s, message, most, arena, out);
    default: return json_schema_outline(s, most, arena, out);
    }
}

int schema_decode_fields(const struct schema *s, const struct schema_data *data,
                         const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    return format_of(s)->decode(s, data, JSON_PLAIN, wanted, out, why);
}
