/* The web process's schema registry: the store, the login that it uses, and what is remembered of users'
 * rights. Until somebody asks for a schema it has no connection, no thread and no state. */
#ifndef OTTLA_SERVICES_REGISTRY_SERVICE_H
#define OTTLA_SERVICES_REGISTRY_SERVICE_H

#include <stdatomic.h>

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "client/schemas/schema_store.h"
#include "kafka/config/config.h"
#include "services/host/services.h"
#include "services/host/users.h"
#include "services/http/request.h"

struct web_registry {
    const struct web_cluster *cluster;
    const char *login;    /* the prefix of the settings of its own login; NULL: it has none */
    int timeout_ms;       /* for the store's requests */
    struct mutex opening; /* protects the fields down to the next blank line */
    struct client_security *security;
    int64_t reload_ms;                  /* when to look at the files of its certificate again */
    struct schema_store *_Atomic store; /* may be read without the lock */

    /* Protects the fields down to the next blank line, which belong to services/registry/rights.c. */
    struct mutex lock;
    struct hashmap grants;
    enum { AUTHORIZER_UNKNOWN, AUTHORIZER_NONE, AUTHORIZER_MAYBE } authorizer;
    int64_t authorizer_ms; /* when that was found */

    /* Requests for ids in the present period; see registry_by_id_at_once. */
    _Atomic int64_t period, asked;
};

/* c and all, the web process's settings, outlive it. */
struct web_registry *web_registry_create(const struct web_cluster *c, const struct config_layer *all);
void web_registry_free(struct web_registry *w); /* w may be NULL */
/* The cluster as the web process itself reaches it, with that login. It borrows w. */
struct web_cluster web_registry_cluster(const struct web_registry *w);
/* On a worker. NULL: refused, because the web process has no login that it could use. */
struct schema_store *web_registry_store(struct web_request *q, struct registry_answer *a);

/* Answers GET /schemas/ids/{id} without waiting for anything, so the HTTP thread may call it. q->user is set,
 * but there is no client. false: the request is untouched, and needs a worker. */
bool registry_by_id_at_once(struct web_request *q);

#endif
