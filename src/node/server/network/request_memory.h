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

enum memory_state { MEMORY_FREE, MEMORY_SCARCE, MEMORY_OUT };

/* Bytes. configured: queued.max.request.bytes, <= 0 for none. memory: that of the machine, 0 when not known.
 */
void request_memory_init(struct request_memory *m, int64_t configured, int64_t memory);
bool request_memory_take_turn(struct request_memory *m, struct connection *c);
/* c must have the turn. */
void request_memory_end_turn(struct request_memory *m, struct connection *c);

static inline enum memory_state request_memory_state(const struct request_memory *m) {
    int64_t used = atomic_load_explicit(&m->used, memory_order_relaxed);
    return used < m->limit ? MEMORY_FREE : used / 2 < m->limit ? MEMORY_SCARCE : MEMORY_OUT;
}

/* bytes < 0 gives back. */
static inline void request_memory_add(struct request_memory *m, int64_t bytes) {
    if (bytes) atomic_fetch_add_explicit(&m->used, bytes, memory_order_relaxed);
}

#endif
