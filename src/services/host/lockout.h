/* Slows down the guessing of passwords, without locking out others behind the same proxy or NAT. Within a
 * minute, an address may try
 *
 *   10 different wrong passwords for one name; then it is barred from that name,
 *   100 for all names together; then it is barred from the names that it has never logged in with.
 *
 * A program that repeats an old password counts once. Only keyed hashes are kept. Pure. One owner. */
#ifndef OTTLA_SERVICES_HOST_LOCKOUT_H
#define OTTLA_SERVICES_HOST_LOCKOUT_H

#include <stdbool.h>

#include "base/hashmap.h"

/* Keyed hashes of what a login has sent. */
struct login_attempt {
    uint64_t address;
    uint64_t name;     /* together with the address */
    uint64_t password; /* together with the name */
};

struct lockout {
    struct hashmap addresses, names; /* struct failures, by these members of an attempt */
    struct hashmap known;            /* the names of attempts that have succeeded */
};

void lockout_init(struct lockout *l, uint64_t seed);
void lockout_free(struct lockout *l);

/* Times are monotonic, in ms. */

/* Has the address any failure that counts? If not, nothing is barred, whatever the rest of the attempt. */
bool lockout_suspects(const struct lockout *l, uint64_t address, int64_t now);
/* Must the attempt be refused, even if its password is right? */
bool lockout_bars(const struct lockout *l, const struct login_attempt *a, int64_t now);
/* Has the same attempt failed lately? */
bool lockout_is_repeated(const struct lockout *l, const struct login_attempt *a, int64_t now);
void lockout_note_failure(struct lockout *l, const struct login_attempt *a, int64_t now);
void lockout_note_success(struct lockout *l, const struct login_attempt *a);

#endif
