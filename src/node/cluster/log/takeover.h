/* Decides whether ottla can continue directories on which it has never run. It only reads, so Apache Kafka
 * finds them unchanged after a refusal, and may even be running on them. Any thread; calls only `fs`. */
#ifndef OTTLA_NODE_CLUSTER_LOG_TAKEOVER_H
#define OTTLA_NODE_CLUSTER_LOG_TAKEOVER_H

#include <stdbool.h>

struct config;
struct config_node;
struct directories;
struct fs;
struct image;

/* Returns NULL, or a line that says why not and what to do (free it). settings may be NULL. */
char *takeover_find_obstacle(const struct directories *d, const struct config *settings);
/* Has ottla already run on this node's directories? */
bool takeover_is_done(struct fs *fs, const struct config_node *node);
/* The metadata as far as the files have it, committed or not, with a reference. NULL: it cannot be replayed,
 * which only a start can repair or judge. */
struct image *takeover_read_image(const struct directories *d);

#endif
