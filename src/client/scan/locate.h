/* Asks the leaders' key indexes where a key may be (LocateKey), with one request to each. */
#ifndef OTTLA_CLIENT_SCAN_LOCATE_H
#define OTTLA_CLIENT_SCAN_LOCATE_H

#include "api/locate_key.h"
#include "client/admin/admin.h"

struct located {
    int32_t partition, leader;
    /* In: the offsets of interest. Out: the part of them, at the end that comes first, that `ranges` is
     * of. */
    int64_t from, to;
    struct locate_key_response_range *ranges; /* ascending, not empty, within those; free() them */
    int32_t ranges_n;
    bool compacted;
    bool not_offered; /* the leader has no key indexes, being Apache Kafka */
};

/* It cannot fail: if a leader gives no ranges, all offsets are one range that is not indexed, and reading it
 * finds out what is wrong. Earlier ranges are freed. Reorders v. */
void locate_key(struct admin *a, struct kstr topic, struct kstr key, bool newest_first, struct located **v,
                int n);

#endif
