/* Writes a table's data files: Parquet with field ids. All paths are in the folder of the process. The
 * task's thread; calls block. Errors are those of parquet/process.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_DATA_FILE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_ROWS_DATA_FILE_H

#include "services/connect/connectors/iceberg/format/schema.h"
#include "services/connect/connectors/parquet/process.h"

/* What lets a reader skip a file. */
struct iceberg_column_metrics {
    int32_t id;
    int64_t nulls, nans;        /* -1: not known */
    struct kbytes lower, upper; /* in Iceberg's binary form of a single value; null: not known */
};

struct iceberg_data_file {
    const struct iceberg_schema *schema;
    const char *path;    /* is replaced if it exists */
    const char *codec;   /* as DuckDB names it */
    struct arena *arena; /* for the metrics; it has no limit */

    /* The results. */
    int64_t rows;
    struct iceberg_column_metrics *metrics; /* only of columns outside lists and maps */
    int metrics_n;
};

/* From a file of lines (row.h). */
int iceberg_data_file_write(struct parquet_process *process, struct iceberg_data_file *file,
                            const char *lines_path, size_t longest_line, struct connect_error *error);

/* Can this data file of the table be merged without changing what readers see? Another engine may have
 * written it, or have renamed or dropped columns since. */
int iceberg_data_file_can_merge(struct parquet_process *process, const struct iceberg_schema *schema,
                                const char *path, bool *can_merge, struct connect_error *error);
/* From n such files, which may have earlier schemas. deleted: NULL, or a condition for the rows to leave
 * out. It may use file_index, an index of `paths`, and file_row_number. Both count from 0. */
int iceberg_data_file_merge(struct parquet_process *process, struct iceberg_data_file *file,
                            const char *const *paths, int n, const char *deleted,
                            struct connect_error *error);

#endif
