/* Delegation tokens, indexed by HMAC. It is updated with the images and matches the
 * newest one. Private to controller/. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_TOKEN_INDEX_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_TOKEN_INDEX_H

#include "base/hashmap.h"
#include "base/kstr.h"
#include "node/cluster/image/image.h"

struct token_index {
    char *secret_key;   /* NULL: there are no tokens, and the index is empty */
    struct pmap tokens; /* those that it matches */
    struct hashmap by_hmac;
};

/* secret_key: NULL or "": there is none. */
void token_index_init(struct token_index *x, const char *secret_key, uint64_t seed);
void token_index_free(struct token_index *x);
/* The cost depends on the difference. */
void token_index_follow(struct token_index *x, const struct image *image);
/* NULL: none. Valid until the next update. */
const struct delegation_token *token_index_find(const struct token_index *x, struct kbytes hmac);

#endif
