/* Fetches records from the other replicas of a partition for a repair, from leaders and followers, ottla's or
 * Apache Kafka's; and asks coordinators about transactions whose markers no replica has, and replicas for
 * digests. It keeps a connection to each broker that it has asked, and asks none again that did not answer.
 * Blocks; one owner. */
#ifndef OTTLA_NODE_SERVER_REPAIR_COPIES_H
#define OTTLA_NODE_SERVER_REPAIR_COPIES_H

#include <stdint.h>

#include "node/storage/repair/repair.h"

struct copies;
struct digest_request;
struct image;
struct log_digest;
struct node;
struct replica;

enum copy_answer {
    COPY_GIVEN,        /* some bytes, which may be damaged, too */
    COPY_NONE,         /* its own copy is damaged there, or its log ends there */
    COPY_OUT_OF_RANGE, /* its log begins later, or ends earlier */
    COPY_UNKNOWN       /* it is down, or could not say */
};

/* The image is borrowed. */
struct copies *copies_open(struct node *n, const struct image *image);
void copies_close(struct copies *c);
/* Asks the broker for the replica's records from this offset on. *copy is valid until the next call. */
enum copy_answer copies_fetch(struct copies *c, int32_t broker, const struct replica *p, int64_t offset,
                              int32_t max_bytes, struct repair_copy *copy);

struct copy_extent {
    int64_t start, high_watermark, bytes;
    bool is_unchecked; /* log_needs_check */
};
/* What the broker's replica has on its disk. COPY_NONE: that broker does not compute digests. */
enum copy_answer copies_describe(struct copies *c, int32_t broker, const struct replica *p,
                                 struct copy_extent *extent);
/* The digest of the broker's replica, which has this many bytes. Waits while the broker reads them, but not
 * after *gives_up has become true. */
enum copy_answer copies_digest(struct copies *c, int32_t broker, const struct replica *p,
                               const struct digest_request *request, int64_t bytes,
                               const _Atomic bool *gives_up, struct log_digest *digest);

/* Has the transaction ended that this producer had open in the replica's partition? */
enum txn_report copies_ask_coordinator(struct copies *c, const struct replica *p, int64_t producer_id,
                                       int16_t epoch);
/* Why the last answer was COPY_UNKNOWN or TXN_NO_ANSWER, for the node's log. */
const char *copies_why(const struct copies *c);

#endif
