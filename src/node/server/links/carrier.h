/* Private to links/. The carrier of a link copies its source's services into this cluster's store
 * (src/client/service_copy/README.md). It is a task of its own, so that a slow state topic delays no commit.
 * The driver starts it only for a source that has the topics of services. */
#ifndef OTTLA_NODE_SERVER_LINKS_CARRIER_H
#define OTTLA_NODE_SERVER_LINKS_CARRIER_H

#include "client/service_copy/cluster.h"
#include "node/server/links/work.h"

/* ---- for the driver ---- */

struct carrier;

struct carrier *carrier_create(void);
/* After work_read_source: starts the task if it is needed. Fails if the task has been failing for a while.
 * asks_source: it also asks what the source calls the connectors' topics. */
bool carrier_follow(struct carrier *carrier, struct work *w, bool asks_source);
/* Ends the task, without waiting for it. */
void carrier_release(struct carrier *carrier, struct links *links);

/* ---- for the verbs; the task's thread ---- */

/* The source or this cluster, reached by a task's connections. It must not be moved. */
struct link_cluster {
    struct service_cluster services;
    struct work *work;
    bool is_source;
};

/* Sends nothing yet. The source must be open while it is used. */
void link_cluster_open(struct link_cluster *cluster, struct work *w, bool is_source);
void link_cluster_close(struct link_cluster *cluster);

/* After progress_gather: brings this cluster's share groups back to where these mirrors were cut, or they
 * would skip the records that take those offsets. A step (work.h). */
bool carrier_limit_shares(struct work *w, const struct linked_topic *const *rewinding, int32_t n);

/* For work_read_source: brings w->worker_topics up to date. A failure is logged, and holds up no mirror. */
void carrier_find_worker_topics(struct work *w);
/* What the link copies. The source has been surveyed. */
struct service_selection carrier_selection(struct link_cluster *source);
/* Reads the services that the link copies into an empty list. Returns a status
 * (client/service_copy/cluster.h). */
int carrier_read(struct link_cluster *source, struct service_list *services);
/* Is the store of any use for these? Names of users alone do not justify a topic. */
bool carrier_needs_store(const struct work *w, const struct service_list *services);
/* Waits some seconds at most until the mirrors have the records that these services have written, and stores
 * them. Returns a status. */
int carrier_store_soon(struct link_cluster *own, struct service_list *services);

#endif
