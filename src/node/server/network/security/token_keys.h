/* The keys with which clients log in by a delegation token. They are those of a user with the token's id as
 * name and its HMAC, in base64, as password. Such a key takes a thousand times as long to make as to use, so
 * those that were used lately are kept. Any thread. Source: DelegationTokenManager, DelegationTokenCache. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_TOKEN_KEYS_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_TOKEN_KEYS_H

#include <stdint.h>

#include "node/cluster/image/scram.h"

struct token_keys;

enum { TOKEN_SALT = 16 };

struct token_key {
    uint8_t salt[TOKEN_SALT], stored[SCRAM_KEY_MAX], server[SCRAM_KEY_MAX];
    int32_t len; /* bytes used in `stored` and in `server` */
};

/* NULL without a secret key (NULL or ""): there are no tokens. */
struct token_keys *token_keys_create(const char *secret_key, uint64_t seed);
void token_keys_free(struct token_keys *k); /* NULL is allowed */
/* mechanism: SCRAM_SHA_256 or SCRAM_SHA_512. */
void token_keys_get(struct token_keys *k, int8_t mechanism, const char *id, struct token_key *key);

#endif
