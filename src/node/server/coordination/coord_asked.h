/* Shared by coord_asks.c, share_asks.c and txn_asks.c: questions to a coordinator on another broker, and how
 * each kind is put into requests. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_COORD_ASKED_H
#define OTTLA_NODE_SERVER_COORDINATION_COORD_ASKED_H

#include <stddef.h>

#include "node/coordinator/runtime/coord.h"
#include "node/server/coordination/gather.h"

struct coord_asked {
    struct gathered link;
    struct coord_op *op;
    struct kstr key; /* the coordinator's */
};

static inline struct coord_asked *coord_asked_of(struct gathered *g) { return (struct coord_asked *)g; }

/* Takes the questions that fit into one request and returns their number. Each key may be there only once,
 * because the answer names it only once. of_group: only questions about the share group of the first one. */
size_t coord_asked_take(struct gather_list *waiting, struct gather_list *taken, bool of_group);
/* The question is done, with a response in the op's arena (coord_lock_arena; NULL: no memory). Frees a. */
void coord_asked_done(struct coord_asked *a, const void *response);

extern const struct gather_kind ask_txn_add;
/* Indexed by enum share_state_api. */
extern const struct gather_kind ask_share_states[];
enum { SHARE_STATE_APIS = 5 };

#endif
