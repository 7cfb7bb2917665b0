/* Users whose passwords the cluster knows: SCRAM credentials (KIP-554). Kafka keeps one credential for each
 * mechanism, and a user logs in with any of them; so these functions work on sets of mechanisms. A password
 * never leaves this process; only its PBKDF2 hash is sent (RFC 5802). They block. */
#ifndef OTTLA_CLIENT_ADMIN_ACCESS_USERS_H
#define OTTLA_CLIENT_ADMIN_ACCESS_USERS_H

#include "client/admin/admin.h"

enum { USER_ITERATIONS_MIN = 4096, USER_ITERATIONS_MAX = 16384 };

/* The protocol's codes. They happen to be distinct bits, so a set of mechanisms is their union. */
enum { USER_SHA_256 = 1, USER_SHA_512 = 2, USER_ALL_MECHANISMS = USER_SHA_256 | USER_SHA_512 };

/* "SCRAM-SHA-256"; NULL: there is no such mechanism. */
const char *user_mechanism(int code);
/* 0: there is none of that name. */
int user_mechanism_parse(const char *name);

/* The mechanisms that a broker's listeners offer. -1: no broker shows its configuration to this client. */
int user_mechanisms_offered(struct admin *a);
/* The mechanisms for which the user has a credential. Empty also if the broker does not report them. */
int user_mechanisms_held(struct admin *a, struct kstr user);
/* The mechanisms to set if the caller names none: the offered ones, so that the password works, and the held
 * ones, so that the old password stops working. Empty: nothing is known. */
int user_mechanisms_to_set(struct admin *a, struct kstr user);

/* Adds or replaces the user's credential for each of the mechanisms. 0 or ADMIN_FAILED; those before the one
 * that failed stay set. */
int user_set_password(struct admin *a, struct kstr user, const char *password, int mechanisms,
                      int iterations);
/* Deletes the user's credentials for these mechanisms. 0 or ADMIN_FAILED, also if there was none. */
int user_delete_credentials(struct admin *a, struct kstr user, int mechanisms);

#endif
