/* What the cluster keeps of a user's SCRAM-SHA-256 password. Kafka's protocol does not tell it, so the web
 * process asks the node that has started it, over a socket that only these two have. With it a front can
 * check a client's proof; it cannot log in without one.
 *
 * Questions and answers are single packets, sent as they are in memory: both ends are the same program. */
#ifndef OTTLA_SERVICES_HOST_STORED_KEYS_H
#define OTTLA_SERVICES_HOST_STORED_KEYS_H

#include <stdint.h>

#include "services/host/users.h"

enum { STORED_KEY_MAX = 64, STORED_SALT_MAX = 1024 }; /* bytes */

struct stored_key_question {
    uint64_t number; /* the answer repeats it */
    char user[WEB_NAME_MAX + 1];
};

/* An unknown user must look like a known one. So the answer is that of somebody else, except for is_known. */
struct stored_key {
    uint64_t number;
    bool needs_password; /* the user has only another kind of credential; nothing else is set */
    bool is_known;
    int32_t iterations, salt_len, key_len;
    uint8_t salt[STORED_SALT_MAX], stored_key[STORED_KEY_MAX], server_key[STORED_KEY_MAX];
};

struct stored_keys;

/* Borrows the socket, which does not block. */
struct stored_keys *stored_keys_create(int fd);
void stored_keys_free(struct stored_keys *keys); /* NULL is allowed */

/* Blocks; any thread. The caller wipes *out. 0, OE_TIMEOUT or OE_CLOSED. */
int stored_keys_ask(struct stored_keys *keys, const char *user, struct stored_key *out);

#endif
