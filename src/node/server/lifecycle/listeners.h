/* Sets up a node's network: its loops, its listeners, and the security of its connections to other nodes. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_LISTENERS_H
#define OTTLA_NODE_SERVER_LIFECYCLE_LISTENERS_H

struct config;
struct node;
struct strbuf;

/* Creates the loops, without starting their threads. */
void node_create_loops(struct node *n);
/* Control thread: applies num.network.threads and num.io.threads. */
void node_resize_loops(struct node *n, const struct config *config);

/* These return 0, or an error with one line in *error. The listeners are bound, but accept nothing yet. */
int node_load_client_security(struct node *n, struct strbuf *error);
int node_bind_listeners(struct node *n, struct strbuf *error);

/* Tells the log and the supervisor that the node serves, and warns of listeners without protection. */
void node_announce_ready(const struct node *n);

#endif
