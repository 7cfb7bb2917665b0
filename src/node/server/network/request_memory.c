/* See request_memory.h. connection.c and net.c count; this file only keeps the sum and the turn. */
#include "node/server/network/request_memory.h"

#include <stddef.h>

#include "base/assert.h"

/* Without queued.max.request.bytes: a quarter of the memory, at most this. A request that is larger has the
 * turn. */
static const int64_t MOST = INT64_C(1) << 30;

void request_memory_init(struct request_memory *m, int64_t configured, int64_t memory) {
    int64_t spare = memory > 0 && memory / 4 < MOST ? memory / 4 : MOST;
    atomic_init(&m->used, 0);
    atomic_init(&m->turn, NULL);
    m->limit = configured > 0 ? configured : spare;
    ASSERT(m->limit > 0);
}

bool request_memory_take_turn(struct request_memory *m, struct connection *c) {
    struct connection *nobody = NULL;
    return atomic_compare_exchange_strong(&m->turn, &nobody, c);
}

void request_memory_end_turn(struct request_memory *m, struct connection *c) {
    ASSERT(atomic_load(&m->turn) == c);
    atomic_store(&m->turn, NULL);
}
