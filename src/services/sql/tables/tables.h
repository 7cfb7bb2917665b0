/* Topics as tables: the schemas `public` and `latest`, and the cluster's own figures in `ottla`. All is read
 * and written with one user's login. One thread, except where a function says otherwise; all of them
 * block. */
#ifndef OTTLA_SERVICES_SQL_TABLES_TABLES_H
#define OTTLA_SERVICES_SQL_TABLES_TABLES_H

#include "client/client.h"
#include "services/sql/values/relation.h"

struct processor;
struct producer_offset;
struct sql_cluster;
struct sql_tables;
struct sql_snapshot;
struct sql_warnings;

/* Does not connect. Borrows what the options point to. */
struct sql_tables *sql_tables_create(const struct client_options *cluster);
void sql_tables_destroy(struct sql_tables *tables); /* after its snapshots; NULL is allowed */
/* While the flag is set, finding a table fails with 57014 instead of waiting for the cluster. Borrowed. */
void sql_tables_cancel_by(struct sql_tables *tables, const atomic_bool *is_cancelled);
/* What reading and writing have found that the user must be warned of (warnings.h). The tables own them. */
struct sql_warnings *sql_tables_warnings(struct sql_tables *tables);

/* The cluster as one statement sees it. A table that it has found keeps its columns, and the ends of its
 * partitions. Any thread may use a snapshot. */
struct sql_snapshot *sql_snapshot_take(struct sql_tables *tables);
void sql_snapshot_release(struct sql_snapshot *snapshot); /* NULL is allowed */
/* For REPEATABLE READ, before it finds a table: all such snapshots of one transaction read up to the same
 * ends (ends.h). The second function ends that transaction. */
void sql_snapshot_share_ends(struct sql_snapshot *snapshot);
void sql_tables_forget_ends(struct sql_tables *tables);

struct sql_table_name {
    uint32_t oid; /* the same in every session; at least 16384 */
    const char *schema, *name;
    bool lacks_read, lacks_write; /* by Kafka's ACLs */
};

/* The tables that the user may see. It reads no records. They live as long as the snapshot. */
int sql_snapshot_list(struct sql_snapshot *snapshot, const struct sql_table_name **names, int *n,
                      struct sql_error *error);
/* *out lives as long as the snapshot; NULL: there is no such table. */
int sql_snapshot_find(struct sql_snapshot *snapshot, const char *schema, const char *name,
                      const struct sql_relation **out, struct sql_error *error);

/* Why a scan of the relation may miss the newest rows; NULL: it will not. Lives as long as the relation. */
const char *sql_relation_warning(const struct sql_relation *relation);

/* A scan fails with this SQLSTATE at a value that does not fit the type which a sample gave its column. The
 * column is wider in the next snapshot, so a statement that has sent nothing yet may be run again. */
#define SQL_STATE_WIDENED "2200G"

/* After a statement could not be compiled with this snapshot: if the error may come from a field or a type
 * that the samples have missed, looks at a bounded number of further records. true: it has read some, so the
 * next snapshot may do. Otherwise it may replace the error by its cause. */
bool sql_snapshot_search_fields(struct sql_snapshot *snapshot, struct sql_error *error);

/* ---- writing ---- */

/* Is it a topic with neither a schema nor fields yet, so that an INSERT may name any? */
bool sql_relation_takes_new_fields(const struct sql_relation *relation);
/* For such a topic: *out has the relation's columns and then these, of any type. It is only for
 * sql_tables_insert, and lives as long as the relation. The names are copied. */
int sql_relation_add_fields(const struct sql_relation *relation, const struct sql_column *fields, int n,
                            const struct sql_relation **out, struct sql_error *error);

/* Adds a row to the session's transaction, which its own later snapshots see. columns: indexes of the
 * relation's; the values have their types, and are copied. For DEFAULT, the index is inverted with ~, and the
 * value is not read. */
int sql_tables_insert(struct sql_tables *tables, const struct sql_relation *relation, const int *columns,
                      const struct sql_value *values, int n, const struct sql_context *context,
                      struct sql_error *error);
/* For savepoints: names the rows that the transaction has now; forgets those that were added since. The mark
 * 0 forgets all. */
int64_t sql_tables_mark(const struct sql_tables *tables);
void sql_tables_roll_back(struct sql_tables *tables, int64_t mark);
/* Stores all rows of the transaction or none, and returns when the next snapshot will see them. 08007: it is
 * not known which. In any case the transaction is over. */
int sql_tables_commit(struct sql_tables *tables, struct sql_error *error);
/* After a commit that has succeeded: why the next snapshot may yet lack its rows; NULL: it will have them. */
const char *sql_tables_commit_warning(const struct sql_tables *tables);

/* ---- for streaming queries ---- */

/* For requests of the caller's own (cluster.h). */
struct sql_cluster *sql_tables_cluster(struct sql_tables *tables);
/* Gives the schema `ottla` its last table, which a later folder implements. Borrowed. */
void sql_tables_offer(struct sql_tables *tables, const struct sql_relation *relation);
/* For writing fields with the types that they have, whatever a sample has found: *out is the topic without
 * fields, and lives as long as the relation. NULL: its records have a schema. */
int sql_relation_drop_fields(const struct sql_relation *relation, const struct sql_relation **out,
                             struct sql_error *error);

struct sql_offset_range {
    int32_t partition;
    int64_t from, to; /* `to` is not read any more */
};

/* The first offset and the committed end of each partition, in their order. They live as long as the
 * snapshot. 42P01: there is no such topic. */
int sql_snapshot_offsets(struct sql_snapshot *snapshot, const char *topic,
                         const struct sql_offset_range **ranges, int *n, struct sql_error *error);
/* Scans of public.TOPIC that are opened from now on read only these offsets, and none of the transaction's
 * rows; latest.TOPIC stays whole. At most one range for each partition; copied. 72000: some of the records
 * have been deleted; 22023: a range lies beyond the topic. */
int sql_snapshot_pin(struct sql_snapshot *snapshot, const char *topic, const struct sql_offset_range *ranges,
                     int n, struct sql_error *error);

/* Like processor_init (client/consumer/processor.h), with the tables' login. */
void sql_tables_init_processor(struct sql_tables *tables, struct processor *processor, const char *group);
/* Like processor_claim. */
int sql_claim_partition(struct processor *processor, int32_t partition, struct sql_error *error);
/* Like sql_tables_commit, and these n offsets of the processor's group are part of the transaction; there may
 * be no rows. It does not wait until the rows can be read. 55000: the
 * processor has no claim, or has been replaced. */
int sql_tables_commit_progress(struct sql_tables *tables, struct processor *processor,
                               const struct producer_offset *offsets, int n, struct sql_error *error);

#endif
