/* What both telemetry APIs need: how client_metrics.h identifies a connection. Loop thread. */
#ifndef OTTLA_NODE_SERVER_NETWORK_TELEMETRY_H
#define OTTLA_NODE_SERVER_NETWORK_TELEMETRY_H

#include "node/server/network/connection.h"
#include "node/server/node.h"
#include "node/server/observe/telemetry/client_metrics.h"

static inline struct client_metrics_who telemetry_who(const struct request *r) {
    struct client_metrics_who who = {.client_id = r->client_id};
    if (!r->conn) return who;
    who.software_name = r->conn->software_name;
    who.software_version = r->conn->software_version;
    who.address = r->conn->peer.host;
    who.port = r->conn->peer.port;
    return who;
}

/* The client instance ends with this connection, if the request has created it. */
static inline void telemetry_owns(const struct request *r, const struct uuid *instance, bool made) {
    if (made && r->conn) r->conn->client_instance = *instance;
}

#endif
