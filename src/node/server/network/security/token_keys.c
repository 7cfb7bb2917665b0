/* See token_keys.h. */
#include "node/server/network/security/token_keys.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/uuid.h"
#include "node/cluster/image/token.h"

enum { SLOTS = 4096, TEXT_MAX = 128 };

struct slot {
    char id[UUID_TEXT]; /* "": empty */
    int8_t mechanism;
    struct token_key key;
};

struct token_keys {
    struct mutex lock; /* guards the slots */
    uint64_t seed;
    char *secret_key;
    struct slot slots[SLOTS]; /* by hash; memory only when used */
};

struct token_keys *token_keys_create(const char *secret_key, uint64_t seed) {
    if (!secret_key || !*secret_key) return NULL;
    struct token_keys *k = xcalloc(1, sizeof *k);
    mutex_init(&k->lock);
    k->seed = seed;
    k->secret_key = secret_copy(secret_key);
    return k;
}

void token_keys_free(struct token_keys *k) {
    if (!k) return;
    mutex_destroy(&k->lock);
    secret_free(k->secret_key);
    OPENSSL_cleanse(k->slots, sizeof k->slots);
    free(k);
}

/* The salt is the same on all nodes, and cannot be predicted. */
static void derive_key(const struct token_keys *k, int8_t mechanism, const char *id, struct token_key *key) {
    const EVP_MD *hash = mechanism == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512();
    uint8_t hmac[TOKEN_HMAC], salted[SCRAM_KEY_MAX], seasoning[EVP_MAX_MD_SIZE];
    struct strbuf password;
    token_hmac(k->secret_key, id, hmac);
    strbuf_init(&password, TEXT_MAX);
    base64_add(&password, hmac, sizeof hmac);
    bool made = HMAC(hash, hmac, sizeof hmac, (const uint8_t *)"salt", 4, seasoning, NULL) != NULL;
    memcpy(key->salt, seasoning, sizeof key->salt);
    made = made && PKCS5_PBKDF2_HMAC(password.s, (int)password.len, key->salt, sizeof key->salt,
                                     SCRAM_MIN_ITERATIONS, hash, EVP_MD_get_size(hash), salted) == 1;
    ASSERT(made && strbuf_ok(&password));
    key->len = scram_keys(mechanism, salted, EVP_MD_get_size(hash), key->stored, key->server);
    OPENSSL_cleanse(password.s, password.len);
    strbuf_free(&password);
    OPENSSL_cleanse(salted, sizeof salted);
    OPENSSL_cleanse(hmac, sizeof hmac);
}

void token_keys_get(struct token_keys *k, int8_t mechanism, const char *id, struct token_key *key) {
    size_t n = strlen(id);
    struct slot *s = &k->slots[hash_bytes(id, n, k->seed + (uint64_t)mechanism) % SLOTS];
    mutex_lock(&k->lock);
    bool found = s->mechanism == mechanism && !strcmp(s->id, id);
    if (found) *key = s->key;
    mutex_unlock(&k->lock);
    if (found) return;
    derive_key(k, mechanism, id, key);
    if (n >= sizeof s->id) return; /* no node makes such ids */
    mutex_lock(&k->lock);
    memcpy(s->id, id, n + 1);
    s->mechanism = mechanism;
    s->key = *key;
    mutex_unlock(&k->lock);
}
