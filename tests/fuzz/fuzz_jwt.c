/* Bearer tokens, key sets and the first message of OAUTHBEARER: any bytes are read within bounds. Input: a
 * set of keys, a NUL, and a message with a token, which is judged by them and as an unsigned one. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "kafka/security/jwt.h"
#include "kafka/security/sasl.h"
#include "fuzz.h"

static void judge(const struct jwt_rules *rules, const struct jwks *keys, const uint8_t *in, size_t n) {
    static const uint8_t random[SASL_RANDOM];
    struct sasl_tokens tokens = {.rules = rules, .keys = keys, .now_ms = INT64_C(1700000000000)};
    struct sasl_users users = {.tokens = &tokens};
    struct sasl_server *s = sasl_server_create(&sasl_oauthbearer, random);
    struct strbuf out;
    strbuf_init(&out, SASL_MESSAGE_MAX);
    int err = sasl_server_step(s, &users, in, n, &out);
    ASSERT(err == 0 || err == OE_AGAIN || err == OE_INVALID);
    ASSERT(err || (s->user && s->user_len));
    strbuf_free(&out);
    sasl_server_free(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const items[] = {"kafka"};
    struct jwt_rules rules = {.subject_claim = "sub", .scope_claim = "scope", .audiences = {items, 1}};
    struct jwks *keys;
    struct strbuf error;
    const uint8_t *end = size ? memchr(data, 0, size) : NULL;
    size_t n = end ? (size_t)(end - data) : size, at = end ? n + 1 : size;
    strbuf_init(&error, SASL_MESSAGE_MAX);
    jwks_parse((const char *)data, n, &keys, &error);
    judge(&rules, keys, data + at, size - at);
    rules.is_unsigned = true;
    judge(&rules, NULL, data + at, size - at);
    jwks_unref(keys);
    strbuf_free(&error);
    return 0;
}
