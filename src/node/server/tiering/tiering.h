/* Tiered storage on a broker (KIP-405): closed segments are copied to an object store, and deleted from the
 * disk sooner than the topic's retention says. README.md has the design.
 *
 * node->tiering is NULL unless remote.log.storage.system.enable is set. It is created before the listeners
 * and the replicas, and freed after them. */
#ifndef OTTLA_NODE_SERVER_TIERING_TIERING_H
#define OTTLA_NODE_SERVER_TIERING_TIERING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/strbuf.h"

struct image;
struct image_delta;
struct node;
struct object_store;
struct remote_segments;
struct replicas;
struct tiering;

/* Sets node->tiering, and starts nothing. 0, or OE_INVALID with a line in *error. */
int tiering_create(struct node *node, struct strbuf *error);
/* Control thread, when the replicas are open: starts the threads. */
void tiering_start(struct tiering *t, struct replicas *replicas);
/* Control thread: the metadata has changed, and the replicas know. */
void tiering_metadata_changed(struct tiering *t, const struct image_delta *delta);
/* On the same thread, before any part of that change is published. */
void tiering_metadata_will_change(struct tiering *t);
/* A broker without tiered storage must not open the replicas of tiered topics: it could serve only a part of
 * their records. 0, or OE_INVALID with a line in *error. */
int tiering_check_topics(const struct node *node, const struct image *image, struct strbuf *error);
/* Control thread of such a broker: logs an error if it gets one while it runs. */
void tiering_warn_of_topics(const struct node *node, const struct image_delta *delta);

/* The steps of a stop; each takes NULL. The first cancels all calls of the store, also those of readers. The
 * second ends the threads, after the control thread has ended. */
void tiering_cancel(struct tiering *t);
void tiering_stop(struct tiering *t);
void tiering_destroy(struct tiering *t);

/* Any thread. Both live as long as `t`. */
struct remote_segments *tiering_segments(struct tiering *t);
struct object_store *tiering_store(struct tiering *t);

/* Waits until this node's image has all that the controller had committed when the call began. Whoever
 * deletes something calls this first: a node that is cut off may have lost its leadership, or may not know
 * of a new topic or a longer retention. So does whoever moves a local start: a node that hears late that
 * tiering was off lets the log start there. Blocks. 0, or an error with a line in *problem. */
int tiering_await_controller(struct tiering *t, struct strbuf *problem);

#endif
