/* Batches questions to other brokers. While a request of one kind is under way to a broker,
 * further questions for that broker wait, and all leave together in the next request. So a single question
 * leaves at once, and many need few requests. Everything runs on the peers' loop. Source:
 * AddPartitionsToTxnManager, TransactionMarkerChannelManager, PersisterStateManager, each of which works this
 * way. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_GATHER_H
#define OTTLA_NODE_SERVER_COORDINATION_GATHER_H

#include <stdbool.h>
#include <stdint.h>

struct arena;
struct gather;
struct peers;

/* Embedded in the owner of a question. */
struct gathered {
    struct gathered *next;
};

struct gather_list {
    struct gathered *first, **last;
};

struct gather_kind {
    int16_t key;      /* enum api_key */
    int16_t at_least; /* version */
    /* Moves the questions that fit into the next request, at least one, from `waiting` to `taken`, and makes
     * the request in the arena. NULL: no memory; the taken questions end with OE_NOMEM. */
    const void *(*build)(struct gather_list *waiting, struct gather_list *taken, struct arena *a);
    /* All taken questions have ended, and belong to their owners again. err and response as for peer_call. */
    void (*answered)(struct gathered *taken, int err, const void *response);
};

/* kind is borrowed. timeout_ms: for one request. */
struct gather *gather_create(struct peers *p, const struct gather_kind *kind, int timeout_ms);
void gather_add(struct gather *g, int32_t broker, struct gathered *item);
/* Nothing is under way. */
bool gather_is_idle(const struct gather *g);
void gather_destroy(struct gather *g); /* only when idle; NULL is allowed */

void gather_list_init(struct gather_list *l);
void gather_list_add(struct gather_list *l, struct gathered *item);
struct gathered *gather_list_take(struct gather_list *l); /* NULL: it is empty */
/* Appends everything in `from`, which is empty afterwards, to `to`. */
void gather_list_append(struct gather_list *to, struct gather_list *from);

#endif
