/* How many bytes of a fetch response go to partitions in which the follower is not in sync.
 *
 * One connection carries both kinds of partitions, and producers with acks=all wait for those in sync. If a
 * backlog filled every response, their records would wait for its turn, which takes seconds. So while they
 * get records, a response has only as much of the backlog as passes in a few milliseconds. A follower that
 * takes longer for a response, because it is distant or its disk is slow, gets more, or it might never
 * catch up: as much as makes 100 MB/s, but at most seven eighths of a response.
 *
 * It belongs to a session. Times are monotonic. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_CATCH_UP_LIMIT_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_CATCH_UP_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

/* All zero at first. */
struct catch_up_limit {
    int64_t applies_until_ms;
    int64_t answered_ms;   /* when the last response left; 0: there was none */
    int64_t round_trip_ms; /* from that response to the next request */
    int64_t in_sync_bytes; /* in that response */
};

void catch_up_limit_note_request(struct catch_up_limit *limit, int64_t now_ms);
/* A partition in sync has records for the follower. */
void catch_up_limit_note_writes(struct catch_up_limit *limit, int64_t now_ms);
void catch_up_limit_note_response(struct catch_up_limit *limit, int64_t in_sync_bytes, int64_t now_ms);

/* max_bytes: of the whole response. */
int64_t catch_up_limit_bytes(const struct catch_up_limit *limit, int64_t max_bytes, int64_t now_ms);

#endif
