/* The thread that keeps the key indexes of this node's replicas up to date (node/storage/keys/key_index.h).
 * It starts with the first index, and looks only at the replicas that have one. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_KEY_INDEXER_H
#define OTTLA_NODE_SERVER_PARTITIONS_KEY_INDEXER_H

struct key_indexer;
struct node;
struct replica;

struct key_indexer *key_indexer_create(struct node *n);
/* A client searches the replica: it gets an index, unless ottla.key.index.retention.ms is 0. Any thread that
 * may block. */
void key_indexer_want(struct key_indexer *x, struct replica *p);
/* Takes the replica on if its log has an index, as from an earlier run. Any thread. */
void key_indexer_adopt(struct key_indexer *x, struct replica *p);
/* Ends the thread, and lets go of the replicas; none is taken on afterwards. NULL is allowed, in both. */
void key_indexer_stop(struct key_indexer *x);
void key_indexer_destroy(struct key_indexer *x);

#endif
