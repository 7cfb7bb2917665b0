/* Reads a range of one partition's committed records, a fetch at a time. It follows the leader, and fails
 * where records are gone or damaged: nothing is passed over in silence. The first fetch is small, and fetches
 * grow while a range lasts, so that a query that stops early has cost little.
 *
 * One thread at a time; blocks. */
#ifndef OTTLA_SERVICES_SQL_TABLES_READER_H
#define OTTLA_SERVICES_SQL_TABLES_READER_H

#include "client/fetch/near_replica.h"
#include "client/fetch/tombstones.h"
#include "kafka/record/reader_position.h"
#include "kafka/record/record.h"
#include "services/sql/tables/cluster.h"

/* What a reader keeps of a record. The length of a key or value is there in any case. */
enum { SQL_KEEP_KEY = 1, SQL_KEEP_VALUE = 2, SQL_KEEP_HEADERS = 4, SQL_KEEP_ALL = 7 };

enum { SQL_STORE_RETRY_MS = 30000 }; /* how long samples do without a remote store that has failed */

struct sql_reader {
    /* set by the owner, who zeroes the rest */
    struct sql_cluster *cluster;
    const struct sql_topic *topic;
    int32_t partition;
    const atomic_bool *is_cancelled;
    unsigned keeps;
    /* Gets each whole record, in order. NULL keeps all. */
    bool (*wants)(void *context, const struct record *record);
    void *context;
    /* NULL, except for a sample. Records in a remote store that fails are then passed over, and this is
     * set. */
    bool *lacks_remote;
    /* May be NULL. What has been read before: a fetch at its offset checks the log against it, and moves it
     * on. */
    struct reader_position *position;
    struct tombstone_watch *watch; /* NULL, unless the owner applies deletes */
    struct near_replica *near;     /* NULL: it reads only from the leader */

    int64_t next, to; /* the offsets that are left to read; the owner sets them, also again */

    /* What the last fetch has kept, until the next. Each value is padded for members.h. */
    struct record *records;
    int records_n;
    struct position_check check; /* unless that is POSITION_SAME, the last call has failed for it */

    /* private */
    int records_cap;
    struct leader leader;
    int32_t fetch_bytes;
    struct arena arena;
    void *memory; /* the arena's first block, which outlives a fetch */
    size_t memory_bytes;
};

/* One fetch from `next`, which is below `to`. It raises `next`, and may keep no record. */
int sql_reader_fetch(struct sql_reader *reader, struct sql_error *error);
/* Checks the log against `position`, and reads nothing. */
int sql_reader_check(struct sql_reader *reader, struct sql_error *error);
/* Frees its memory. It may be used again. */
void sql_reader_free(struct sql_reader *reader);

/* Reports that records which a statement needs have been deleted since it began. */
int sql_fail_overtaken(struct sql_error *error, const char *topic, int32_t partition, int64_t offset);

#endif
