/* Moves data files and position deletes between a table's store and its workspace, within a job that has
 * been prepared. Statements know a data file by a number, which is much cheaper than its URL. Threads and
 * errors are as in table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_TRANSFER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_TRANSFER_H

#include "services/connect/connectors/iceberg/table/workspace.h"

/* For rows/data_file.h: a temporary file, with the table's codec. */
struct iceberg_data_file iceberg_begin_data_file(const struct iceberg_table *table,
                                                 const struct iceberg_schema *schema);
/* Uploads it, and appends its entry to *added, unless it has no rows. */
int iceberg_upload_data_file(const struct iceberg_table *table, const struct iceberg_data_file *data,
                             int64_t partition, struct iceberg_files *added, struct connect_error *error);

/* Is it Parquet with a spec that the sink writes, and no equality delete? The rest needs that. */
bool iceberg_can_download(const struct iceberg_table *table, const struct iceberg_file *file);
int iceberg_download_file(const struct iceberg_table *table, const struct iceberg_file *file,
                          const char **path, struct connect_error *error);

/* Gives each of n data files its index as its number, for the two calls below. A URL may be NULL. */
int iceberg_number_files(const struct iceberg_table *table, const char *const *urls, int n,
                         struct connect_error *error);
/* Makes the DuckDB table deletes(file, pos) of n delete files, without repeats or rows of other data
 * files. */
int iceberg_download_deletes(const struct iceberg_table *table, const struct iceberg_file *files, int n,
                             struct connect_error *error);
/* Writes a delete file, and appends its entry to *added, unless it has no rows. query: gives `file` and
 * `pos`, without repeats. */
int iceberg_upload_deletes(const struct iceberg_table *table, const char *query, int64_t partition,
                           struct iceberg_files *added, struct connect_error *error);

#endif
