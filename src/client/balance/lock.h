/* Lets one balancer work at a time. The holder is the only member of a classic group: each balancer joins
 * with a protocol name of its own, and a coordinator refuses a member that shares no protocol with the
 * others. The lock of a killed holder ends with its session. One thread; blocks. */
#ifndef OTTLA_CLIENT_BALANCE_LOCK_H
#define OTTLA_CLIENT_BALANCE_LOCK_H

#include "client/admin/admin.h"

#define BALANCE_GROUP "ottla-balance"

/* {0} is not held. */
struct balance_lock {
    char protocol[24], member[256];
    int32_t generation;
    bool is_held;
};

/* 0, and `is_held` is false if another balancer has it; or ADMIN_FAILED. */
int balance_lock_try(struct admin *a, struct balance_lock *lock);
/* Extends a held lock by the admin's timeout, at least 10 s; call it before each change to the cluster. Does
 * nothing for one that is not held. 0, or ADMIN_FAILED if it may be lost. */
int balance_lock_renew(struct admin *a, struct balance_lock *lock);
void balance_lock_release(struct admin *a, struct balance_lock *lock);

#endif
