/* Answers that send a client to another node (KIP-951). A broker that has just stopped leading names the new
 * leader only after that one has had time to hear of it. A client that came earlier would be refused again,
 * and would then wait for its back-off. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_REDIRECT_H
#define OTTLA_NODE_SERVER_PARTITIONS_REDIRECT_H

struct request;

/* Network loop. Calls answer(r) when the new leader has heard of its leadership, perhaps now, with the newest
 * metadata in request_image. Calls gone(r) if the client leaves before that. */
void redirect(struct request *r, void (*answer)(struct request *r), void (*gone)(struct request *r));

#endif
