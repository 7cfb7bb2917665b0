/* The memory that the bodies of requests hold while they arrive, so that uploads which never finish keep
 * nobody else out. Any thread. */
#ifndef OTTLA_SERVICES_HTTP_BODIES_H
#define OTTLA_SERVICES_HTTP_BODIES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "services/host/tenants.h"

/* In bytes. */
struct bodies {
    int64_t limit; /* for the bodies of all users together */
    _Atomic int64_t of_users, of_strangers;
};

/* Where one body counts. */
struct body_account {
    _Atomic int64_t *sum, *share; /* share may be NULL */
    int64_t limit;                /* for the sum; a share has half of it */
    size_t held;
};

/* For a request that needs no login; for any other, whose tenant outlives the account. */
struct body_account body_account_of_stranger(struct bodies *all);
struct body_account body_account_of_tenant(struct bodies *all, struct tenant *tenant);

/* The body takes this many bytes now; 0 at its end. false: there is no room for it, and it must be dropped. A
 * short one always has room, since the number of connections limits those. */
bool body_account_hold(struct body_account *a, size_t bytes);

#endif
