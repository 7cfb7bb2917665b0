/* What a node reports about itself when it registers, and its registration as a controller (KIP-919). From
 * metadata.version 3.7 on, each process sends its incarnation to the active controller until the metadata
 * shows it. Control thread, or before it runs. Source: ControllerRegistrationManager, QuorumFeatures. */
#ifndef OTTLA_NODE_SERVER_CONTROL_REGISTRATION_H
#define OTTLA_NODE_SERVER_CONTROL_REGISTRATION_H

#include "node/cluster/image/image.h"

struct node;
struct registration;

enum { NODE_FEATURES_MAX = 16 };
/* The features that this node supports; returns their number. */
int32_t node_features(const struct node *n, struct feature_range to[NODE_FEATURES_MAX]);

struct registration *registration_create(struct node *n);
void registration_destroy(struct registration *r); /* NULL is allowed */
/* The metadata has changed: registers again if it does not show this incarnation. */
void registration_look(struct registration *r);

#endif
