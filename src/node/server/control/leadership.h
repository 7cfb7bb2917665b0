/* What the metadata says about who should lead: the part `leadership` of DescribeCauses. A broker works it
 * out, because its client may not see all topics. It needs no active controller. */
#ifndef OTTLA_NODE_SERVER_CONTROL_LEADERSHIP_H
#define OTTLA_NODE_SERVER_CONTROL_LEADERSHIP_H

#include <stdbool.h>

struct describe_causes_request;
struct describe_causes_response_leadership;
struct request;

/* On the request's thread, for a client that may describe the cluster. `out` borrows from the request's image
 * and memory; false: that is used up. */
bool leadership_describe(struct request *r, const struct describe_causes_request *in,
                         struct describe_causes_response_leadership *out);

#endif
