#include "services/console/api/message_decoders.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "base/real_text.h"
#include "kafka/wire/message.h"

enum { DECODED_MAX = 4 << 20 };

enum decoder_kind { AS_AUTO, AS_SCHEMA, AS_TEXT, AS_HEX, AS_SIGNED, AS_UNSIGNED, AS_FLOAT, AS_GROUP_RECORD };

static const struct message_decoder {
    const char *name;
    enum decoder_kind kind;
    int32_t size; /* in bytes; 0: any */
} all_decoders[] = {
    {"auto", AS_AUTO},
    {"schema", AS_SCHEMA},
    {"text", AS_TEXT},
    {"json", AS_TEXT},
    {"hex", AS_HEX},
    {"int16", AS_SIGNED, 2},
    {"int32", AS_SIGNED, 4},
    {"int64", AS_SIGNED, 8},
    {"uint32", AS_UNSIGNED, 4},
    {"uint64", AS_UNSIGNED, 8},
    {"float", AS_FLOAT, 4},
    {"double", AS_FLOAT, 8},
    {"consumer_offsets", AS_GROUP_RECORD},
};

/* NULL: an error answer is set. */
static const struct message_decoder *choose_decoder(struct web_request *q, const char *parameter) {
    struct kstr name = target_value(&q->target, parameter);
    if (name.len < 0) name = KSTR("auto");
    if (kstr_is(name, "auto") && kstr_is(q->args[0], "__consumer_offsets")) name = KSTR("consumer_offsets");

    for (size_t i = 0; i < sizeof all_decoders / sizeof *all_decoders; i++)
        if (kstr_is(name, all_decoders[i].name)) return &all_decoders[i];

    web_refuse(q, 400, 0,
               "%s must be auto, schema, text, json, hex, int16, int32, int64, uint32, uint64, float, "
               "double or consumer_offsets",
               parameter);
    return NULL;
}

bool message_decoders_init(struct message_decoders *decoders, struct web_request *q) {
    decoding_init(&decoders->schemas, q,
                  (struct decoding_options){JSON_PLAIN, DECODED_MAX, .gives_up = true});
    strbuf_init(&decoders->json[false], DECODED_MAX);
    strbuf_init(&decoders->json[true], DECODED_MAX);

    decoders->chosen[false] = choose_decoder(q, "value_decoder");
    decoders->chosen[true] = choose_decoder(q, "key_decoder");
    return q->status == 200;
}

void message_decoders_free(struct message_decoders *decoders) {
    schema_codec_free(&decoders->schemas.codec);
    strbuf_free(&decoders->json[false]);
    strbuf_free(&decoders->json[true]);
}

static void print_hex(struct strbuf *out, struct kbytes bytes) {
    strbuf_adds(out, "\"");
    if (bytes.len > 0) hex_add(out, bytes.p, (size_t)bytes.len);
    strbuf_adds(out, "\"");
}

static void print_integer(struct strbuf *out, struct kbytes bytes, bool is_signed) {
    bool is_negative = is_signed && bytes.p[0] & 0x80;
    uint64_t bits = is_negative ? UINT64_MAX : 0;
    for (int32_t i = 0; i < bytes.len; i++) bits = bits << 8 | bytes.p[i];

    if (is_negative)
        strbuf_add_int(out, (int64_t)bits);
    else
        strbuf_addf(out, "%" PRIu64, bits);
}

static double read_float(struct kbytes bytes) {
    union {
        uint32_t bits32;
        uint64_t bits64;
        float narrow;
        double wide;
    } number;

    if (bytes.len == sizeof(float)) {
        number.bits32 = get_u32(bytes.p);
        return number.narrow;
    }
    number.bits64 = get_u64(bytes.p);
    return number.wide;
}

static void print_float(struct strbuf *out, struct kbytes bytes) {
    double number = read_float(bytes);
    if (isnan(number)) strbuf_adds(out, "\"NaN\"");
    if (isinf(number)) strbuf_adds(out, number < 0 ? "\"-Infinity\"" : "\"Infinity\"");
    if (!isfinite(number)) return;

    char text[REAL_TEXT];
    strbuf_adds(out, real_text_c(number, bytes.len == sizeof(float) ? REAL_FLOAT : REAL_DOUBLE, text));
}

/* A key begins with the record's type and a value with its version, in two bytes each. false: it is not such
 * a record. */
static bool print_group_record(struct strbuf *out, const struct record *r, bool is_key, struct kbytes bytes) {
    if (r->key_len < 2 || bytes.len < 2) return false;

    const struct message *message =
        message_of_record("group", is_key ? MESSAGE_KEY : MESSAGE_VALUE, get_i16(r->key));
    int16_t version = is_key ? 0 : get_i16(bytes.p);
    if (!message || version < message->first || version > message->last) return false;
    if (message_print(message, bytes.p + 2, (size_t)bytes.len - 2, version, out, NULL)) return false;

    /* Most types of keys have the same fields, so the type becomes the object's last member. */
    if (is_key && strbuf_ok(out)) {
        out->len--;
        strbuf_addf(out, ",\"type\":\"%s\"}", message->name);
    }
    return true;
}

void message_decode(struct message_decoders *decoders, const struct record *r, bool is_key,
                    struct decoded *out) {
    const struct message_decoder *decoder = decoders->chosen[is_key];
    struct kbytes bytes =
        is_key ? (struct kbytes){r->key, r->key_len} : (struct kbytes){r->value, r->value_len};
    char *why = out->why.text;

    if (decoder->kind == AS_AUTO || decoder->kind == AS_SCHEMA) {
        schema_codec_decode_record(&decoders->schemas.codec, decoders->schemas.q->args[0], r, is_key, out);
        if (decoder->kind == AS_SCHEMA && out->json.len < 0 && !*why)
            snprintf(why, sizeof out->why.text, "it names no schema");
        return;
    }

    *out = (struct decoded){.json = KSTR_NULL};
    if (!bytes.p || decoder->kind == AS_TEXT) return;
    if (decoder->size && decoder->size != bytes.len) {
        snprintf(why, sizeof out->why.text, "%s takes %d bytes, not %d", decoder->name, decoder->size,
                 bytes.len);
        return;
    }

    struct strbuf *json = &decoders->json[is_key];
    strbuf_reset(json);
    if (decoder->kind == AS_HEX)
        print_hex(json, bytes);
    else if (decoder->kind == AS_FLOAT)
        print_float(json, bytes);
    else if (decoder->kind != AS_GROUP_RECORD)
        print_integer(json, bytes, decoder->kind == AS_SIGNED);
    else if (!print_group_record(json, r, is_key, bytes))
        snprintf(why, sizeof out->why.text, "it is not a known record of __consumer_offsets");

    if (!strbuf_ok(json)) snprintf(why, sizeof out->why.text, "it is too large");
    if (!*why) out->json = (struct kstr){strbuf_str(json), (int32_t)json->len};
}
