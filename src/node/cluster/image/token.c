/* See token.h. */
#include "node/cluster/image/token.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/record.h"
#include "records/metadata.h"

void token_hmac(const char *secret_key, const char *id, uint8_t hmac[TOKEN_HMAC]) {
    const void *made =
        HMAC(EVP_sha512(), secret_key, (int)strlen(secret_key), (const uint8_t *)id, strlen(id), hmac, NULL);
    ASSERT(made);
}

void token_add_record(struct record_list *to, const struct delegation_token *t, int64_t expires_ms) {
    struct kstr *renewers = arena_calloc(&to->arena, (size_t)t->renewers_n, sizeof *renewers);
    ASSERT(renewers);
    for (int32_t i = 0; i < t->renewers_n; i++) renewers[i] = kstr_of(t->renewers[i]);
    struct delegation_token_record rec = {.owner = kstr_of(t->owner),
                                          .requester = kstr_of(t->requester),
                                          .renewers = renewers,
                                          .renewers_n = t->renewers_n,
                                          .issue_timestamp = t->issued_ms,
                                          .max_timestamp = t->max_ms,
                                          .expiration_timestamp = expires_ms,
                                          .token_id = kstr_of(t->id)};
    record_add_delegation_token(to, 0, &rec);
}

void token_principal(const char *text, struct kstr *type, struct kstr *name) {
    const char *colon = strchr(text, ':');
    *type = (struct kstr){text, colon ? (int32_t)(colon - text) : 0};
    *name = kstr_of(colon ? colon + 1 : text);
}
