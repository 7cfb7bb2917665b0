/* Can the quorum still elect a leader? A broker that wants to stop waits for its controller only while it
 * can. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ROLL_CALL_H
#define OTTLA_NODE_SERVER_CONTROL_ROLL_CALL_H

#include <stdbool.h>

struct node;

/* Control thread: later calls then(n, gone) on the control thread. gone: too many other voters have ended for
 * a leader to be elected. */
void roll_call(struct node *n, void (*then)(struct node *n, bool gone));

#endif
