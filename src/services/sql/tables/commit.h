/* Stores the rows of a transaction, all or none. Rows that are one batch for one partition are that by
 * themselves. All others take a Kafka transaction, whose id begins with SQL_TRANSACTIONAL_PREFIX unless the
 * caller has claimed one. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_TABLES_COMMIT_H
#define OTTLA_SERVICES_SQL_TABLES_COMMIT_H

#include "client/producer/producer.h"
#include "services/sql/tables/table.h"
#include "services/sql/tables/tables.h"

#define SQL_TRANSACTIONAL_PREFIX "ottla-sql-"

/* Zeroed, with the cluster set, it is ready. The rest is made when it is first needed. */
struct sql_committer {
    struct sql_cluster *cluster;
    struct client *client;
    struct producer *idempotent, *transactional, *claimed;
    char *claimed_id;
    char warning[512]; /* see sql_tables_commit_warning; "": none */
};

void sql_committer_free(struct sql_committer *committer);
/* These are sql_tables_claim, sql_tables_commit (progress NULL) and sql_tables_commit_progress. */
int sql_committer_claim(struct sql_committer *committer, const char *transactional_id,
                        struct sql_error *error);
int sql_committer_store(struct sql_committer *committer, const struct sql_pending_row *newest,
                        const struct sql_progress *progress, struct sql_error *error);

#endif
