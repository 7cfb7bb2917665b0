#include "node/server/observe/symptoms/waiting_clients.h"

#include "base/container_of.h"
#include "base/io/net/socket.h"
#include "node/replica/replicas.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/throttle.h"
#include "node/server/node.h"
#include "node/server/observe/clients/complaints.h"
#include "node/server/observe/clients/experience.h"
#include "node/server/observe/events/symptoms.h"
#include "node/server/partitions/commit_wait.h"

enum { PARTS_MAX = 64 }; /* that are examined of one request */
enum { CLIENT_TIMEOUT_MS = 60000 };

struct tour {
    struct mail mail;
    struct request *request;
    void (*done)(struct request *r);
    int at; /* the index of a loop */
};

static void note_waiting_part(const struct request *r, const struct awaited *part) {
    const struct replica *replica = part->replica;
    complain_of_waiting(r, (struct kstr){replica->topic->name, replica->topic->name_len},
                        commit_wait_whom(part));
}

/* A throttled connection is not read, so it may stay for long after its client has gone. If its socket is
 * full, not even the close arrives. Once the quota may have been raised, the client is believed to wait only
 * until its request would time out. */
static bool sits_out_throttle(const struct connection *c) {
    if (!c->throttled || !c->throttle_symptom || socket_peer_ended(c->stream.fd)) return false;
    return !throttle_is_outdated(c) || loop_now(c->net->loop) - c->active_ms < CLIENT_TIMEOUT_MS;
}

static void note_connection(struct net *net, const struct connection *c) {
    if (sits_out_throttle(c)) symptoms_prolong(net->node->symptoms, c->throttle_symptom, loop_now(net->loop));

    /* Later requests wait for the first. */
    const struct request *r = c->first;
    if (!r || r->done || !experience_delay(r)) return;

    /* A request that hangs on a disk outlasts its connection, and its client has turned to another broker. */
    if (socket_peer_ended(c->stream.fd)) return;

    int left = PARTS_MAX;
    for (const struct awaited *part = r->awaited; part && left--; part = part->next)
        note_waiting_part(r, part);
    if (!r->awaited) complain_of_waiting(r, KSTR(""), -1);
}

static void visit_loop(struct mail *mail) {
    struct tour *tour = container_of(mail, struct tour, mail);
    struct network *network = tour->request->node->network;
    struct net *net = network->nets[tour->at++];
    for (const struct connection *c = net->oldest; c; c = c->newer) note_connection(net, c);

    if (tour->at < atomic_load(&network->nets_used))
        loop_post(network->nets[tour->at]->loop, mail);
    else
        request_resume(tour->request, tour->done);
}

void waiting_clients_note(struct request *r, void (*done)(struct request *r)) {
    struct tour *tour = request_alloc(r, sizeof *tour);
    *tour = (struct tour){.mail.deliver = visit_loop, .request = r, .done = done};
    loop_post(r->node->network->nets[0]->loop, &tour->mail);
}
