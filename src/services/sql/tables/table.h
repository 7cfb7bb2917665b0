/* A topic in a snapshot, as the files of this folder see it. It does not change while it is read. */
#ifndef OTTLA_SERVICES_SQL_TABLES_TABLE_H
#define OTTLA_SERVICES_SQL_TABLES_TABLE_H

#include "kafka/record/record.h"
#include "services/sql/tables/layout.h"
#include "services/sql/tables/warnings.h"

/* A row of the session's transaction. Rows never change, so a snapshot only needs to know the newest. */
struct sql_pending_row {
    const struct sql_pending_row *earlier;
    struct sql_sample *sample; /* stands for its topic */
    struct record record;      /* its offset is -1, and its value is padded */
    int32_t partition;
    int32_t number; /* in the transaction, from 1 */
    bool is_learnt; /* its fields are among the sample's uncommitted ones */
};

struct sql_table {
    struct sql_relation relation; /* first */
    struct sql_snapshot *snapshot;
    struct sql_cluster *cluster;
    const struct sql_topic *topic;
    const struct sql_layout *layout;
    bool is_latest;

    struct sql_sample *sample; /* the session's; it may only be used under the lock */
    struct mutex *sample_lock;
    struct sql_warnings *warnings; /* the session's */

    const struct sql_range *pinned;        /* for each partition; or NULL */
    const struct sql_pending_row *pending; /* the newest row, of any topic; or NULL */
};

/* That of all topics (scan.c). */
extern const struct sql_source sql_topic_source;

#endif
