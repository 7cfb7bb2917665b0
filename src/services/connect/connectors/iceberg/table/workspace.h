/* Where a task works on Parquet: a private folder, and DuckDB's process. The work comes in jobs, such as one
 * commit. Texts and temporary files last until their job ends. Lasting files hold waiting rows and key
 * indexes. Threads and errors are as in table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_WORKSPACE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_WORKSPACE_H

#include "base/io/fs/private_dir.h"
#include "services/connect/connectors/iceberg/rows/data_file.h"
#include "services/connect/connectors/iceberg/table/table.h"

struct iceberg_workspace {
    struct arena arena;              /* the job's; it has no limit */
    struct parquet_process *process; /* after iceberg_workspace_prepare */

    /* private */
    struct connect_task *task;
    struct private_dir dir;
    int64_t input_bytes;         /* that the process was started for */
    int64_t started_ms, used_ms; /* monotonic: of the process, and of its last job */
    int64_t files;               /* that have been named */
    VEC(const char *) temporary;
};

void iceberg_workspace_init(struct iceberg_workspace *workspace, struct connect_task *task);
void iceberg_workspace_free(struct iceberg_workspace *workspace);

/* Before a job uses files or statements. input_bytes: as in parquet_process_start. */
int iceberg_workspace_prepare(struct iceberg_workspace *workspace, int64_t input_bytes,
                              struct connect_error *error);
/* The process stays for the next job, unless this one has failed. */
void iceberg_workspace_end_job(struct iceberg_workspace *workspace, bool has_failed);
/* Between jobs: ends the process, which gives its memory back, unless the next job is likely to come soon. */
void iceberg_workspace_rest(struct iceberg_workspace *workspace);

/* A new path for a file that outlasts the job. The caller frees it, and removes the file. */
char *iceberg_workspace_lasting_path(struct iceberg_workspace *workspace);
const char *iceberg_workspace_temporary_path(struct iceberg_workspace *workspace);
/* Moves the content into a temporary file, and frees the buffer. */
int iceberg_workspace_save(struct iceberg_workspace *workspace, struct strbuf *content, const char **path,
                           struct connect_error *error);

/* Writes the content at this place of a lasting file, and empties the buffer. If *path is NULL, it creates
 * the file. It needs no job. */
int iceberg_workspace_append(struct iceberg_workspace *workspace, struct strbuf *content, char **path,
                             int64_t at, struct connect_error *error);
/* Overwrites the content with these bytes of a lasting file. */
int iceberg_workspace_read(const char *path, int64_t at, size_t len, struct strbuf *content,
                           struct connect_error *error);

/* Should what can wait in memory stay there, to leave room for the jobs' files? */
bool iceberg_workspace_is_short_of_space(const struct iceberg_workspace *workspace);

/* A string literal for a statement. */
const char *iceberg_workspace_quote(struct iceberg_workspace *workspace, const char *text);
/* A list of n of them. */
const char *iceberg_workspace_quote_all(struct iceberg_workspace *workspace, const char *const *texts, int n);
/* Runs a statement with little memory. If `result` is not NULL, it must give one VARCHAR with JSON. */
int iceberg_workspace_run(struct iceberg_workspace *workspace, const struct jvalue **result,
                          struct connect_error *error, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#endif
