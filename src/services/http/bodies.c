#include "services/http/bodies.h"

enum { USERS_MAX = 512 << 20, STRANGERS_MAX = 16 << 20, SHORT = 32 << 10 };

struct body_account body_account_of_stranger(struct bodies *all) {
    return (struct body_account){&all->of_strangers, NULL, STRANGERS_MAX};
}

struct body_account body_account_of_everybody(struct bodies *all) {
    return (struct body_account){&all->of_users, NULL, USERS_MAX};
}

struct body_account body_account_of_user(struct bodies *all, uint64_t user_hash) {
    return (struct body_account){&all->of_users, &all->shares[user_hash % BODY_SHARES], USERS_MAX};
}

bool body_account_hold(struct body_account *a, size_t bytes) {
    long long more = (long long)bytes - (long long)a->held;
    if (!more) return true;

    a->held = bytes;
    long long sum = atomic_fetch_add(a->sum, more) + more;
    long long share = a->share ? atomic_fetch_add(a->share, more) + more : 0;
    return more < 0 || bytes <= SHORT || (sum <= a->limit && share <= a->limit / 2);
}
