/* The other doors of the cluster, to which requests for their consumer instances are passed on.
 *
 * Either ottla.rest.peers lists them, or they find each other: a door that has instances is a member of the
 * group __ottla_doors, with its address in its client id. Whoever may read all groups can join that one, so
 * an announcement proves nothing. It counts only if its address is on this machine or on a broker's. Where
 * users log in, requests carry their passwords: there it must be HTTPS too, with that host's certificate.
 *
 * Any thread. */
#ifndef OTTLA_SERVICES_REST_V2_DOORS_H
#define OTTLA_SERVICES_REST_V2_DOORS_H

#include "base/io/worker.h"
#include "services/host/settings.h"
#include "services/host/users.h"
#include "services/host/waiting.h"

#define DOORS_GROUP "__ottla_doors"

struct doors;
struct tls_cell;

/* What it points to outlives the doors. */
struct doors_options {
    struct workers *workers;
    struct waiting *waiting;
    struct web_users *users;
    const struct web_cluster *cluster; /* as its visitors reach it */
    struct web_cluster own;            /* and with the door's own login */
    const struct web_settings *settings;
    /* The listener that others should use; host: a name of this machine if it listens everywhere. */
    const char *host;
    int port;
    bool is_secure, is_everywhere;
};

struct door_list {
    int n;
    bool has_self; /* other doors can find this one, or never will */
    char urls[DOORS_MAX][DOOR_URL];
};

/* Asks nobody until it is used. */
struct doors *doors_create(const struct doors_options *o);
/* After the waiting and the workers have ended. NULL is allowed. */
void doors_free(struct doors *d);

/* Random, for as long as the process lives. */
uint64_t doors_own_id(const struct doors *d);
/* Doors pass requests on only if this is equal: they let the same people in, with the same rights. */
uint64_t doors_kind(const struct doors *d);

/* Neither of these blocks. */
void doors_announce(struct doors *d);
void doors_withdraw(struct doors *d);

/* The others as they are now; blocks. false: the cluster does not say, and the list is the last one known. */
bool doors_ask(struct doors *d, struct door_list *list);
/* Where an instance was found last; its key is a digest of its names. false: not known. url NULL: forget
 * it. */
bool doors_recall(struct doors *d, uint64_t key, char url[DOOR_URL]);
void doors_remember(struct doors *d, uint64_t key, const char *url);
/* For doors with HTTPS; blocks the first time. NULL: the settings are wrong, which the log says. */
struct tls_cell *doors_tls(struct doors *d);

#endif
