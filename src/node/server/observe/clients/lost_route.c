#include "node/server/observe/clients/lost_route.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "node/cluster/image/image.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/observe/events/symptoms.h"

enum {
    RUN_PAUSE_MS = 15000, /* ends a run of lookups */
    RUN_LEAST = 8,
    RUN_INTERVAL_MS = 3000, /* on average; a client that asks less often may only be refreshing */
    SILENT_LEAST_MS = 15000,
    NOTICE_MS = 75000, /* that a client may take to give up a connection whose packets are dropped */
};

/* Counts the lookup. True: the client seems to be searching for a broker. */
static bool count_lookup(struct connection *c, int64_t now_ms) {
    if (!c->lookups || now_ms - c->last_lookup_ms > RUN_PAUSE_MS) {
        c->lookups = 0;
        c->first_lookup_ms = now_ms;
    }
    c->lookups++;
    c->last_lookup_ms = now_ms;

    bool was_content = c->is_remembered && c->first_lookup_ms - c->served_since_ms > RUN_PAUSE_MS;
    return was_content && c->lookups >= RUN_LEAST &&
           now_ms - c->first_lookup_ms < c->lookups * RUN_INTERVAL_MS;
}

void lost_route_note_lookup(struct request *r, const struct destinations *to) {
    struct connection *c = r->conn;
    int64_t now_ms = loop_now(r->net->loop);
    if (!c || !to->n || !count_lookup(c, now_ms)) return;

    struct absentee client = {.searching_ms = now_ms - c->first_lookup_ms};
    for (int32_t i = 0; i < to->n && i < ARRIVAL_BROKERS; i++)
        if (to->ids[i] != r->node->id) destinations_add(&client.others, to->ids[i]);
    if (!client.others.n || !client.searching_ms || !arrivals_take_turn(r->node->network->arrivals, now_ms))
        return;

    snprintf(client.listener, sizeof client.listener, "%s", request_listener(r));
    snprintf(client.host, sizeof client.host, "%s", request_host(r));
    snprintf(client.client_id, sizeof client.client_id, "%s", c->client_id ?: "");
    r->node->hooks->client_is_absent(r->node, &client);
}

void lost_route_judge(struct node *node, const struct absentee *client, int32_t broker, int64_t silent_ms) {
    if (silent_ms < SILENT_LEAST_MS) return;

    /* A silence that began long before the search, or well after it, is not its reason. */
    int64_t earlier_ms = silent_ms - client->searching_ms;
    if (earlier_ms > NOTICE_MS || earlier_ms < -RUN_INTERVAL_MS) return;

    struct image *image = node_image(node);
    const struct broker *b = image_broker(image, broker);
    const struct endpoint *endpoint = b && !b->fenced ? broker_endpoint(b, client->listener) : NULL;
    if (endpoint) {
        char text[SYMPTOM_DETAIL];
        snprintf(
            text, sizeof text,
            "keeps being sent to %.100s:%d (listener %s), but broker %d has heard nothing from that host "
            "for %lld s; check the firewalls and proxies in between",
            endpoint->host, endpoint->port, client->listener, broker, (long long)(silent_ms / 1000));

        struct event e = event_new(EVENTS_CONNECTION, "lost-route");
        e.broker = broker;
        e.client = kstr_of(client->client_id);
        e.host = kstr_of(client->host);
        e.detail = kstr_of(text);
        symptoms_note(node->symptoms,
                      &(struct occurrence){SYMPTOM_REFUSED, ACTIVITY_CONNECT, e, clock_mono_ms()});
    }
    image_unref(image);
}
