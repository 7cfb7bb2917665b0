/* The secrets that no request can read, and so no copy has: users' passwords, delegation tokens, and the
 * receivers of alerts. Also quotas, which a link does not copy.
 *
 * Functions return a status (cluster.h), and need a survey. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_LOGINS_H
#define OTTLA_CLIENT_SERVICE_COPY_LOGINS_H

#include "client/service_copy/cluster.h"

/* Adds the users and the receivers as missing services, if the user may describe the cluster. */
int logins_list(struct service_cluster *cluster, struct service_list *services);
/* The same for those who have quotas. If the user may not see these, it adds a sentence that says so. */
int quotas_list(struct service_cluster *cluster, struct service_list *services);
/* Sets is_signed of each query that a token of its owner has signed. A broker reports that. Where it does
 * not, the user must be allowed to see the token. With `lists`, it adds the owners of the other tokens that
 * the user sees as missing services. The table may be NULL. */
int tokens_read(struct service_cluster *cluster, const struct state_table *queries, bool lists,
                struct service_list *services);

/* The signature of a query's body, as services/sql/continuous/rights.h makes it; "" after a failure. Pure. */
enum { TOKEN_SIGNATURE_SIZE = 48 };
void token_sign(struct kbytes hmac, struct kbytes body, char signature[TOKEN_SIGNATURE_SIZE]);

#endif
