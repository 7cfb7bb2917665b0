/* The peers: the other web processes of the cluster, to which requests for their consumer instances are
 * passed on.
 *
 * Either ottla.rest.peers lists them, or they find each other: a web process that has instances is a member
 * of the group __ottla_doors, with its address in its client id. Whoever may read all groups can join that
 * one, so an announcement proves nothing. It counts only if its address is on this machine or on a broker's.
 * Where users log in, requests carry their passwords: there it must be HTTPS too, with that host's
 * certificate.
 *
 * Any thread. */
#ifndef OTTLA_SERVICES_REST_V2_PEERS_H
#define OTTLA_SERVICES_REST_V2_PEERS_H

#include "base/io/worker.h"
#include "services/host/settings.h"
#include "services/host/users.h"
#include "base/io/waiting.h"

#define WEB_PEERS_GROUP "__ottla_doors"

struct http_client;
struct web_peers;

/* What it points to outlives the peers. */
struct web_peers_options {
    struct workers *workers;
    struct waiting *waiting;
    struct web_users *users;
    const struct web_cluster *cluster; /* as its visitors reach it */
    struct web_cluster own;            /* and with the web process's own login */
    const struct web_settings *settings;
    /* The listener that others should use; host: a name of this machine if it listens everywhere. */
    const char *host;
    int port;
    bool is_secure, is_everywhere;
};

struct web_peer_list {
    int n;
    bool has_self; /* peers can find this one, or never will */
    char urls[WEB_PEERS_MAX][WEB_PEER_URL];
};

/* Asks nobody until it is used. */
struct web_peers *web_peers_create(const struct web_peers_options *o);
/* After the waiting and the workers have ended. NULL is allowed. */
void web_peers_free(struct web_peers *peers);

/* Random, for as long as the process lives. */
uint64_t web_peers_own_id(const struct web_peers *peers);
/* Peers pass requests on only if this is equal: they let the same people in, with the same rights. */
uint64_t web_peers_kind(const struct web_peers *peers);

/* Neither of these blocks. */
void web_peers_announce(struct web_peers *peers);
void web_peers_withdraw(struct web_peers *peers);

/* The others as they are now; blocks. false: the cluster does not say, and the list is the last one known. */
bool web_peers_ask(struct web_peers *peers, struct web_peer_list *list);
/* Where an instance was found last; its key is a digest of its names. false: not known. url NULL: forget
 * it. */
bool web_peers_recall(struct web_peers *peers, uint64_t key, char url[WEB_PEER_URL]);
void web_peers_remember(struct web_peers *peers, uint64_t key, const char *url);
/* The client for requests to the peer at that URL, which use no proxy. Blocks the first time with HTTPS. If
 * the settings for that are wrong, the log says so, and the requests fail. */
struct http_client *web_peers_http(struct web_peers *peers, const char *url);

#endif
