/* Starts and stops a node. start.c and stop.c have the order of the steps. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_LIFECYCLE_H
#define OTTLA_NODE_SERVER_LIFECYCLE_LIFECYCLE_H

struct config;
struct directories;
struct node;
struct strbuf;

/* Opens the directories, loads the metadata, listens. A node that is the only voter serves when this returns.
 * Any other continues on the control thread: it finds the controller, fetches the metadata, registers, and
 * serves once it is unfenced. NULL with one line in *error; then nothing is left running. Takes over the
 * caller's reference to config. */
struct node *node_start(struct config *config, struct strbuf *error);
/* Would node_start refuse these settings? Only in a dry run (base/io/dry_run.h). dirs: what directories_check
 * has accepted; NULL: the metadata is not looked at. 0, or an error with one line in *error. */
int node_dry_run(struct config *config, const struct directories *dirs, struct strbuf *error);

/* A clean stop: other brokers take over the partitions that this node leads, if there are any; no new
 * connections are accepted, running requests end, everything is flushed, and the directories are marked
 * clean. */
void node_stop(struct node *n);

#endif
