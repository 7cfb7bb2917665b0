/* Opens a node's metadata log with the settings of its configuration. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_METADATA_LOG_H
#define OTTLA_NODE_SERVER_LIFECYCLE_METADATA_LOG_H

struct directories;
struct node;
struct strbuf;

/* Replays the log into the image, and applies its dynamic configuration, quotas and ACLs. Call it before the
 * control thread starts. 0, or an error with one line in *error. */
int node_open_metadata_log(struct node *n, const struct directories *dirs, struct strbuf *error);

#endif
