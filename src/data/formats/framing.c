/* Reads and writes the prefix that data/formats/framing.h describes. */
#include "data/formats/framing.h"

#include "base/err.h"
#include "data/formats/format.h"

/* Returns where the data begins, or NULL. */
static const uint8_t *read_indexes(const uint8_t *at, const uint8_t *end, struct message_indexes *message) {
    int32_t count;
    int n = get_varint(at, end, &count);
    if (!n || count < 0 || count > MESSAGE_INDEXES_MAX) return NULL;
    at += n;
    if (count) message->count = count;
    for (int32_t i = 0; i < count; i++, at += n)
        if (!(n = get_varint(at, end, &message->at[i])) || message->at[i] < 0) return NULL;
    return at;
}

int framing_read(const struct schema *s, const uint8_t *bytes, size_t len, struct message_indexes *message,
                 struct schema_data *data, struct schema_problem *why) {
    const uint8_t *at = bytes + FRAMING_ID_BYTES, *end = bytes + len;
    message->count = 1;
    message->at[0] = 0;
    if (s->type == SCHEMA_PROTOBUF && !(at = read_indexes(at, end, message)))
        return schema_refuse(why, OE_MALFORMED, "the schema's id is not followed by valid message indexes");
    *data = (struct schema_data){message, at, (size_t)(end - at)};
    return 0;
}

int framing_decode(const struct schema *s, const struct framed *f, enum json_style style,
                   struct message_indexes *message, struct strbuf *out, struct schema_problem *why) {
    enum { FIRST_TAG = 8 }; /* no field of Protobuf begins with a lower byte */
    struct schema_data data, bare = {NULL, f->bytes + FRAMING_ID_BYTES, f->len - FRAMING_ID_BYTES};
    struct schema_problem other;
    bool may_be_bare = s->type == SCHEMA_PROTOBUF && (!bare.len || (!f->apart && *bare.bytes >= FIRST_TAG));
    int err = framing_read(s, f->bytes, f->len, message, &data, why);
    if (f->apart) {
        data = (struct schema_data){message, f->apart, f->apart_len};
        bare = (struct schema_data){NULL, f->apart, f->apart_len};
    }
    strbuf_reset(out);
    if (!err) err = schema_decode(s, &data, style, out, why);
    if (!err || !may_be_bare) return err;
    strbuf_reset(out);
    if (schema_decode(s, &bare, style, out, &other)) return err;
    why->text[0] = '\0';
    *message = (struct message_indexes){1};
    return 0;
}

static void add_varint(struct strbuf *out, int32_t v) {
    uint8_t bytes[VARLONG_MAX];
    strbuf_add(out, bytes, (size_t)put_varlong(bytes, v));
}

void framing_write(const struct schema *s, int32_t id, const struct message_indexes *message,
                   struct strbuf *out) {
    uint8_t prefix[FRAMING_ID_BYTES] = {0};
    put_i32(prefix + 1, id);
    strbuf_add(out, prefix, sizeof prefix);
    if (s->type != SCHEMA_PROTOBUF) return;
    int32_t count = !message || (message->count == 1 && !message->at[0]) ? 0 : message->count;
    add_varint(out, count);
    for (int32_t i = 0; i < count; i++) add_varint(out, message->at[i]);
}
