/* Manifests, which list a table's files, and manifest lists, of which each snapshot has one. They are as in
 * format 2 of Iceberg's specification. Pure. Arenas have no limit, and writers' callers check strbuf_ok. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_MANIFEST_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_MANIFEST_H

#include "services/connect/connectors/iceberg/format/avro_fields.h"
#include "services/connect/connectors/iceberg/format/metadata.h"

struct iceberg_column_metrics;

enum iceberg_content { ICEBERG_DATA, ICEBERG_POSITION_DELETES, ICEBERG_EQUALITY_DELETES };
enum { ICEBERG_EXISTING, ICEBERG_ADDED, ICEBERG_DELETED, ICEBERG_STATUSES };

/* The partition of a file with the table's pool_spec. No manifest stores this value. */
#define ICEBERG_POOLED INT64_MAX

/* An entry of a manifest. */
struct iceberg_file {
    int64_t status;
    /* For a new file the sequence numbers are null. Reading fills in what an entry inherits. */
    int64_t snapshot_id, sequence, file_sequence;

    int64_t content;
    const char *url, *format;
    int64_t spec_id;
    int64_t partition; /* days or hours since 1970, null or ICEBERG_POOLED; null for other specs */
    int64_t rows, bytes;

    /* The sink passes these on as they are. */
    struct kbytes column_sizes, value_counts, null_counts, nan_counts, lower_bounds, upper_bounds;
    struct kbytes key_metadata, split_offsets, equality_ids;
    int64_t sort_order_id;
    const char *referenced_file;
};

struct iceberg_files {
    VEC_OF(struct iceberg_file);
};

/* An entry of a manifest list. */
struct iceberg_manifest {
    const char *url;
    int64_t bytes, spec_id;
    int64_t has_deletes; /* it lists delete files, and no data files */
    int64_t snapshot_id, sequence, min_sequence;
    int64_t files[ICEBERG_STATUSES], rows[ICEBERG_STATUSES];
    struct kbytes partitions, key_metadata;
};

struct iceberg_manifests {
    VEC_OF(struct iceberg_manifest);
};

/* Sums the counts of a manifest's `files` or `rows` that are part of its snapshots. */
static inline int64_t iceberg_count_live(const int64_t counts[ICEBERG_STATUSES]) {
    return counts[ICEBERG_EXISTING] + counts[ICEBERG_ADDED];
}

/* A new Parquet file without a partition or metrics. The caller sets its size. */
struct iceberg_file iceberg_file_new(enum iceberg_content content, const char *url, int64_t rows);
void iceberg_file_set_metrics(struct iceberg_file *file, const struct iceberg_column_metrics *metrics, int n,
                              struct arena *arena);

/* The schema and the spec of the snapshot that is being written. */
struct iceberg_manifest_header {
    const char *schema; /* JSON */
    int32_t schema_id;
    const struct iceberg_spec *spec;
};

/* *manifest has its URL, has_deletes, snapshot id and sequence number, and gets the rest. */
void iceberg_manifest_write(struct iceberg_manifest *manifest, const struct iceberg_manifest_header *header,
                            const struct iceberg_files *files, struct arena *arena, struct strbuf *out);
void iceberg_manifest_list_write(const struct iceberg_snapshot *snapshot,
                                 const struct iceberg_manifests *manifests, struct strbuf *out);

/* These append to *out, and return 0 or an error with its reason in *why. A manifest's deleted files are left
 * out. spec: the table's. */
int iceberg_manifest_read(const struct iceberg_manifest *manifest, const struct iceberg_spec *spec,
                          bool with_metrics, const struct strbuf *content, struct arena *arena,
                          struct iceberg_files *out, struct schema_problem *why);
int iceberg_manifest_list_read(const struct strbuf *content, struct arena *arena,
                               struct iceberg_manifests *out, struct schema_problem *why);

#endif
