/* For a client that asks every broker many questions, and would rather miss some answers than wait for a
 * hanging broker again and again. On the client's thread. */
#ifndef OTTLA_CLIENT_FAIL_FAST_H
#define OTTLA_CLIENT_FAIL_FAST_H

struct client;

/* From now on a request gets at most wait_ms, and is not repeated after a timeout. A broker that has timed
 * out gets only half a second for later requests, since it may still answer those that need no disk. After a
 * few timeouts in a row, its requests fail at once with OE_TIMEOUT. Requests to any node avoid it.
 *
 * Each call forgets the earlier timeouts. wait_ms 0: turns this off. */
void client_set_fail_fast(struct client *c, int wait_ms);

#endif
