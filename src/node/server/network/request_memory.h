/* How much of the node's memory all requests together may use: parts of requests that have arrived, the
 * arenas for decoding and answering them, and answers that clients have not read yet.
 *
 * The limit is queued.max.request.bytes, or what the machine can spare. No client is refused for exceeding
 * it; requests that need more memory wait. SCARCE: small requests continue, a large one waits for its turn.
 * OUT, at twice the limit: every request waits for its turn.
 *
 * One connection of the node at a time has the turn. It may continue, however much memory is used, until it
 * is answered. So usage stays below twice the limit plus what one request may take for each loop. Nothing can
 * wait forever: the turn passes on when less than TURN_BYTES arrive in TURN_MS; a connection that has lost
 * the turn TURNS times without a whole request is closed; and an answer that takes longer than TURNS times
 * TURN_MS does not hold up the others. While memory is short, a connection that holds some is closed after
 * STALLED_MS without sending or reading.
 *
 * Each loop counts in a share of its own, and adds that to the node's sum only when it has changed by much,
 * so that loops do not write to one cache line for each request. A loop knows its own share exactly; what it
 * misses of the others is less than a sixteenth of the limit.
 *
 * Any thread, except for the turn, which the connection's loop takes and gives back. */
#ifndef OTTLA_NODE_SERVER_NETWORK_REQUEST_MEMORY_H
#define OTTLA_NODE_SERVER_NETWORK_REQUEST_MEMORY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { SMALL_FRAME = 16 << 10, TURN_MS = 200, TURN_BYTES = 32 << 10, TURNS = 50, STALLED_MS = 10000 };

struct connection;

struct request_memory {
    _Atomic int64_t used;
    int64_t limit;
    _Atomic(struct connection *) turn; /* NULL: no connection has it; never dereferenced */
};

/* What one loop's requests and connections use. */
struct memory_share {
    _Atomic int64_t used;
    _Atomic int64_t reported; /* what the node's sum has of it */
};

enum memory_state { MEMORY_FREE, MEMORY_SCARCE, MEMORY_OUT };

/* Bytes. configured: queued.max.request.bytes, <= 0 for none. memory: that of the machine, 0 when not known.
 */
void request_memory_init(struct request_memory *m, int64_t configured, int64_t memory);
bool request_memory_take_turn(struct request_memory *m, struct connection *c);
/* c must have the turn. */
void request_memory_end_turn(struct request_memory *m, struct connection *c);

/* unreported: bytes that the caller knows of, and the sum does not have. */
static inline enum memory_state request_memory_state_with(const struct request_memory *m,
                                                          int64_t unreported) {
    int64_t used = atomic_load_explicit(&m->used, memory_order_relaxed) + unreported;
    return used < m->limit ? MEMORY_FREE : used / 2 < m->limit ? MEMORY_SCARCE : MEMORY_OUT;
}

static inline enum memory_state request_memory_state(const struct request_memory *m) {
    return request_memory_state_with(m, 0);
}

/* bytes < 0 gives back. */
static inline void request_memory_add(struct request_memory *m, int64_t bytes) {
    if (bytes) atomic_fetch_add_explicit(&m->used, bytes, memory_order_relaxed);
}

static inline int64_t memory_share_unreported(const struct memory_share *s) {
    return atomic_load_explicit(&s->used, memory_order_relaxed) -
           atomic_load_explicit(&s->reported, memory_order_relaxed);
}

/* The share's loop, one of `loops`: updates the sum if the share has changed by much. Returns the bytes that
 * are still unreported. */
static inline int64_t memory_share_report(struct memory_share *s, struct request_memory *m, int loops) {
    enum { ERROR_PART = 16 };
    int64_t change = memory_share_unreported(s);
    if ((change < 0 ? -change : change) * ERROR_PART * loops < m->limit) return change;

    request_memory_add(m, change);
    atomic_fetch_add_explicit(&s->reported, change, memory_order_relaxed);
    return 0;
}

#endif
