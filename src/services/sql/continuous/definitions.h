/* The continuous queries of a cluster, as one session or one supervisor has read them from their topic.
 * services/sql/stored/queries.h has the records. One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_DEFINITIONS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_DEFINITIONS_H

#include "services/sql/stored/queries.h"
#include "services/sql/tables/cluster.h"

/* Zeroed, with the cluster set, it is ready. */
struct sql_definitions {
    struct sql_cluster *cluster;
    struct sql_queries all;
    bool has_topic;
    bool is_mirror; /* they are another cluster's, and must not be run */

    /* private */
    struct state_table *table; /* NULL until it is needed */
    uint64_t version;          /* the version of the table that `all` was loaded from */
};

void sql_definitions_free(struct sql_definitions *definitions);
/* Reads on to the end. If anything has changed, the earlier definitions are freed. */
int sql_definitions_read(struct sql_definitions *definitions, struct sql_error *error);
/* The first one; NULL: there is none. */
const struct sql_definition *sql_definitions_by_name(const struct sql_definitions *definitions,
                                                     const char *name);
const struct sql_definition *sql_definitions_by_id(const struct sql_definitions *definitions, const char *id);

/* ---- changing. After the error 58030, the records may be stored nevertheless ---- */

/* As state_topic_prepare. Fails with 55000 if retention would delete the queries. */
int sql_definitions_prepare(struct sql_definitions *definitions, struct state_message *warning,
                            struct sql_error *error);

/* Looks at the definitions, which have just been read, and adds the records of a change, or fails. */
typedef int sql_decision(void *context, struct state_batch *batch, struct sql_error *error);
/* Reads, decides, and stores the records unless somebody else has written meanwhile: then it begins again.
 * Afterwards the definitions are those that the last decision has seen. */
int sql_definitions_change(struct sql_definitions *definitions, sql_decision *decide, void *context,
                           struct sql_error *error);

/* These two free no definition. They fail with 40001 if this one has been changed or dropped since. */
int sql_definitions_put_grant(struct sql_definitions *definitions, const struct sql_definition *definition,
                              const struct sql_grant *grant, struct sql_error *error);
/* failure NULL: it is over. */
int sql_definitions_report(struct sql_definitions *definitions, const struct sql_definition *definition,
                           const struct sql_failure *failure, struct sql_error *error);

#endif
