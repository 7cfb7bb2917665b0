/* The memory that the bodies of requests hold while they arrive, so that uploads which never finish keep
 * nobody else out. Any thread. */
#ifndef OTTLA_SERVICES_HTTP_BODIES_H
#define OTTLA_SERVICES_HTTP_BODIES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { BODY_SHARES = 1024 };

/* In bytes. Begins as zeros. */
struct bodies {
    atomic_llong of_users, of_strangers;
    atomic_llong shares[BODY_SHARES]; /* by a hash of the user; few users meet in one */
};

/* Where one body counts. */
struct body_account {
    atomic_llong *sum, *share; /* share may be NULL */
    long long limit;           /* of the sum; a share has half of it */
    size_t held;
};

/* For a request that needs no login; for a web process at which nobody logs in; for a user who has. */
struct body_account body_account_of_stranger(struct bodies *all);
struct body_account body_account_of_everybody(struct bodies *all);
struct body_account body_account_of_user(struct bodies *all, uint64_t user_hash);

/* The body takes this many bytes now; 0 at its end. false: there is no room for it, and it must be dropped. A
 * short one always has room, since the number of connections limits those. */
bool body_account_hold(struct body_account *a, size_t bytes);

#endif
