/* The voters of the quorum: from controller.quorum.voters (static, kraft.version 0), or from VotersRecords in
 * the log and its snapshots (KIP-853, kraft.version 1). Source: org.apache.kafka.raft.VoterSet, ReplicaKey,
 * Endpoints. */
#ifndef OTTLA_NODE_CLUSTER_RAFT_VOTERS_H
#define OTTLA_NODE_CLUSTER_RAFT_VOTERS_H

#include "base/uuid.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct writer;

enum {
    VOTER_NAME_MAX = 256,
    VOTER_ENDPOINTS_MAX = 4,
    VOTERS_MAX = 64,
    KRAFT_VERSION_MIN = 0, /* the versions that this node supports */
    KRAFT_VERSION_MAX = 1,
};

/* A replica of the log: a node and one of its directories. A directory of zeros is unknown and matches any
 * (R-81). */
struct raft_key {
    int32_t id;
    struct uuid directory;
};

static inline bool raft_key_equal(struct raft_key a, struct raft_key b) {
    return a.id == b.id && uuid_equal(&a.directory, &b.directory);
}
/* Is `who` the replica that `known` (from a voters record or a vote) means? */
static inline bool raft_key_matches(struct raft_key known, struct raft_key who) {
    return known.id == who.id &&
           (uuid_is_zero(&known.directory) || uuid_equal(&known.directory, &who.directory));
}

struct voter_endpoint {
    char listener[VOTER_NAME_MAX], host[VOTER_NAME_MAX];
    uint16_t port;
};

struct voter_endpoints {
    int32_t n;
    struct voter_endpoint v[VOTER_ENDPOINTS_MAX];
};

struct voter {
    int32_t id;
    struct uuid directory; /* zero with static voters */
    struct voter_endpoints at;
    int16_t min_version, max_version; /* the range of kraft.version that it supports */
};

struct voters {
    int32_t n;
    struct voter v[VOTERS_MAX];
};

static inline struct raft_key voter_key(const struct voter *v) {
    return (struct raft_key){v->id, v->directory};
}

/* Names that are too long are cut. An endpoint beyond VOTER_ENDPOINTS_MAX is left out. */
void voter_endpoints_add(struct voter_endpoints *to, const char *listener, const char *host, uint16_t port);
/* The endpoint of this listener. An endpoint without a listener name (static voters) serves all listeners.
 * NULL: none. */
const struct voter_endpoint *voter_endpoint_of(const struct voter_endpoints *s, const char *listener);
bool voter_equal(const struct voter *a, const struct voter *b);

/* "1@host:9093,2@…", and for --initial-controllers "1@host:9093:directoryId,…". 0 or OE_MALFORMED. */
int voters_parse(const char *text, struct voters *to);
int voters_parse_initial(const char *text, const char *listener, struct voters *to);
const struct voter *voters_find(const struct voters *s, int32_t id);
/* The voter that this replica is, or NULL. */
const struct voter *voters_find_key(const struct voters *s, struct raft_key key);
/* Leaves out the unused places. An assignment would touch all 130 KiB, which slows a node's start. */
void voters_copy(struct voters *to, const struct voters *from);
/* Keeps the order of ids. False, and nothing changes: the id exists already, or there are VOTERS_MAX. */
bool voters_add(struct voters *s, const struct voter *v);
/* False, and nothing changes: there is no such replica, or it is the last voter. */
bool voters_remove(struct voters *s, struct raft_key key);
/* Replaces the voter with v's id by v. False: there is none, or (unless any_directory) it is another replica.
 */
bool voters_update(struct voters *s, const struct voter *v, bool any_directory);
/* A VotersRecord. decode: 0, OE_MALFORMED, OE_UNSUPPORTED. encode: 0 or the writer's error. */
int voters_decode(const void *value, size_t len, struct voters *to);
int voters_encode(const struct voters *s, struct writer *to);

#endif
