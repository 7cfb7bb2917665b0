/* What the clients of a simulated cluster know, and the promises that must therefore be true. Each record has
 * a number, which is part of its value, so every reader can tell which record it has read.
 *
 * The promises (for a topic whose appends wait for the disk, flush.messages=1, with min.insync.replicas met):
 *  H1. An acknowledged record stays at its offset forever.
 *  H2. An offset has one value forever; a single node that loses power, or its disk, keeps what was
 *      acknowledged.
 *  H3. Records of an idempotent producer are there once under its id, in order and without a gap.
 *  H4. A record that is sent once is there at most once.
 *  H5. Offsets have no gaps. No reader gets a record that was never sent, or another value than was sent.
 *  H6. An offset below an acknowledged record is never out of range.
 *  H7. The committed offset is the last acknowledged one, or one whose commit had no answer.
 *  H8. A partition accepts the records sent to it, or says that they may be sent again.
 *  H9. A topic whose creation is acknowledged exists; one whose deletion is acknowledged does not.
 *  H10. A transaction is read as a whole or not at all, as it was ended, and it does end. Its group's offsets
 *       are there with it: a consumer that continues from them does everything once.
 *  H11. A group does not continue past records that none of its members was given.
 *  H12. A member that no longer has a partition commits no offset of it.
 *  H13. No answer is UNKNOWN_SERVER_ERROR: a node knows what is wrong with it.
 *  H14. A request that names a leader epoch is not served by the leader of a later one.
 *  H15. A node that has published an acknowledged change of a right decides by it, also on open connections.
 *  H16. A node that has published an acknowledged change of a user lets in the new password, and no other.
 *  H17. A consumer of many partitions receives their current offsets, also for those that were idle.
 *
 * In a cluster a node that is cut off may answer with old knowledge, so H6, H7 and H9 are checked when all
 * faults have ended. sim/watch.h has what the nodes must agree on.
 *
 * Belongs to the simulation's thread. A broken promise ends the run (client_history_broken). */
#ifndef OTTLA_SIM_CLIENT_HISTORY_H
#define OTTLA_SIM_CLIENT_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/vec.h"

struct codec;

enum { HISTORY_PARTITIONS = 8, HISTORY_GROUPS = 8, HISTORY_VALUE_MAX = 4096, HISTORY_UNKNOWN = 256 };

struct sent_record {
    int64_t acknowledged;     /* its offset; -1: not acknowledged */
    int64_t seen;             /* the offset where it was read; -1: nowhere */
    int64_t id;               /* the id of its idempotent producer; -1: none */
    int32_t partition, times; /* times: how often it was sent */
};

/* The next sequence number of a producer id, while a whole partition is read. */
struct client_history_sequence {
    int64_t id;
    int32_t next;
};

struct client_history_partition {
    VEC(uint32_t) numbers; /* by offset: the record's number + 1; 0: unknown */
    int64_t end;           /* the offset after the last acknowledged record */
    int64_t read_to;       /* the offset after the last one that was read */
    VEC(int64_t) cuts;     /* client_history_cut */
    /* While the whole partition is read: */
    int64_t next; /* the next offset */
    VEC(struct client_history_sequence) sequences;
};

struct client_history_group {
    int64_t acknowledged, tried;      /* -1: none */
    int64_t unknown[HISTORY_UNKNOWN]; /* commits without an answer: each may take effect at any time */
    int unknown_n;
};

struct client_history {
    VEC(struct sent_record) records; /* by number */
    struct client_history_partition partitions[HISTORY_PARTITIONS];
    int partitions_n;
    struct client_history_group groups[HISTORY_GROUPS][HISTORY_PARTITIONS];
    /* The consumer group, by partition: the last owner and its epoch, the offset up to which it was given all
     * records, and the committed offset. */
    int owner[HISTORY_PARTITIONS];
    int32_t owned_in[HISTORY_PARTITIONS];
    int64_t given[HISTORY_PARTITIONS], covered[HISTORY_PARTITIONS];
    int64_t acknowledged, read, commits, topics, transactions, operations, scans; /* counters */
    int forks;        /* that readers have found */
    int32_t counted;  /* transactions that are certainly committed */
    bool counted_all; /* there are no others, and there will be none */
    bool replicated;  /* several nodes have each committed record */
    int cuts; /* power cuts. A cut may undo what was requested before it, unless it was acknowledged */
    struct codec *codec;                  /* for readers that do not wait within a batch */
    const char *name;                     /* the cluster's name, borrowed */
    uint8_t noise[2 * HISTORY_VALUE_MAX]; /* values are taken from this */
    char broken[400];                     /* the broken promise; "" if there is none */
};

void client_history_init(struct client_history *h, const char *name, int partitions);
void client_history_free(struct client_history *h);
/* Reports a broken promise in one line. Only the first one counts, and it ends the run. */
void client_history_broken(struct client_history *h, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Notes a new record of the idempotent producer with this id (-1: none), and returns its number. */
uint32_t client_history_send(struct client_history *h, int32_t partition, int64_t id);
/* Notes that the record is sent again with another producer id. It may then exist under both. */
void client_history_send_as(struct client_history *h, uint32_t number, int64_t id);
/* Writes the value of a record, at most HISTORY_VALUE_MAX bytes, and returns its length. */
size_t client_history_value(const struct client_history *h, uint32_t number, uint8_t *to);
void client_history_acknowledged(struct client_history *h, uint32_t number, int64_t offset);

/* A record that was read. */
struct client_history_seen {
    int32_t partition, n, sequence;
    int64_t offset, id; /* id: as in client_history_send */
    const uint8_t *value;
    bool whole; /* part of a reading from the first offset to the last (client_history_whole_*) */
};
void client_history_read(struct client_history *h, const struct client_history_seen *r);
void client_history_whole_begin(struct client_history *h, int32_t partition);
void client_history_whole_end(struct client_history *h, int32_t partition);
/* The clients continue in a log that ends here, and may have forgotten its producers. */
void client_history_cut(struct client_history *h, int32_t partition, int64_t offset);
/* H11: a member of the group begins to read the partition at this offset. */
void client_history_group_begins(struct client_history *h, const char *group, int32_t partition,
                                 int64_t offset);
/* The consumer group continues in another cluster, whose log ends here. */
void client_history_move_group(struct client_history *h, int32_t partition, int64_t end);
/* Was a commit of this offset left without an answer? */
bool client_history_is_in_doubt(const struct client_history_group *group, int64_t offset);
/* A machine has lost power. If it was a single node, records that were read but not acknowledged may be
 * gone. */
void client_history_power_cut(struct client_history *h);

#endif
