#include "client/pipeline.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "client/node_access.h"

static void pipeline_fail(struct pipeline *p, int err, const char *why) {
    if (p->err) return;
    p->err = err;
    p->why = arena_printf(p->arena, "%s", why);

    /* The next caller must not get the responses that are still due. */
    struct client_connection *connection = client_node_connection(p->client, p->node);
    if (connection) client_connection_close(connection);
    client_forget_addresses(p->client);
}

/* Connecting to another node may refresh the addresses, which closes the connection to one that has gone. */
static struct client_connection *find_connection(struct pipeline *p) {
    struct client_connection *connection = client_node_connection(p->client, p->node);
    if (!connection) pipeline_fail(p, OE_CLOSED, "the broker has left the cluster, or has a new address");
    return connection;
}

static int receive_oldest(void *ctx) {
    struct pipeline *p = ctx;
    struct client_connection *connection = find_connection(p);
    if (!connection) return p->err;

    void *response = p->responses[p->received % PIPELINE_DEPTH];
    int err = client_receive(connection, response, p->arena, clock_mono_ms() + p->timeout_ms);
    if (err)
        pipeline_fail(p, err, connection->why);
    else
        p->received++;
    return err;
}

/* A request into a connection that has ended meanwhile would count as one that may have arrived. */
static void connect_node(struct pipeline *p) {
    struct client_connection *kept = client_node_connection(p->client, p->node);
    if (kept && socket_peer_ended(kept->stream.fd)) client_connection_close(kept);

    int err = client_connect_node(p->client, p->node, clock_mono_ms() + p->timeout_ms);
    if (err) pipeline_fail(p, err, client_why(p->client));
}

void pipeline_send(struct pipeline *p, int16_t key, int16_t at_most, const void *request, void *response) {
    ASSERT(p->sent - p->received < PIPELINE_DEPTH);
    p->responses[p->sent++ % PIPELINE_DEPTH] = response;
    if (p->sent == 1) connect_node(p);

    struct client_connection *connection = p->err ? NULL : find_connection(p);
    if (!connection) return;

    int version = client_version(connection, key, at_most);
    int err = version;
    if (version >= 0) {
        const char *usual_id = connection->client_id;
        connection->client_id = client_id_for(p->client, connection, key);
        p->written++;
        err = client_send_behind(connection, key, (int16_t)version, request, clock_mono_ms() + p->timeout_ms,
                                 receive_oldest, p);
        connection->client_id = usual_id;
    }
    if (err) pipeline_fail(p, err, connection->why);
}

void pipeline_receive(struct pipeline *p) {
    if (!p->err && p->received < p->sent) receive_oldest(p);
}

void pipeline_finish(struct pipeline *p) {
    while (!p->err && p->received < p->sent) receive_oldest(p);
}
