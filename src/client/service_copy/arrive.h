/* Puts copied services into a cluster whose topics have become writable: after a restore, a promotion or a
 * failover. Connectors and queries arrive held (records.h), and alerts wait in the store, until resume.h
 * starts them. Share groups get their positions at once, and views and declared columns apply at once.
 *
 * 1. The cluster keeps its own services. Only a held one of the same origin is replaced, as in a fail-back.
 * 2. A position is written before its service, and is never ahead of the records.
 * 3. Whatever does not arrive, or arrives in part, is named in a warning.
 * 4. Every step can be repeated. A service leaves the store only when it has arrived, or never will. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_ARRIVE_H
#define OTTLA_CLIENT_SERVICE_COPY_ARRIVE_H

#include "client/service_copy/cluster.h"

#define RESUME_COMMAND "ottla cluster resume"

struct arrival {
    struct service_cluster *cluster;
    bool dry_run; /* it changes nothing, and assumes that the topics will be there */

    /* The result, which adds up. */
    int arrived[SERVICE_KINDS];
};

/* Both survey the cluster, and return a status (cluster.h). After a failure, others may have arrived. */

/* For a sorted list. It sets is_stored of each service that may arrive at a later try, and clears it of the
 * others. */
int services_arrive(struct arrival *arrival, struct service_list *services);
/* For the services in the store of this link or of STORE_RESTORE, or of all (NULL). Of a link that has not
 * ended, it takes only those whose topics are writable. With `all_are_due`, it does not ask about that. */
int services_arrive_from_store(struct arrival *arrival, const char *link, bool all_are_due);

/* Makes the store hold, for this link, those of the services that have is_stored. Returns a status. */
int services_keep_in_store(struct service_cluster *cluster, const char *link, struct service_list *services);

/* "2 connectors, 1 continuous query": those that wait to be resumed; "" if none does. Returns text. */
enum { ARRIVAL_TEXT = 200 };
char *arrival_words(const int counts[SERVICE_KINDS], char text[ARRIVAL_TEXT]);

#endif
