/* What the folders of server/ report to those above them, whose headers they may not include
 * (tools/linting/borders.py). Each function is called as soon as the event has happened, on the thread that
 * it names. */
#ifndef OTTLA_NODE_SERVER_ABOVE_H
#define OTTLA_NODE_SERVER_ABOVE_H

#include <stdint.h>

struct absentee;
struct connection;
struct node;
struct replica;

/* Network loop: the connection has ended; its memory goes when this returns. */
void above_connection_ended(struct node *n, const struct connection *c);
/* Network loop: a client that was sent to other brokers keeps asking for them
 * (node/server/network/arrivals.h). */
void above_client_is_absent(struct node *n, const struct absentee *a);
/* Any thread: a log must be flushed at this time (wall clock, ms). */
void above_flush_due(struct node *n, int64_t at);
/* Control thread: this broker begins to lead the partition later than the metadata says, because its log had
 * to be recovered first. */
void above_led_late(struct node *n, const struct replica *p);
/* Any thread, with the log's lock: it needs a repair. */
void above_log_damaged(struct node *n);
/* Control thread: a log directory may have failed, or is cordoned. */
void above_directories_changed(struct node *n);

#endif
