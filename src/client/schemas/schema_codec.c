#include "client/schemas/schema_codec.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "data/formats/format.h"
#include "data/formats/framing.h"
#include "data/subjects/registry.h"

enum { GUID_MAGIC = 1, GUID_PREFIX_BYTES = 1 + GUID_BYTES, KEY_MAX = 64 << 10 };

struct entry {
    struct known_schema schema;
    char *why; /* there is no schema */
    char key[];
};

void schema_codec_init(struct schema_codec *codec) {
    hashmap_init(&codec->known, clock_entropy());
    strbuf_init(&codec->key, KEY_MAX);
    for (int i = 0; i < 2; i++) strbuf_init(&codec->json[i], codec->json_max);
}

static void forget_all(struct schema_codec *codec) {
    const struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&codec->known, &i));) {
        struct entry *entry = e->value;
        schema_release(entry->schema.parsed);
        free(entry->schema.subject);
        free(entry->why);
        free(entry);
    }
    hashmap_free(&codec->known);
}

void schema_codec_free(struct schema_codec *codec) {
    forget_all(codec);
    strbuf_free(&codec->key);
    for (int i = 0; i < 2; i++) strbuf_free(&codec->json[i]);
}

/* ---- from an id or guid to its schema ---- */

/* The query lacks its subject. NULL: there is no answer now. Without a schema, *why may get the reason. */
static const struct known_schema *find_schema(struct schema_codec *codec, struct kstr topic,
                                              struct schema_query query, struct schema_problem *why) {
    struct strbuf *key = &codec->key;
    strbuf_reset(key);
    strbuf_add(key, (bool[]){query.is_key, query.guid != NULL}, 2 * sizeof(bool));
    if (query.guid)
        strbuf_add(key, query.guid, GUID_BYTES);
    else
        strbuf_add(key, &query.id, sizeof query.id);
    strbuf_add(key, topic.s, (size_t)topic.len);
    if (!strbuf_ok(key)) return NULL;

    struct entry *entry = hashmap_get(&codec->known, key->s, key->len);
    if (entry && entry->why) schema_refuse(why, 0, "%s", entry->why);
    if (entry) return &entry->schema;

    struct known_schema answer = {0};
    char *subject = xasprintf("%.*s-%s", topic.len, topic.s, query.is_key ? "key" : "value");
    query.subject = subject;
    bool is_answered = codec->look_up(codec, &query, &answer, why);
    free(subject);
    if (!is_answered) return NULL;

    if (codec->known.count >= codec->known_max) forget_all(codec);
    entry = xmalloc(sizeof *entry + key->len);
    *entry = (struct entry){answer, answer.parsed ? NULL : xstrdup(why->text)};
    hashmap_put(&codec->known, memcpy(entry->key, key->s, key->len), key->len, entry);
    return &entry->schema;
}

const struct schema *schema_codec_find(struct schema_codec *codec, const struct record_part *part,
                                       int32_t id) {
    struct schema_problem why;
    why.text[0] = '\0';

    struct schema_query query = {.is_key = part->is_key, .id = id};
    const struct known_schema *known = find_schema(codec, kstr_of(part->topic), query, &why);
    return known ? known->parsed : NULL;
}

/* ---- decoding ---- */

static bool is_prefix_header(const struct record_header *h, bool is_key) {
    return kstr_is((struct kstr){h->key, h->key_len}, is_key ? "__key_schema_id" : "__value_schema_id");
}

static bool has_guid(struct kbytes header) {
    return header.p && header.len >= GUID_PREFIX_BYTES && header.p[0] == GUID_MAGIC;
}

/* header: the value of the one that has the prefix; null: the prefix is in front of the bytes. */
static void decode(struct schema_codec *codec, struct kstr topic, bool is_key, struct kbytes bytes,
                   struct kbytes header, struct decoded *out) {
    out->json = KSTR_NULL;
    out->schema = (struct known_schema){0};
    out->why.text[0] = '\0';
    if (!bytes.p) return;

    struct schema_query query = {.is_key = is_key};
    struct framed framed = {bytes.p, (size_t)bytes.len};
    if (header.p) framed = (struct framed){header.p, (size_t)header.len, bytes.p, (size_t)bytes.len};
    if (has_guid(header)) {
        /* Protobuf's message indexes follow the guid as they would an id. */
        query.guid = header.p + 1;
        framed.bytes += GUID_PREFIX_BYTES - FRAMING_ID_BYTES;
        framed.len -= GUID_PREFIX_BYTES - FRAMING_ID_BYTES;
    } else if (!framing_id(framed.bytes, framed.len, &query.id) || query.id <= 0) {
        return;
    }

    const struct known_schema *known = find_schema(codec, topic, query, &out->why);
    if (known) out->schema = *known;
    if (!out->schema.parsed) return;

    struct strbuf *json = &codec->json[is_key];
    if (framing_decode(out->schema.parsed, &framed, codec->style, &out->message, json, &out->why)) return;
    if (strbuf_ok(json))
        out->json = (struct kstr){strbuf_str(json), (int32_t)json->len};
    else
        schema_refuse(&out->why, 0, "it is too large as JSON");
}

void schema_codec_decode(struct schema_codec *codec, const struct record_part *part, struct decoded *out) {
    struct kbytes header = KBYTES_NULL;
    for (size_t i = 0; i < part->headers_n; i++) {
        const struct record_header *h = &part->headers[i];
        if (h->value && is_prefix_header(h, part->is_key)) header = (struct kbytes){h->value, h->value_len};
    }

    struct kbytes bytes = {part->bytes, (int32_t)part->len};
    decode(codec, kstr_of(part->topic), part->is_key, bytes, header, out);
}

void schema_codec_decode_record(struct schema_codec *codec, struct kstr topic, const struct record *r,
                                bool is_key, struct decoded *out) {
    struct record_header h;
    struct kbytes header = KBYTES_NULL;
    const uint8_t *at = r->headers;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (is_prefix_header(&h, is_key)) header = (struct kbytes){h.value, h.value_len};
    if (!has_guid(header)) header = KBYTES_NULL;

    struct kbytes key = {r->key, r->key_len}, value = {r->value, r->value_len};
    decode(codec, topic, is_key, is_key ? key : value, header, out);
}

/* ---- encoding ---- */

int schema_codec_encode(const struct schema *schema, int32_t id, const struct schema_data *json,
                        struct strbuf *out, struct schema_problem *why) {
    framing_write(schema, id, json->message, out);
    return schema_encode(schema, json, out, why);
}
