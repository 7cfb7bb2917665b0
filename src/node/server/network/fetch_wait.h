/* A fetch that waits for more bytes: the replicas that it reads, its time limit, and how it is woken.
 *
 * The request's network loop owns it. Threads that append only mark it (with a replica's log lock held) and
 * send it to its loop. At the end of a burst the loop calls `check`, which decides: call fetch_wait_end() and
 * answer, or keep waiting. */
#ifndef OTTLA_NODE_SERVER_NETWORK_FETCH_WAIT_H
#define OTTLA_NODE_SERVER_NETWORK_FETCH_WAIT_H

#include <stdbool.h>
#include <stdint.h>

struct connection;
struct fetch_wait;
struct replica;
struct request;

/* Starts to wait on n replicas (takes a reference to each) until `until` (monotonic ms). at_end: wake it at
 * every append, as followers need it. `check` is first called at the end of this burst, because bytes may
 * have arrived between the caller's read and this call. */
struct fetch_wait *fetch_wait_begin(struct request *r, struct replica **replicas, int n, bool at_end,
                                    int64_t until, void (*check)(struct request *r, bool expired));
/* Any thread: check again, for a reason other than an append. The caller knows that the wait has not
 * ended. */
void fetch_wait_signal(struct fetch_wait *w);
/* For the metrics: it also waits for n partitions that signal it by a due list. */
void fetch_wait_count_others(struct fetch_wait *w, int n);
/* A request's max_wait_ms, up to ten minutes. A fetch that waits holds its metadata image, and its connection
 * never counts as idle. */
static inline int32_t fetch_wait_bounded_ms(int32_t asked_ms) {
    enum { LONGEST_MS = 10 * 60 * 1000 };
    if (asked_ms < 0) return 0;
    return asked_ms < LONGEST_MS ? asked_ms : LONGEST_MS;
}
/* Moves its time limit. If the former one has passed, it continues to wait. */
void fetch_wait_until(struct fetch_wait *w, int64_t until);
/* The client may be gone: no fetch of the connection waits beyond `until` (monotonic ms), now or later. */
void fetch_wait_limit(struct connection *c, int64_t until);
/* Within `check`, which has begun a job: `check` is not called until the job's end has resumed the wait. Only
 * then may it be ended. A signal or the time limit in between is not lost. */
void fetch_wait_suspend(struct fetch_wait *w);
void fetch_wait_resume(struct fetch_wait *w);
/* Ends the waiting and frees it. Within `check`, the replicas stay alive until that returns. */
void fetch_wait_end(struct fetch_wait *w);

#endif
