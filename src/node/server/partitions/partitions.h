/* What a broker has for its partitions: the replicas, and the parts that work on them. Made and freed by
 * node/server/lifecycle; a node that is only a controller has none of the parts. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_PARTITIONS_H
#define OTTLA_NODE_SERVER_PARTITIONS_PARTITIONS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct assignments;
struct cleaners;
struct delay_reporter;
struct fetch_sessions;
struct fetch_watches;
struct flush_notes;
struct follower_sessions;
struct housekeeping;
struct key_indexer;
struct mover;
struct refused_batches;
struct remote_reader;
struct repairer;
struct replicas;
struct reporter;
struct scrubber;

struct partitions {
    struct replicas *replicas;
    struct assignments *assignments;
    struct delay_reporter *delay_reporter;
    struct fetch_sessions *fetch_sessions;
    struct fetch_watches *fetch_watches;
    struct flush_notes *flush_notes;
    struct follower_sessions *follower_sessions;
    struct housekeeping *housekeeping;
    struct cleaners *cleaners; /* NULL: log.cleaner.enable=false */
    struct key_indexer *key_indexer;
    struct mover *mover;
    struct refused_batches *refused_batches;
    struct remote_reader *remote; /* NULL: tiered storage is off */
    struct repairer *repairer;
    struct reporter *reporter;
    struct scrubber *scrubber; /* a controller has this one, too: for its metadata */
    bool rack_aware;           /* replica.selector.class sends consumers to a replica in their rack */
    int32_t fetch_max_bytes;
    _Atomic int64_t own_bytes_in,
        own_messages_in; /* traffic that no network loop has counted (own_append.h) */
    /* The replicas exist, and so do the parts that work on them; for threads that node_open_broker does not
     * know. */
    atomic_bool open;
};

#endif
