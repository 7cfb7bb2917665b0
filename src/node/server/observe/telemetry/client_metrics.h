/* Client metrics (KIP-714): which client pushes what and how often, and a store of the last values that each
 * client has pushed, for the metrics that this node shows.
 *
 * Subscriptions are the CLIENT_METRICS configurations. A client that asks for its subscription gets an
 * instance: its identity, the union of the matching subscriptions, and their id, a checksum over them, which
 * a push must name. An instance ends with the connection that created it, or after three intervals without
 * news (at least a minute), or when there are more than 16,384 and it is the one that was heard from least
 * recently.
 *
 * Any thread. Bounded: instances, series of an instance, bytes of all values. Reference:
 * ClientMetricsManager, ClientMetricsInstance. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_TELEMETRY_CLIENT_METRICS_H
#define OTTLA_NODE_SERVER_OBSERVE_TELEMETRY_CLIENT_METRICS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/kstr.h"
#include "base/uuid.h"
#include "node/server/observe/telemetry/otlp.h"

struct client_metrics;
struct image;

struct client_metrics_who { /* NULL or null: not known, which matches no pattern */
    struct kstr client_id;
    const char *software_name, *software_version, *address;
    int port;
};

struct client_subscription {
    int32_t id, interval_ms;
    struct kstr *metrics; /* in the arena */
    int32_t metrics_n;
};

struct client_push {
    struct uuid instance;
    int32_t subscription;
    bool terminating;
    int8_t compression;
    int64_t size, max_size; /* telemetry.max.bytes */
};

struct client_metrics *client_metrics_create(uint64_t seed);
void client_metrics_destroy(struct client_metrics *m);
/* Control thread: the subscriptions of an image. */
void client_metrics_configure(struct client_metrics *m, const struct image *image);
/* Is there a subscription? */
bool client_metrics_wanted(struct client_metrics *m);

/* GetTelemetrySubscriptions: a zero *instance becomes a new id. Returns a Kafka error code; 0: *to is filled
 * in. *made: the instance now belongs to this connection. now_ms: wall clock. */
int16_t client_metrics_subscribe(struct client_metrics *m, const struct client_metrics_who *who,
                                 struct uuid *instance, int64_t now_ms, struct arena *a,
                                 struct client_subscription *to, bool *made);
/* PushTelemetry: may the client push now, and is it what it was asked for? 0: read the payload. */
int16_t client_metrics_push(struct client_metrics *m, const struct client_metrics_who *who,
                            const struct client_push *push, int64_t now_ms, bool *made);
/* The decoded payload; NULL: it could not be decoded. */
void client_metrics_store(struct client_metrics *m, const struct uuid *instance, int64_t now_ms,
                          const struct otlp_points *points);
/* The connection that created the instance has closed. */
void client_metrics_left(struct client_metrics *m, const struct uuid *instance);

/* What is known of a client; borrowed during the call. */
struct client_metrics_value {
    struct uuid instance;
    const char *client_id, *software_name, *software_version, *address; /* "" when not known */
    const char *name, *labels; /* as in otlp.h; the client's own labels come in addition */
    double value;
    bool total;      /* a counter: deltas were added up since the instance began */
    int64_t time_ms; /* when it was pushed */
};
/* Calls `see` for all stored values, with the lock held: it must be short and not call back. */
void client_metrics_each(struct client_metrics *m,
                         void (*see)(void *ctx, const struct client_metrics_value *v), void *ctx);

#endif
