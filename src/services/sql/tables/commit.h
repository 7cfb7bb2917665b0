/* Stores the rows of a transaction, all or none. Rows that are one batch for one partition are that by
 * themselves. All others take a Kafka transaction, whose id begins with SQL_TRANSACTIONAL_PREFIX unless a
 * processor runs it. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_TABLES_COMMIT_H
#define OTTLA_SERVICES_SQL_TABLES_COMMIT_H

#include "client/consumer/processor.h"
#include "services/sql/tables/table.h"
#include "services/sql/tables/tables.h"

enum {
    SQL_TRANSACTION_TIMEOUT_MS = 60000
}; /* as Java's producer; it begins with the commit, not with BEGIN */

/* The offsets that are stored together with the rows. */
struct sql_progress {
    struct processor *processor;
    const struct producer_offset *offsets;
    int offsets_n;
};

/* Zeroed, with the cluster set, it is ready. The rest is created when it is first needed. */
struct sql_committer {
    struct sql_cluster *cluster;
    struct client *client;
    struct producer *idempotent, *transactional;
    char warning[512]; /* see sql_tables_commit_warning; "": none */
};

void sql_committer_free(struct sql_committer *committer);
/* This is sql_tables_commit (progress NULL) or sql_tables_commit_progress. */
int sql_committer_store(struct sql_committer *committer, const struct sql_pending_row *newest,
                        const struct sql_progress *progress, struct sql_error *error);

#endif
