/* What the metadata says of the cluster's nodes, and no request of Kafka's tells a client: the part `layout`
 * of DescribeCauses. It also reports how this node was launched. It needs no active controller. */
#ifndef OTTLA_NODE_SERVER_CONTROL_LAYOUT_H
#define OTTLA_NODE_SERVER_CONTROL_LAYOUT_H

#include <stdbool.h>

struct describe_causes_response_layout;
struct image;
struct request;

/* On the request's thread. `out` borrows from the image and the request's memory; false: that is used up. */
bool layout_describe(struct request *r, const struct image *image,
                     struct describe_causes_response_layout *out);

#endif
