#include "node/server/partitions/copies.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/fetch.h"
#include "base/arena.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/connection.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/partitions/fetch_read.h"

enum {
    CONNECT_MS = 2000,
    FETCH_MS = 10000,
    RESPONSE_MAX = 1 << 30, /* a batch may be as large as the topic allows */
    LAST_VERSION = 14       /* that has a replica id for those who are not followers */
};

struct peer {
    struct peer *next;
    int32_t id;
    struct client_connection connection; /* not open: it has failed */
};

struct copies {
    struct node *node;
    const struct image *image;
    struct peer *peers;
    struct arena arena; /* of the last response */
    const char *why;
};

struct copies *copies_open(struct node *n, const struct image *image) {
    struct copies *c = xcalloc(1, sizeof *c);
    c->node = n;
    c->image = image;
    arena_init(&c->arena, 2 * (size_t)RESPONSE_MAX);
    return c;
}

void copies_close(struct copies *c) {
    for (struct peer *p; (p = c->peers); free(p)) {
        c->peers = p->next;
        client_connection_close(&p->connection);
    }
    arena_free(&c->arena);
    free(c);
}

const char *copies_why(const struct copies *c) { return c->why; }

static struct client_connection *connection_to(struct copies *c, int32_t id) {
    struct peer *p = c->peers;
    while (p && p->id != id) p = p->next;
    if (p) return &p->connection;

    p = xcalloc(1, sizeof *p);
    p->id = id;
    p->next = c->peers;
    c->peers = p;
    client_connection_init(&p->connection, "repair", RESPONSE_MAX, c->node->network->to_brokers);

    const struct broker *b = image_broker(c->image, id);
    const char *listener = config_listeners(c->node->config)->inter_broker_name;
    const struct endpoint *at = b && !b->fenced ? broker_endpoint(b, listener) : NULL;
    if (!at) {
        snprintf(p->connection.why, sizeof p->connection.why, "it is not running");
        return &p->connection;
    }
    struct client_address address = {.port = at->port};
    snprintf(address.host, sizeof address.host, "%s", at->host);
    if (client_connection_open(&p->connection, &address, clock_mono_ms() + CONNECT_MS))
        client_connection_close(&p->connection);
    return &p->connection;
}

static enum copy_answer read_answer(struct copies *c, const struct fetch_response *response,
                                    struct repair_copy *copy) {
    c->why = kerr_name(response->error_code);
    if (response->error_code) return COPY_UNKNOWN;
    c->why = "a quota holds its answer back";
    if (response->responses_n != 1 || response->responses[0].partitions_n != 1) return COPY_UNKNOWN;

    const struct fetch_response_partition_data *data = response->responses[0].partitions;
    c->why = kerr_name(data->error_code);
    switch (data->error_code) {
    case KERR_NONE: break;
    case KERR_CORRUPT_MESSAGE: return COPY_NONE;
    case KERR_OFFSET_OUT_OF_RANGE: return COPY_OUT_OF_RANGE;
    default: return COPY_UNKNOWN;
    }
    if (data->records.len <= 0) return COPY_NONE;
    *copy = (struct repair_copy){data->records.p, (size_t)data->records.len, data->high_watermark};
    return COPY_GIVEN;
}

enum copy_answer copies_fetch(struct copies *c, int32_t broker, const struct replica *p, int64_t offset,
                              int32_t max_bytes, struct repair_copy *copy) {
    struct client_connection *connection = connection_to(c, broker);
    c->why = connection->why;
    int version =
        client_connection_is_open(connection) ? client_version(connection, API_FETCH, LAST_VERSION) : -1;
    if (version < 0) return COPY_UNKNOWN;

    struct fetch_request_fetch_partition partition;
    fetch_request_fetch_partition_init(&partition);
    partition.partition = p->index;
    partition.fetch_offset = offset;
    partition.partition_max_bytes = max_bytes;

    struct fetch_request_fetch_topic topic = {.topic = {p->topic->name, p->topic->name_len},
                                              .topic_id = p->topic->id,
                                              .partitions = &partition,
                                              .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.replica_id = FETCH_FOR_REPAIR;
    request.topics = &topic;
    request.topics_n = 1;

    struct fetch_response response;
    arena_reset(&c->arena);
    if (client_exchange(connection, API_FETCH, (int16_t)version, &request, &response, &c->arena,
                        clock_mono_ms() + FETCH_MS))
        return COPY_UNKNOWN;
    return read_answer(c, &response, copy);
}
