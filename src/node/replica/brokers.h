/* What replication needs to know of the other brokers while it holds a log's lock. There is one entry for
 * each broker id. It is created when the broker is first seen and lives as long as the table, so a pointer to
 * it stays valid; its changing fields are atomic. The control thread writes, any thread reads. */
#ifndef OTTLA_NODE_REPLICA_BROKERS_H
#define OTTLA_NODE_REPLICA_BROKERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/thread.h"
#include "base/metrics/wait_meter.h"

struct image;
struct uuid;

struct known_broker {
    struct known_broker *next, *next_in_bucket;
    int32_t id;
    _Atomic int64_t epoch;      /* the epoch of its registration; -1: it is not registered, or fenced */
    _Atomic bool leaving;       /* in controlled shutdown */
    _Atomic int64_t fetched_ms; /* the time of its last request to this node; monotonic */
    /* The number of partitions that this node has begun to lead and the broker has not asked for yet. Until
     * it has, its other fetches wait only briefly, because the next one may name these partitions. */
    _Atomic int32_t missing;
    _Atomic int32_t awaited; /* how many of those are new and have been written to */
    _Atomic int64_t expected_ms;
    /* The number of partitions that this node leads, and whose ISR lacks the broker's replica. */
    _Atomic int32_t out_of_sync;
    _Atomic int64_t advanced_ms; /* when one of those last advanced, or first had the chance to; monotonic */
    _Atomic bool tell; /* a partition has just been counted in `missing`, so the `expect` callback is due */
    _Atomic uint64_t rack;           /* a hash of its name; 0: it has none */
    _Atomic uint8_t slow_state;      /* enum slow_state, as far as this node heeds it (slow_followers.h) */
    struct wait_meter confirmations; /* from an append here until its fetch shows that it has the records */
    struct mutex dirs_lock;          /* for the next two */
    struct uuid *dirs;               /* its working log directories; none: it does not report them */
    int32_t dirs_n;
};

enum { BROKER_BUCKETS = 256 };

/* The lists grow at their heads only, so they are read without a lock. */
struct brokers {
    _Atomic(struct known_broker *) first;
    _Atomic(struct known_broker *) buckets[BROKER_BUCKETS]; /* by id */
};

void brokers_free(struct brokers *b);
/* The entry of an id, which the metadata may not know yet. Only the control thread may add one. */
struct known_broker *brokers_get(struct brokers *b, int32_t id);
/* Any thread: NULL if the broker has never been heard of. */
struct known_broker *brokers_find(const struct brokers *b, int32_t id);
/* Any thread: does this directory of the broker work, as far as is known? */
bool brokers_have_dir(struct known_broker *k, const struct uuid *dir);
/* Control thread: registrations, fences or shutdowns have changed. */
void brokers_apply(struct brokers *b, const struct image *image, int64_t now_ms);

#endif
