/* Key and trust stores whose files change while the node runs: they are reloaded within seconds, because
 * other programs renew certificates. Nothing runs on a node without TLS. */
#ifndef OTTLA_NODE_SERVER_CONTROL_STORES_WATCH_H
#define OTTLA_NODE_SERVER_CONTROL_STORES_WATCH_H

struct node;
struct stores_watch;

/* Before the control thread runs; NULL: there is nothing to watch. */
struct stores_watch *stores_watch_start(struct node *n);
/* The control thread has ended. */
void stores_watch_stop(struct stores_watch *w);
/* When the workers have ended, too. */
void stores_watch_free(struct stores_watch *w);

#endif
