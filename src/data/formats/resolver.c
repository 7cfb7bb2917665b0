#include "data/formats/resolver.h"

#include "base/charset.h"
#include "base/err.h"
#include "data/formats/format.h"

enum { MATCHES_BYTES_MAX = 64 << 20 };

bool schema_resolver_init(struct schema_resolver *resolver) {
    hashmap_init(&resolver->matches, (uintptr_t)resolver);
    arena_init(&resolver->arena, MATCHES_BYTES_MAX);

    enum schema_type type = resolver->writer->type;
    if (type != resolver->reader->type || type == SCHEMA_JSON) return false;
    return type == SCHEMA_AVRO ? avro_resolves(resolver) : pb_resolves(resolver);
}

void schema_resolver_free(struct schema_resolver *resolver) {
    hashmap_free(&resolver->matches);
    arena_free(&resolver->arena);
}

int schema_decode_resolved(struct schema_resolver *resolver, const struct schema_data *data,
                           const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    int err = resolver->writer->type == SCHEMA_AVRO ? avro_decode_resolved(resolver, data, wanted, out, why)
                                                    : pb_decode_resolved(resolver, data, wanted, out, why);
    if (!resolver->is_full) return err;
    return schema_refuse(why, OE_LIMIT, "its schema is too complex to be matched with the newest one");
}

void *resolver_alloc(struct schema_resolver *resolver, size_t size) {
    void *memory = arena_calloc(&resolver->arena, 1, size);
    resolver->is_full |= !memory;
    return memory;
}

void *resolver_match(struct schema_resolver *resolver, const void *writer, const void *reader, size_t size,
                     bool *is_new) {
    const void *key[2] = {writer, reader};
    void *match = hashmap_get(&resolver->matches, (const void *)key, sizeof key);
    *is_new = !match;
    if (match) return resolver->is_full ? NULL : match;

    void *kept_key = resolver_alloc(resolver, sizeof key);
    match = resolver_alloc(resolver, size);
    if (resolver->is_full) return NULL;
    hashmap_put(&resolver->matches, memcpy(kept_key, (const void *)key, sizeof key), sizeof key, match);
    return match;
}

void resolver_put_text(struct json *json, const uint8_t *bytes, size_t len) {
    if (!len || (!memchr(bytes, 0, len) && charset_is_utf8(bytes, len))) {
        json_str(json, NULL, (struct kstr){(const char *)bytes, (int32_t)len});
        return;
    }

    struct strbuf *out = json_begin_value(json, NULL);
    strbuf_adds(out, "\"\\\\x");
    for (size_t i = 0; i < len; i++) strbuf_addf(out, "%02x", bytes[i]);
    strbuf_adds(out, "\"");
}
