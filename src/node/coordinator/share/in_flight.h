/* The records of a share partition that were delivered and are not done: batches of neighbouring offsets, in
 * order. A batch has one state for all its offsets, or, once they differ, one for each. Private to share/.
 * Source: InFlightBatch, InFlightState, and the map of SharePartition.
 *
 * Every operation takes O(log n) of batches and offsets, except for splitting a batch, which costs once for
 * each of its offsets. */
#ifndef OTTLA_NODE_COORDINATOR_SHARE_IN_FLIGHT_H
#define OTTLA_NODE_COORDINATOR_SHARE_IN_FLIGHT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bitset.h"
#include "base/heap.h"
#include "node/coordinator/share/state_batch.h"

struct share_member;

enum { DELIVERY_COUNTS = 33 }; /* counts up to this are kept separately; higher ones together with the last */

/* The state of an offset, or of a whole batch. */
struct delivery {
    struct heap_node lock; /* in the partition's heap while a member has it, or it backs off */
    struct in_flight_batch *batch;
    struct delivery *next, *prev;    /* links the member's deliveries */
    struct share_member *member;     /* the member that has acquired it; NULL: none */
    struct share_member *was_member; /* the state before the write, like the following */
    int64_t failed_ms;               /* when its back-off began */
    uint32_t write;                  /* the write under way that changes it; 0: none */
    int16_t count;                   /* how often it has been delivered */
    int16_t was_limit;
    uint8_t state, was; /* enum record_state */
    bool lock_ended;    /* its lock ended while a write was under way */
    bool archived;      /* final, whatever happens to a write */
    bool backs_off;     /* AVAILABLE, but not before its back-off has ended */
    bool rejected;      /* ARCHIVING: a member has rejected it; otherwise it has used up its deliveries */
    bool letter_queued; /* ARCHIVING: it is in the partition's list of dead letters */
};

struct in_flight_batch {
    struct in_flight *owner;
    struct in_flight_batch *left, *right, *parent;
    uint64_t priority;
    int64_t first, last;
    bool open, open_below; /* has available offsets; the same for the tree below it */
    uint32_t settled;      /* how many of its first offsets are final */
    struct delivery whole; /* while offsets == NULL */
    struct delivery *offsets;
    struct bitset available;                      /* which of `offsets` are available */
    uint32_t available_by_count[DELIVERY_COUNTS]; /* how many of them have each count */
};

struct in_flight {
    struct in_flight_batch *root;
    size_t count;
    int64_t acquired, backing_off, archiving; /* offsets */
};

/* The batch that begins at or before the offset; the next that begins beyond it; NULL: there is none. */
struct in_flight_batch *in_flight_floor(const struct in_flight *f, int64_t offset);
struct in_flight_batch *in_flight_above(const struct in_flight *f, int64_t offset);
struct in_flight_batch *in_flight_first(const struct in_flight *f);
struct in_flight_batch *in_flight_last(const struct in_flight *f);
struct in_flight_batch *in_flight_next(const struct in_flight_batch *b);
struct in_flight_batch *in_flight_prev(const struct in_flight_batch *b);
/* The batch that has the offset, or else the next one. */
struct in_flight_batch *in_flight_from(const struct in_flight *f, int64_t offset);
/* The first batch with available offsets that begins at `from` or after it. */
struct in_flight_batch *in_flight_open_from(const struct in_flight *f, int64_t from);

/* A new batch, with `whole` all zero; no batch overlaps it. */
struct in_flight_batch *in_flight_insert(struct in_flight *f, int64_t first, int64_t last);
/* Removes and frees it; no lock, member or write may point into it. */
void in_flight_remove(struct in_flight *f, struct in_flight_batch *b);
/* Makes a state for each offset, copied from the whole batch's, except for lock, member and write, which the
 * caller must move. */
void in_flight_split(struct in_flight_batch *b);
/* Moves the end of a batch that has one state. It must not reach the next batch. */
void in_flight_resize(struct in_flight_batch *b, int64_t last);

static inline uint32_t in_flight_size(const struct in_flight_batch *b) {
    return (uint32_t)(b->last - b->first + 1);
}
static inline bool delivery_available(const struct delivery *d) {
    return d->state == RECORD_AVAILABLE && !d->write && !d->backs_off;
}
static inline struct delivery *in_flight_at(struct in_flight_batch *b, int64_t offset) {
    return b->offsets ? &b->offsets[offset - b->first] : &b->whole;
}
/* The first state that applies to an offset of [first, last]; NULL: there is none. */
struct delivery *in_flight_delivery_in(const struct in_flight *f, int64_t first, int64_t last);
/* The state that follows d, unless it begins after `last`. */
struct delivery *delivery_next(struct delivery *d, int64_t last);
/* The offsets to which a state applies. */
void delivery_range(const struct delivery *d, int64_t *first, int64_t *last);

/* Enclose every change of state, write, count or back-off: in_flight_before(d); …; in_flight_after(d). */
void in_flight_before(struct delivery *d);
void in_flight_after(struct delivery *d);
/* The smallest available offset from `from` on within the batch, or −1. */
int64_t in_flight_available(const struct in_flight_batch *b, int64_t from);
/* The highest delivery count of the available offsets within [first, last], or -1. */
int in_flight_highest(const struct in_flight_batch *b, int64_t first, int64_t last);

#endif
