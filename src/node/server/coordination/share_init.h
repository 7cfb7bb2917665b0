/* Initializes the state of share partitions of new share groups or topics: asks the share coordinator to
 * initialize each one, and tells the group coordinator the outcome. It works in the background. While the
 * share coordinator is not available (its topic is being created, its partition loads), it tries again for
 * half a minute. Source: GroupCoordinatorService.persisterInitialize, DefaultStatePersister. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_SHARE_INIT_H
#define OTTLA_NODE_SERVER_COORDINATION_SHARE_INIT_H

#include <stdbool.h>

struct group_share_states;
struct loop;
struct node;
struct share_inits;

/* loop: that of the first coordinator thread. */
struct share_inits *share_inits_create(struct node *n, struct loop *loop);
/* Any thread. Copies its arguments. */
void share_inits_begin(struct share_inits *x, const struct group_share_states *what);
/* On that thread: stops trying again. true: nothing is under way any more. */
bool share_inits_stop(struct share_inits *x);
void share_inits_destroy(struct share_inits *x);

#endif
