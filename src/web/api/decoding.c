/* A key or value names its schema by an id in front of it (formats/framing.h), or by a guid in a header, as
 * newer clients can. Other bytes may look like an id, such as a small number in eight bytes, and each unknown
 * id costs a request to the cluster. So a search stops asking after MISSES_MAX of them. */
#include "web/api/decoding.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "formats/format.h"
#include "formats/framing.h"

enum { MISSES_MAX = 100, KNOWN_MAX = 256, GUID_MAGIC = 1, NAME_BYTES = 1 + GUID_BYTES };

/* What an id or guid stands for. Keys and values are apart, because their subjects may be in other
 * contexts. */
struct known {
    uint8_t name[1 + NAME_BYTES]; /* is_key, and the id or guid after its magic byte */
    struct schema *parsed;        /* NULL: `text` says why there is none */
    char *text;                   /* its subject */
    int32_t id, version;
};

void decoding_init(struct decoding *d, struct web_request *q, struct kstr topic, size_t limit) {
    *d = (struct decoding){q, topic};
    hashmap_init(&d->known, 0);
    for (int i = 0; i < 2; i++) strbuf_init(&d->text[i], limit);
}

static void forget(struct decoding *d) {
    const struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&d->known, &i));) {
        struct known *k = e->value;
        schema_release(k->parsed);
        free(k->text);
        free(k);
    }
    hashmap_free(&d->known);
}

void decoding_free(struct decoding *d) {
    forget(d);
    for (int i = 0; i < 2; i++) strbuf_free(&d->text[i]);
}

/* Asks the registry, in an arena of its own: a live search has no end. */
static void look_up(struct decoding *d, struct known *k) {
    struct arena *memory = &d->q->admin.arena, kept = *memory;
    struct web_schema s;
    struct schema_problem why;
    char *hint = xasprintf("%.*s-%s", d->topic.len, d->topic.s, k->name[0] ? "key" : "value");
    arena_init(memory, kept.limit);
    int code = k->name[1] == GUID_MAGIC ? web_schema_by_guid(d->q, k->name + 2, &s, &why)
                                        : web_schema_by_id(d->q, get_i32(k->name + 2), hint, &s, &why);
    arena_free(memory);
    *memory = kept;
    free(hint);
    k->text = xstrdup(code ? why.text : s.version->subject);
    /* A registry that is away lets each request wait. */
    d->misses += !code ? 0 : registry_status(code) >= 500 ? MISSES_MAX / 2 : 1;
    if (code) return;
    k->parsed = schema_hold(s.parsed);
    k->id = s.version->id;
    k->version = s.version->version;
    web_schema_release(&s);
}

static const struct known *known_by(struct decoding *d, bool is_key, const uint8_t *name, size_t len) {
    struct known wanted = {.name = {is_key}};
    memcpy(wanted.name + 1, name, len);
    struct known *k = hashmap_get(&d->known, wanted.name, sizeof wanted.name);
    if (k || d->misses >= MISSES_MAX) return k;
    if (d->known.count >= KNOWN_MAX) forget(d);
    k = memcpy(xmalloc(sizeof *k), &wanted, sizeof *k);
    look_up(d, k);
    hashmap_put(&d->known, k->name, sizeof k->name, k);
    return k;
}

/* The value of the header with the guid, and for Protobuf the message indexes; null if there is none. */
static struct kbytes guid_header(const struct record *r, bool is_key) {
    struct record_header h;
    struct kbytes found = KBYTES_NULL;
    const uint8_t *at = r->headers;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (kstr_is((struct kstr){h.key, h.key_len}, is_key ? "__key_schema_id" : "__value_schema_id"))
            found = (struct kbytes){h.value, h.value_len};
    return found.p && found.len >= NAME_BYTES && found.p[0] == GUID_MAGIC ? found : KBYTES_NULL;
}

void decoding_read(struct decoding *d, const struct record *r, bool is_key, struct decoded *out) {
    const uint8_t *bytes = is_key ? r->key : r->value;
    size_t len = bytes ? (size_t)(is_key ? r->key_len : r->value_len) : 0;
    struct kbytes header = guid_header(r, is_key);
    int32_t id;
    out->json = KSTR_NULL;
    out->subject = NULL;
    out->why.text[0] = '\0';
    if (!bytes || !(header.p || (framing_id(bytes, len, &id) && id > 0))) return;
    const struct known *k =
        known_by(d, is_key, header.p ? header.p : bytes, header.p ? NAME_BYTES : FRAMING_ID_BYTES);
    if (!k || !k->parsed) {
        schema_refuse(&out->why, 0, "%s", k ? k->text : "this search has met too many unknown schemas");
        return;
    }
    out->subject = k->text;
    out->id = k->id;
    out->version = k->version;
    struct message_indexes message;
    struct schema_data data;
    struct strbuf *text = &d->text[is_key];
    /* In a header the indexes follow the guid as they would an id. */
    size_t skipped = NAME_BYTES - FRAMING_ID_BYTES;
    if (header.p ? framing_read(k->parsed, header.p + skipped, (size_t)header.len - skipped, &message, &data,
                                &out->why)
                 : framing_read(k->parsed, bytes, len, &message, &data, &out->why))
        return;
    if (header.p) data = (struct schema_data){.message = &message, .bytes = bytes, .len = len};
    strbuf_reset(text);
    if (schema_decode(k->parsed, &data, JSON_PLAIN, text, &out->why)) return;
    if (strbuf_ok(text))
        out->json = (struct kstr){strbuf_str(text), (int32_t)text->len};
    else
        schema_refuse(&out->why, 0, "it is too large as JSON");
}
