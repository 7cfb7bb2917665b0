/* Where a table's files are: in the folders "data" and "metadata" of its location, or in those that its
 * properties write.data.path and write.metadata.path name. Other tables may use those too. The table is
 * loaded. Threads, arenas and errors are as in table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_FOLDERS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_FOLDERS_H

#include "services/connect/connectors/iceberg/table/table.h"

/* For each version that is loaded: sets table->paths. If the sink may not use one, it warns. */
int iceberg_folders_follow(struct iceberg_table *table, struct connect_error *error);

/* The URL of the folder for new files. */
const char *iceberg_folder_url(const struct iceberg_table *table, enum iceberg_folder folder,
                               struct arena *arena);
/* How the names of the sink's files in that folder begin. No other table or engine uses it. */
const char *iceberg_folder_prefix(const struct iceberg_table *table, enum iceberg_folder folder,
                                  struct arena *arena);
/* A random URL with that prefix. suffix: such as ".avro". */
const char *iceberg_folder_new_url(const struct iceberg_table *table, enum iceberg_folder folder,
                                   const char *suffix, struct arena *arena);

/* Is the file beneath the table's location, or beneath one of its paths? */
bool iceberg_folders_have(const struct iceberg_table *table, const char *url);
/* Before a file of this kind is read: makes it reachable for this job, if it may be in a former path. */
int iceberg_folders_admit_file(const struct iceberg_table *table, enum iceberg_folder kind, const char *url,
                               struct connect_error *error);

#endif
