/* The rights that a request needs before its handler may see it: a table, in the order in which Apache Kafka
 * asks for them. A request that names what its sender may not touch is refused as a whole. From a list, only
 * the denied items are taken; the handler does the rest, and its answer gets their errors when it leaves.
 *
 * The handler makes the checks that a row cannot express (node/server/network/security/access.h): rights that
 * depend on what is asked for, names that are found by ids, lists of which only the visible part is shown.
 * Source: KafkaApis, ControllerApis, and getErrorResponse of the requests. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_RIGHTS_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_RIGHTS_H

#include "base/uuid.h"
#include "node/server/network/security/access.h"

/* For a topic that the request names, or, if id is not NULL, has the id of. 0 or the error for the answer:
 * TOPIC_AUTHORIZATION_FAILED, or UNKNOWN_TOPIC_ID, because nobody may touch a topic before its name can be
 * asked for. uses: how often the request is about the topic. */
int16_t rights_on_topic(struct request *r, enum acl_operation op, const struct uuid *id, struct kstr name,
                        int32_t uses);
/* The cluster's authorized operations, as a response has them; 0 if the sender may not see them. */
int32_t rights_cluster_operations(struct request *r);

/* Loop thread, with an authorizer. in: the decoded request, from whose lists denied items are taken. False:
 * it has been answered. */
bool rights_admit(struct request *r, void *in);
/* The answer with the errors of the items that were taken (r->denied); NULL: no memory. */
const void *rights_tell(struct request *r, const void *out);

#endif
