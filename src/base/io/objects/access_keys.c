#include "base/io/objects/access_keys.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/io/local_zone.h"
#include "base/io/objects/backend.h"
#include "base/json/value.h"
#include "base/secret.h"
#include "base/time/parse.h"

static bool copy_key(char *to, size_t size, const char *key) {
    for (const char *c = key; *c; c++)
        if (*c <= ' ' || *c > '~') return false;
    return (size_t)snprintf(to, size, "%s", key) < size;
}

int access_keys_set(struct access_keys *keys, struct access_key_texts texts, const char *source,
                    struct strbuf *error) {
    if (!texts.id || !*texts.id || !texts.secret || !*texts.secret)
        return object_fail(error, OE_INVALID, "%s lacks the access key's id or its secret", source);
    if (!copy_key(keys->id, sizeof keys->id, texts.id) ||
        !copy_key(keys->secret, sizeof keys->secret, texts.secret) ||
        !copy_key(keys->token, sizeof keys->token, texts.token ?: ""))
        return object_fail(error, OE_INVALID, "%s has a key that is too long, or is not ASCII without blanks",
                           source);

    keys->expires_ms = INT64_MAX;
    if (texts.expiration && time_parse(texts.expiration, 0, local_zone_offset, &keys->expires_ms))
        return object_fail(error, OE_INVALID, "%s has keys whose expiration is not a time", source);
    return 0;
}

int access_keys_parse(struct access_keys *keys, const struct strbuf *json, enum access_key_format format,
                      const char *source, struct strbuf *error) {
    struct arena arena;
    char why[JVALUE_WHY];
    secret_arena_init(&arena);

    const struct jvalue *root =
        jvalue_load(strbuf_str(json), json->len, (struct jvalue_rules){0}, &arena, why);
    const struct jvalue *version = jvalue_get(root, "Version");
    struct access_key_texts texts = {
        jvalue_text(jvalue_get(root, "AccessKeyId")),
        jvalue_text(jvalue_get(root, "SecretAccessKey")),
        jvalue_text(jvalue_get(root, format == KEYS_OF_PROCESS ? "SessionToken" : "Token")),
        jvalue_text(jvalue_get(root, "Expiration")),
    };

    int err;
    if (format == KEYS_OF_PROCESS && !(jvalue_is(version, J_NUMBER) && !strcmp(version->text, "1")))
        err = object_fail(error, OE_INVALID, "%s is not a JSON object with \"Version\": 1", source);
    else
        err = access_keys_set(keys, texts, source, error);
    secret_arena_free(&arena);
    return err;
}
