/* Producer ids: given out from blocks of 1,000 that the controller allocates (RPCProducerIdManager). */
#ifndef OTTLA_NODE_SERVER_CONTROL_PRODUCER_IDS_H
#define OTTLA_NODE_SERVER_CONTROL_PRODUCER_IDS_H

#include <stdint.h>

struct image_delta;
struct node;
struct producer_ids;
struct request;

struct producer_ids *producer_ids_create(struct node *n);
void producer_ids_destroy(struct producer_ids *p);
/* Any thread. The next id; -1: there is none at the moment, and a block is fetched in the background. The
 * next block is fetched before the current one is used up. */
int64_t producer_ids_take(struct node *n);
/* Network loop. Calls then(r) when producer_ids_take() has ids, or when none could be fetched. */
void producer_ids_ensure(struct request *r, void (*then)(struct request *r));
/* Network loop. Calls then(r, id) with the next id: now, or, if a block has to be fetched first, later on the
 * request's loop. id -1: the controller gave none. */
void producer_ids_next(struct request *r, void (*then)(struct request *r, int64_t id));
/* Control thread. When a mirror ends, gives up the blocks that were allocated before. The source has handed
 * out the same ids, and its producers may move here with them. Also tells the logs to expect that. R-407,
 * */
void producer_ids_apply(struct producer_ids *p, const struct image_delta *delta);

#endif
