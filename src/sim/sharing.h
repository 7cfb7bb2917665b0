/* The records of the topic that were given to members of a share group (KIP-932), and what must be true:
 *  S1. Every acknowledged record is given to a member, with its bytes.
 *  S2. A record that a member has is given to no other, until the member acknowledges it or its lock ends.
 *  S3. A record is never given out again after a member was told that it is accepted.
 *  S4. Each delivery of a record has a higher count than the one before.
 *
 * In every second run the group is a job queue:
 *  S5. A rejected record gets a dead letter with its content, and no other record gets one.
 *  S6. A released record is not given out again before its back-off has ended.
 *
 * The leader keeps locks, and the counts of deliveries that were not acknowledged yet, only in memory: they
 * are lost with its leadership and its process, and so are the group's sessions. So S2 and S4 apply within a
 * lease: one process leading in one epoch. They are broken only if the session of the member that lost a
 * record was still open. Only the member itself knows whether its connection is, so it checks that later
 * (`wronged`). Acknowledgements are written and remembered forever, by leaders of that epoch and of later
 * ones. A deposed leader that has not heard of its successor continues with what it knows.
 *
 * Times are the simulation's, in ms; the hosts' clocks differ. */
#ifndef OTTLA_SIM_SHARING_H
#define OTTLA_SIM_SHARING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "sim/client_history.h"
#include "base/vec.h"

enum { SHARERS = 3, SHARING_DELIVERY_LIMIT = 25, SHARING_BACKOFF_MS = 1500 };
#define SHARING_LETTERS "dlq.sharers"

struct cluster;

/* The newest delivery of a record, and the outcome of earlier ones. */
struct shared_record {
    uint64_t lease;             /* 0: unknown */
    int64_t received, until;    /* when the member got the record; until when it certainly has it */
    int64_t accepted, returned; /* when a member was told so; 0: never */
    int32_t session;
    int32_t accepted_in, returned_in; /* leader epoch */
    int16_t count, returned_count;
    int64_t not_before; /* S6 */
    bool given;
    bool accept_sent, reject_sent;
    bool rejected, has_letter; /* a member was told that it is rejected; its letter was read */
};

struct sharing {
    struct {
        VEC(struct shared_record) records; /* by offset */
        int64_t next;                      /* the first record that no member was given */
    } partitions[HISTORY_PARTITIONS];
    int32_t sessions; /* so far */
    struct {
        int32_t session; /* a session for which S2 or S4 was broken if it is still open; 0: none */
        char how[160];
    } wronged[SHARERS];
    int64_t deliveries;  /* count */
    int64_t acceptances; /* how many have accepted a record for the first time */
    bool is_queue;
    int64_t letters_owed;
    int members_ended;
};

/* Consecutive records that a fetch has acquired. */
struct shared_delivery {
    int32_t partition, session;
    int64_t first, last;
    int16_t count;
    int32_t epoch;  /* the node's leader epoch when it was asked; -1: as far as it knew, it did not lead */
    uint64_t lease; /* 0: the lease changed between request and response */
    int64_t asked, lock_ms;
};

void sharing_free(struct sharing *s);
int64_t sharing_now(void);
/* The lease under which a node leads a partition of the topic, as far as the node knows; 0: it does not
 * lead. */
uint64_t sharing_lease(const struct cluster *c, int member, int32_t partition);
int32_t sharing_epoch(uint64_t lease);
/* Begins a session of the sharer, and returns its number. */
int32_t sharing_begin(struct sharing *s, int sharer);
void sharing_given(struct cluster *c, const struct shared_delivery *d);
/* The member is about to acknowledge the records: from now on other members may get them. */
void sharing_let_go(struct sharing *s, const struct shared_delivery *d);
/* The member was told that the records are accepted, or released. */
void sharing_accepted(struct sharing *s, const struct shared_delivery *d);
void sharing_returned(struct sharing *s, const struct shared_delivery *d);
/* The member sends this acknowledgement (enum share_acknowledge_type). */
void sharing_sent(struct sharing *s, const struct shared_delivery *d, int8_t type);
/* The member was told that the records are rejected. */
void sharing_rejected(struct sharing *s, const struct shared_delivery *d);
void sharing_letter_read(struct cluster *c, int32_t partition, int64_t offset);
/* The member has the records for another lock_ms from `asked` on. */
void sharing_renewed(struct sharing *s, const struct shared_delivery *d);
/* The members continue in another cluster, or in a log that has lost its tail. The log ends here. Every
 * record may be given out again, and those that are new must be. The manual promises no more for what
 * follows a group's start offset (docs/reference/copies/services.md). That the start offset arrives is not
 * judged here. */
void sharing_move(struct sharing *s, int32_t partition, int64_t end);
/* S1: were all records given to a member, up to the last acknowledged one? S5: have all letters come? */
bool sharing_is_complete(struct cluster *c);

#endif
