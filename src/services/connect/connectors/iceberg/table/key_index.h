/* For upserts: in which file and row each key of a table is. It is a cache in the workspace, which is valid
 * for one snapshot. It catches up with later ones, and is otherwise built again from the table. Call its
 * functions within a job that has been prepared. Threads and errors are as in table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_KEY_INDEX_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_KEY_INDEX_H

#include "services/connect/connectors/iceberg/position.h"
#include "services/connect/connectors/iceberg/table/snapshot.h"

enum { ICEBERG_KEY_MAX = 8 << 20 }; /* bytes: DuckDB limits a tombstone's line */

/* Zeroed, it is valid for no snapshot. */
struct iceberg_key_index {
    int64_t snapshot_id;
    char *base_path, *recent_path;
    int64_t recent_rows; /* at most */
    VEC(char *) urls;    /* URLs of the data files, by their numbers; NULL: the number is free */
    int pending_file;    /* 1 + the number of a batch's file whose keys are not in the index yet; or 0 */
    int64_t built_ms;    /* since 1970 */
    /* Some tombstones may be newer than unread records, of which the oldest may have this time, since
     * 1970. */
    bool has_unsettled_tombstones;
    int64_t unread_ms;
};

/* The keys of one batch, each of them once. */
struct iceberg_upserts {
    const char *data_url, *data_path; /* both NULL: it has only tombstones */
    const char *tombstones_path;      /* lines of iceberg_tombstone_write */
    int64_t keys;
    bool has_tombstones;
    bool has_schemas; /* some of the data file's keys are not their own identity (key_identity.h) */
    bool truncates;   /* all other keys are deleted */
};

/* key: an identity. timestamp: in ms since 1970, or -1. The caller checks strbuf_ok. */
void iceberg_tombstone_write(struct kbytes key, int32_t partition, int64_t timestamp, struct strbuf *out);

/* Uploads a delete file for the rows of the current snapshot that the batch replaces, and appends its entry
 * to *added, if there are any. */
int iceberg_key_index_replace(struct iceberg_key_index *index, const struct iceberg_table *table,
                              const struct iceberg_upserts *upserts, struct iceberg_files *added,
                              struct connect_error *error);

/* After that call, and before the commit: uploads the tombstones from unread_ms on, as they are with the
 * batch. It leaves *file as it is if there are none. */
int iceberg_key_index_save_tombstones(struct iceberg_key_index *index, const struct iceberg_table *table,
                                      int64_t unread_ms, struct iceberg_tombstone_file *file,
                                      struct connect_error *error);

/* After the commit of that change, in the same job. After an error the index is valid for no snapshot. */
int iceberg_key_index_follow_upserts(struct iceberg_key_index *index, const struct iceberg_table *table,
                                     const struct iceberg_upserts *upserts, struct connect_error *error);

/* Removes its files, and zeroes it. */
void iceberg_key_index_clear(struct iceberg_key_index *index);

#endif
