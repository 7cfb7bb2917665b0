/* The configuration in force on a running node: that of its start, overlaid by the dynamic values that the
 * metadata holds for all brokers and for this one (DynamicBrokerConfig, DynamicConfigPublisher). */
#ifndef OTTLA_NODE_SERVER_CONTROL_DYNAMIC_CONFIG_H
#define OTTLA_NODE_SERVER_CONTROL_DYNAMIC_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/config/config.h"

struct arena;
struct config_set;
struct image;
struct image_delta;
struct node;

/* Control thread (or before it runs): puts the image's values in force. If they break a rule that involves
 * several keys, the former values stay, with a line in the log. */
void dynamic_config_load(struct node *n, const struct image *image);
/* Control thread: the same if the delta changes them. Returns whether it does. */
bool dynamic_config_apply(struct node *n, const struct image_delta *delta);

/* The entries of a set (NULL: none) as pairs, in the arena; they point into the set. NULL: the arena is full.
 * The keys of links are left out: they are no settings, and nothing that is built from pairs may show
 * them. */
struct config_pair *config_set_pairs(const struct config_set *set, struct arena *a, int32_t *count);

#endif
