/* This broker's own questions to coordinators: whether partitions that it leads are part of a transaction
 * (COORDINATOR_TXN, TXN_API_ADD), and the states of share partitions (COORDINATOR_SHARE, every enum
 * share_state_api). The coordinator is this node or another broker; the caller does not notice the
 * difference. Source: AddPartitionsToTxnManager, PersisterStateManager. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_COORD_ASKS_H
#define OTTLA_NODE_SERVER_COORDINATION_COORD_ASKS_H

#include <stdint.h>

#include "node/coordinator/runtime/coord.h"
#include "node/server/coordination/coordinators.h"

struct coord_asks;
struct peers;

/* Any thread. Like coord_submit: each operation is done on its own, on the thread of its partition. If there
 * is no coordinator at the moment, or the other broker cannot be asked, the answer is
 * COORDINATOR_NOT_AVAILABLE for the state of a share partition (a write may have happened), and
 * COORDINATOR_NOT_AVAILABLE or NETWORK_EXCEPTION for a transaction. */
void coord_ask(struct node *n, enum coordinator_kind kind, struct coord_op *ops, int32_t count);

/* One for each coordinator thread, with that thread's connections. */
struct coord_asks *coord_asks_create(struct node *n, struct peers *p);
/* Its thread. See coord_log_ops.forward. */
bool coord_asks_forward(struct coord_asks *x, enum coordinator_kind kind, struct coord_op *op);
/* Its thread: no question to another broker is under way. */
bool coord_asks_idle(const struct coord_asks *x);
void coord_asks_destroy(struct coord_asks *x); /* only when idle */

#endif
