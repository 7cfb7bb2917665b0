/* A thread that listens at one address, and puts the messages into a queue. It keeps running while the
 * agent's thread waits for a commit. All calls run on the agent's thread. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_RECEIVER_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_RECEIVER_H

#include "services/collect/syslog/queue.h"

struct syslog_receiver;

/* The host and the port are as for listen_open. The queue outlives the receiver. NULL: see `why`, a static
 * text. */
struct syslog_receiver *syslog_receiver_start(bool is_tcp, const char *host, int *port,
                                              struct syslog_queue *queue, const char **why);
/* It queues what its sockets hold already, closes its connections, and ends the queue. Does not wait for
 * that. */
void syslog_receiver_finish(struct syslog_receiver *receiver);
/* Abandons the queue. */
void syslog_receiver_destroy(struct syslog_receiver *receiver);

/* The datagrams that the kernel has dropped since the start. */
int64_t syslog_receiver_count_dropped(struct syslog_receiver *receiver);
/* Do connections wait because it has too many? */
bool syslog_receiver_is_crowded(const struct syslog_receiver *receiver);

#endif
