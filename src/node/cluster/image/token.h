/* Delegation tokens: their secret, and their records (DelegationTokenManager, DelegationTokenData). */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_TOKEN_H
#define OTTLA_NODE_CLUSTER_IMAGE_TOKEN_H

#include <stdint.h>

#include "base/kstr.h"

struct delegation_token;
struct record_list;

enum { TOKEN_HMAC = 64 };

/* A token's secret: the HMAC of its id, with the key that all nodes share. */
void token_hmac(const char *secret_key, const char *id, uint8_t hmac[TOKEN_HMAC]);
/* The token as a record, with this end. */
void token_add_record(struct record_list *to, const struct delegation_token *t, int64_t expires_ms);
/* "User:alice" in two parts. */
void token_principal(const char *text, struct kstr *type, struct kstr *name);

#endif
