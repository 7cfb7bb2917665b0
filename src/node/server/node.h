/* A node: everything that belongs to one `ottla server` process, created and stopped in order. */
#ifndef OTTLA_NODE_SERVER_NODE_H
#define OTTLA_NODE_SERVER_NODE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/io/thread.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"

struct access;
struct client_metrics;
struct control;
struct coordinators;
struct format;
struct image_delta;
struct event_log;
struct network;
struct node_dirs;
struct partitions;
struct producer_ids;
struct recorder;
struct shares;
struct topic_errors;
struct validator;
struct workers;

struct node_endpoint { /* an advertised listener, with the port that was bound */
    const char *listener, *host;
    int port;
    int16_t protocol;
    bool controller; /* for other nodes and for operators; not part of the broker's registration */
};

struct node {
    struct config *config;      /* the configuration of the start: for keys that cannot change at run time */
    struct config_cell current; /* the configuration in force: node_config() */
    int32_t id;
    bool is_broker, is_controller; /* process.roles */
    char cluster_id[128];
    uint64_t seed;
    struct node_endpoint *endpoints;
    int endpoints_n;
    struct workers *workers;
    /* the active controller, or the node that is about to become it; -1: not known */
    _Atomic int32_t controller_id;
    _Atomic int64_t broker_epoch;   /* of the current registration; -1: not registered yet. Control thread */
    _Atomic int16_t kraft_version;  /* control thread: rises once at most */
    _Atomic int64_t broker_gone_ms; /* when one was fenced or unregistered last; monotonic, 0: never */
    struct format *format;          /* this is the node's first start; NULL: not */
    struct mutex image_lock;
    struct image *image;

    /* The parts, each with the header of its folder. */
    struct access *access; /* NULL: there is no authorizer */
    struct client_metrics *client_metrics;
    struct event_log *event_log;
    struct network *network;
    struct node_dirs *dirs;
    struct control *control;
    struct producer_ids *producer_ids;
    struct topic_errors *topic_errors; /* of streams groups */
    struct partitions *partitions;
    struct coordinators *coordinators;
    struct shares *shares;
    struct recorder *recorder;
    struct validator *validator;
};

struct logdir;
struct strbuf;

/* Control thread: the running parts apply the configuration that is in force (node_config). */
void node_reconfigure(struct node *n);

/* Any thread: the configuration that is in force, with a reference (config_unref). */
static inline struct config *node_config(struct node *n) { return config_cell_get(&n->current); }

/* Opens the directories, loads the metadata, listens. A node that is the only voter serves when this returns.
 * Any other continues on the control thread: it finds the controller, fetches the metadata, registers, and
 * serves once it is unfenced. NULL with one line in *error; then nothing is left running. Takes over the
 * caller's reference to config. */
struct node *node_start(struct config *config, struct strbuf *error);
/* A clean stop: other brokers take over the partitions that this node leads, if there are any; no new
 * connections are accepted, running requests end, everything is flushed, and the directories are marked
 * clean. */
void node_stop(struct node *n);

/* Control thread; server/control/broker_life calls them. The metadata is there: replicas are opened. The
 * broker is unfenced: clients are let in. */
void node_open_broker(struct node *n);
void node_serve_broker(struct node *n);

/* May the directory be closed as after a clean stop? */
bool node_may_close(const struct node *n, const struct logdir *d);

/* Any thread: the newest metadata, with a reference (image_unref). */
struct image *node_image(struct node *n);
/* Control thread: sets the metadata without publishing it (at the start). Takes its own reference. */
void node_set_image(struct node *n, struct image *image);
/* Control thread: a commit has changed the metadata. Makes it visible to every thread before it returns. */
void node_publish(struct node *n, const struct image_delta *delta);
/* The latest metadata.version that may be finalized here (unstable.feature.versions.enable). */
int16_t node_latest_mv(const struct node *n);
/* The endpoint of a listener, for answers on connections that came through it; NULL: it is not advertised. */
const struct node_endpoint *node_endpoint(const struct node *n, const char *listener);

#endif
