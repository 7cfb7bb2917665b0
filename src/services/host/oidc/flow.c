#include "services/host/oidc/flow.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/secret.h"

enum {
    DIGEST_CHARS = 43,              /* length of SHA-256 in base64url */
    DIGEST_TEXT = DIGEST_CHARS + 2, /* with room for the padding and a NUL */
    STAMP_CHARS = 2 * (16 + 1),     /* "TIME.RANDOM." */
    STATE_CHARS = STAMP_CHARS + DIGEST_CHARS,
};

void oidc_flow_init(struct oidc_flow *flow, struct oidc_provider *provider) {
    flow->provider = provider;
    for (size_t i = 0; i < sizeof flow->key / sizeof *flow->key; i++) flow->key[i] = clock_entropy();
}

static const char *encode_digest(const uint8_t digest[SHA256_DIGEST_LENGTH], char text[DIGEST_TEXT]) {
    EVP_EncodeBlock((uint8_t *)text, digest, SHA256_DIGEST_LENGTH);
    text[DIGEST_CHARS] = 0;

    for (char *p = text; *p; p++) {
        if (*p == '+') *p = '-';
        if (*p == '/') *p = '_';
    }
    return text;
}

/* The MAC of a browser's login, of whose state only the stamp is read. Returns text. */
static const char *derive(const struct oidc_flow *flow, const char *purpose, const char *browser,
                          const char *state, char text[DIGEST_TEXT]) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char *input = xasprintf("%s %.*s %s", purpose, STAMP_CHARS, state, browser);
    const uint8_t *mac =
        HMAC(EVP_sha256(), flow->key, sizeof flow->key, (uint8_t *)input, strlen(input), digest, NULL);
    ASSERT(mac);
    free(input);
    return encode_digest(digest, text);
}

int oidc_flow_begin(const struct oidc_flow *flow, const char *browser, struct strbuf *url,
                    struct strbuf *why) {
    const struct oidc_settings *settings = oidc_provider_settings(flow->provider);
    const struct oidc_endpoints *endpoints = oidc_provider_discover(flow->provider, why);
    if (!endpoints) return OE_CLOSED;

    char state[STAMP_CHARS + DIGEST_TEXT], text[DIGEST_TEXT];
    snprintf(state, sizeof state, "%016" PRIx64 ".%016" PRIx64 ".", (uint64_t)clock_wall_ms(),
             clock_entropy());
    derive(flow, "state", browser, state, state + STAMP_CHARS);

    uint8_t challenge[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)derive(flow, "verifier", browser, state, text), DIGEST_CHARS, challenge);

    oidc_provider_begin_url(flow->provider, endpoints->authorization, url);
    oidc_add_parameter(url, "response_type", "code");
    oidc_add_parameter(url, "redirect_uri", settings->redirect_url);
    oidc_add_parameter(url, "scope", settings->scopes);
    oidc_add_parameter(url, "state", state);
    oidc_add_parameter(url, "nonce", derive(flow, "nonce", browser, state, text));
    oidc_add_parameter(url, "code_challenge", encode_digest(challenge, text));
    oidc_add_parameter(url, "code_challenge_method", "S256");
    if (settings->parameters) strbuf_addf(url, "&%s", settings->parameters);
    return 0;
}

static bool is_valid_state(const struct oidc_flow *flow, const char *browser, const char *state) {
    char mac[DIGEST_TEXT];
    if (!browser || strlen(state) != STATE_CHARS) return false;
    if (CRYPTO_memcmp(derive(flow, "state", browser, state, mac), state + STAMP_CHARS, DIGEST_CHARS))
        return false;

    return (clock_wall_ms() - strtoll(state, NULL, 16)) / 1000 < OIDC_LOGIN_SECONDS;
}

int oidc_flow_finish(const struct oidc_flow *flow, const char *browser, const char *state, const char *code,
                     struct oidc_grant **out, struct strbuf *why) {
    if (!is_valid_state(flow, browser, state)) {
        strbuf_adds(why,
                    "this login is too old, or began in another browser or at another server; try again");
        return OE_INVALID;
    }

    char text[DIGEST_TEXT];
    struct strbuf form;
    strbuf_init(&form, OIDC_TEXT_MAX);
    strbuf_adds(&form, "grant_type=authorization_code");
    oidc_add_parameter(&form, "code", code);
    oidc_add_parameter(&form, "redirect_uri", oidc_provider_settings(flow->provider)->redirect_url);
    oidc_add_parameter(&form, "code_verifier", derive(flow, "verifier", browser, state, text));

    struct arena arena;
    const struct jvalue *tokens;
    secret_arena_init(&arena);
    int err = oidc_provider_request_tokens(flow->provider, &form, &arena, &tokens, why);
    if (!err)
        err =
            oidc_grant_create(flow->provider, tokens, derive(flow, "nonce", browser, state, text), out, why);
    secret_arena_free(&arena);
    return err;
}
