/* A key or value names its schema by an id in front of it (data/formats/framing.h), or by a guid in a header,
 * as newer clients can. Other bytes may look like an id, such as a small number in eight bytes, and each
 * unknown id costs a request to the cluster. So a search stops asking after MISSES_MAX of them. */
#include "services/rest/decoding.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "data/formats/format.h"
#include "data/formats/framing.h"

enum {
    MISSES_MAX = 100,
    KNOWN_MAX = 256,
    GUID_MAGIC = 1,
    NAME_BYTES = 1 + GUID_BYTES,
    TOPIC_BYTES = 256,
};

/* Topics are apart, and so are keys and values, because their subjects may be in other contexts. */
struct wanted {
    uint8_t is_key, name[NAME_BYTES]; /* the id or guid after its magic byte */
    char topic[TOPIC_BYTES];
};

/* What an id or guid stands for. */
struct known {
    struct wanted wanted;
    struct schema *parsed; /* NULL: `refusal` and `text` say why there is none */
    char *text;            /* its subject */
    int32_t id, version;
    int refusal;
};

void decoding_init(struct decoding *d, struct web_request *q, struct decoding_options o) {
    *d = (struct decoding){q, o};
    hashmap_init(&d->known, 0);
    for (int i = 0; i < 2; i++) strbuf_init(&d->text[i], o.limit);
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
    const uint8_t *name = k->wanted.name;
    struct web_schema s;
    struct schema_problem why;
    char *hint = xasprintf("%s-%s", k->wanted.topic, k->wanted.is_key ? "key" : "value");
    arena_init(memory, kept.limit);
    int code = name[0] == GUID_MAGIC ? web_schema_by_guid(d->q, name + 1, &s, &why)
                                     : web_schema_by_id(d->q, get_i32(name + 1), hint, &s, &why);
    arena_free(memory);
    *memory = kept;
    free(hint);
    k->text = xstrdup(code ? why.text : s.version->subject);
    /* A registry that is away lets each request wait. */
    d->misses += !code ? 0 : registry_status(code) >= 500 ? MISSES_MAX / 2 : 1;
    k->refusal = code;
    if (code) return;
    k->parsed = schema_hold(s.parsed);
    k->id = s.version->id;
    k->version = s.version->version;
    web_schema_release(&s);
}

static const struct known *known_by(struct decoding *d, struct kstr topic, bool is_key, struct kbytes name) {
    struct wanted wanted = {is_key};
    size_t n = topic.len < TOPIC_BYTES ? (size_t)topic.len : TOPIC_BYTES - 1;
    memcpy(wanted.name, name.p, (size_t)name.len);
    memcpy(wanted.topic, topic.s, n);
    n += offsetof(struct wanted, topic);
    struct known *k = hashmap_get(&d->known, &wanted, n);
    if (k || (d->o.gives_up && d->misses >= MISSES_MAX)) return k;
    if (d->known.count >= KNOWN_MAX) forget(d);
    k = xcalloc(1, sizeof *k);
    k->wanted = wanted;
    look_up(d, k);
    hashmap_put(&d->known, &k->wanted, n, k);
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

/* framed: the id and what follows it. apart: the data, if that is not there. */
static int decode(const struct decoding *d, struct kbytes framed, struct kbytes apart, struct strbuf *text,
                  struct decoded *out) {
    struct framed f = {framed.p, (size_t)framed.len, apart.p, apart.p ? (size_t)apart.len : 0};
    return framing_decode(out->parsed, &f, d->o.style, &out->message, text, &out->why);
}

void decoding_read(struct decoding *d, struct kstr topic, const struct record *r, bool is_key,
                   struct decoded *out) {
    struct kbytes bytes =
        is_key ? (struct kbytes){r->key, r->key_len} : (struct kbytes){r->value, r->value_len};
    struct kbytes header = guid_header(r, is_key), framed = bytes, name = {bytes.p, FRAMING_ID_BYTES};
    struct strbuf *text = &d->text[is_key];
    int32_t id;
    out->json = KSTR_NULL;
    out->subject = NULL;
    out->refusal = 0;
    out->why.text[0] = '\0';
    if (!bytes.p || !(header.p || (framing_id(bytes.p, (size_t)bytes.len, &id) && id > 0))) return;
    if (header.p) { /* the indexes follow the guid as they would an id */
        name = (struct kbytes){header.p, NAME_BYTES};
        framed = (struct kbytes){header.p + NAME_BYTES - FRAMING_ID_BYTES,
                                 header.len - NAME_BYTES + FRAMING_ID_BYTES};
    }
    const struct known *k = known_by(d, topic, is_key, name);
    if (!k || !k->parsed) {
        out->refusal = k ? k->refusal : 0;
        schema_refuse(&out->why, 0, "%s", k ? k->text : "this search has met too many unknown schemas");
        return;
    }
    out->subject = k->text;
    out->parsed = k->parsed;
    out->id = k->id;
    out->version = k->version;
    if (decode(d, framed, header.p ? bytes : KBYTES_NULL, text, out)) return;
    if (strbuf_ok(text))
        out->json = (struct kstr){strbuf_str(text), (int32_t)text->len};
    else
        schema_refuse(&out->why, 0, "it is too large as JSON");
}
