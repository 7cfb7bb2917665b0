/* Asks the cluster who the session's user is, and what that user may do with a topic. An ottla broker answers
 * without logging a denial, and also for a topic that does not exist. Any thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_TABLES_ACCESS_H
#define OTTLA_SERVICES_SQL_TABLES_ACCESS_H

#include "kafka/wire/acl.h"
#include "services/sql/tables/cluster.h"

enum { SQL_PRINCIPAL_SIZE = 512 };

struct sql_access {
    int32_t operations;                 /* bits of enum acl_operation; all, if the cluster does not tell */
    char principal[SQL_PRINCIPAL_SIZE]; /* empty if the cluster does not tell, as Apache Kafka */
    bool has_acls;                      /* the cluster is known to have an authorizer */
    bool has_catalog;                   /* the topic is the catalog, and is known to exist */
};

int sql_access_ask(struct sql_cluster *cluster, const char *topic, struct sql_access *access,
                   struct sql_error *error);

static inline bool sql_access_allows(const struct sql_access *access, enum acl_operation operation) {
    return access->operations & 1 << operation;
}

#endif
