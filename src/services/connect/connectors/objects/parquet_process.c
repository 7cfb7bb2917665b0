/* The two processes share a private folder, which is the child's $TMPDIR. The parent puts the rows and the
 * query there, and the child the result. The query's file begins with a line that names the codec. A child
 * that fails first sends its struct sql_error. */
#include "services/connect/connectors/objects/parquet_process.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/io/child.h"
#include "base/io/connect.h"
#include "base/io/file.h"
#include "base/io/objects/store.h"
#include "base/io/private_dir.h"
#include "base/io/process.h"
#include "base/io/socket.h"
#include "services/connect/connectors/objects/parquet_infer.h"
#include "services/sql/engine/engine.h"
#include "services/sql/libraries/confinement.h"
#include "services/sql/libraries/libraries.h"

enum {
    QUERY_MAX = 16 << 20,
    STOP_CHECK_MS = 250,
    ENGINE_BASE_BYTES = 256 << 20,  /* of DuckDB's own limit, which also grows with the rows */
    PROCESS_BASE_BYTES = 512 << 20, /* of address space, besides what DuckDB counts */
    PATH_TEXT = PRIVATE_DIR_PATH + 16,
};

struct paths {
    char rows[PATH_TEXT], query[PATH_TEXT], result[PATH_TEXT];
};

static void name_files(const char *folder, struct paths *paths) {
    snprintf(paths->rows, sizeof paths->rows, "%s/rows.json", folder);
    snprintf(paths->query, sizeof paths->query, "%s/query.sql", folder);
    snprintf(paths->result, sizeof paths->result, "%s/rows.parquet", folder);
}

/* ---- the child ---- */

static int convert_rows(const char *folder, struct sql_error *error) {
    struct paths paths;
    struct fs_stat rows;
    uint8_t *query;
    size_t query_len;
    name_files(folder, &paths);
    if (fs_stat(fs_real(), paths.rows, &rows) ||
        fs_read_all(fs_real(), paths.query, QUERY_MAX, &query, &query_len))
        return sql_fail(error, "58030", "could not read the rows");

    struct sql_engine_limits limits = {.memory_bytes = ENGINE_BASE_BYTES + 4 * rows.size,
                                       .threads = 1,
                                       .output_path = paths.result,
                                       .input_path = paths.rows};
    process_limit_memory(2 * limits.memory_bytes + PROCESS_BASE_BYTES);

    char *select = (char *)query;
    const char *codec = strsep(&select, "\n");
    ASSERT(select);

    struct sql_engine *engine;
    int err = sql_engine_open(&limits, &engine, error);
    if (!err) err = sql_engine_copy_to_parquet(engine, select, codec, error);
    sql_engine_close(engine);
    free(query);
    return err;
}

int parquet_process_run(void) {
    child_begin("ottla-parquet");
    child_forget_variable("KAFKA_OPTS");

    struct sql_error error = {0};
    const char *folder = getenv("TMPDIR") ?: "";

    /* The engine's own libraries may be anywhere, so it is loaded first. No record has been read yet. */
    void *engine;
    int err = sql_library_load(SQL_LIBRARY_ENGINE, &engine, &error);
    if (!err)
        err = sql_confine(&(struct confinement){.writable = (const char *[]){folder, NULL}}, NULL, &error);
    if (!err) err = convert_rows(folder, &error);
    if (err) socket_send(CHILD_DATA_FD, &error, sizeof error, false);
    return err;
}

/* ---- the parent ---- */

int parquet_process_check(struct connect_error *error) {
    struct sql_error missing;
    if (sql_libraries_check(&missing))
        return connect_fail(error, OE_INVALID, "Parquet is written by the engine of SQL. %s.",
                            missing.message);

    sql_confinement_warn();
    return 0;
}

static int fail_files(int err, struct connect_error *error) {
    return connect_fail(error, OE_AGAIN, "The temporary files for Parquet, in $TMPDIR or /var/tmp, fail: %s.",
                        oerr_text(err));
}

static int write_input(const struct private_dir *dir, const struct paths *paths,
                       const struct range_object *object, const struct parquet_shape *shape,
                       const struct parquet_options *options, struct connect_error *error) {
    struct strbuf query;
    strbuf_init(&query, QUERY_MAX);
    strbuf_addf(&query, "%s\n", options->codec);
    parquet_write_query(options->format, shape, paths->rows, object->longest_line, &query);

    int err = strbuf_ok(&query) ? fs_mkdir(fs_real(), dir->path) : OE_LIMIT;
    if (!err) err = fs_replace(fs_real(), paths->query, query.s, query.len);
    if (!err) err = fs_replace(fs_real(), paths->rows, object->content.s, object->content.len);
    strbuf_free(&query);
    return err ? fail_files(err, error) : 0;
}

/* Returns when the child has ended or the task stops. true: it has sent an error. */
static bool await_child(int pid, int data, struct connect_task *task, struct sql_error *failure) {
    size_t len = 0;
    while (len < sizeof *failure && !task->is_stopping) {
        task->helper_bytes = child_memory(pid);
        if (connect_wait(data, false, STOP_CHECK_MS) == OE_TIMEOUT) continue;

        ssize_t n = socket_recv(data, (char *)failure + len, sizeof *failure - len);
        if (n > 0) len += (size_t)n;
        if (n <= 0 && n != OE_AGAIN) break;
    }
    task->helper_bytes = 0;
    return len == sizeof *failure;
}

static int fail_conversion(const struct sql_error *failure, struct connect_error *error) {
    bool is_of_disk = !strncmp(failure->state, "53100", 5) || !strncmp(failure->state, "58030", 5);
    bool is_of_memory = !strncmp(failure->state, "53200", 5);
    return connect_fail(error, is_of_disk ? OE_AGAIN : OE_INVALID, "Parquet cannot be written: %.*s.%s",
                        (int)sizeof failure->message, failure->message,
                        is_of_memory ? " Lower file.max.bytes." : "");
}

static int run_child(const char *folder, struct connect_task *task, struct connect_error *error) {
    static char *const command[] = {"ottla", "web", "--" PARQUET_PROCESS_OPTION, NULL};
    int pid, data, control;
    const char *why;
    if (child_start(command, folder, &pid, &data, &control, &why))
        return connect_fail(error, OE_AGAIN, "The process that writes Parquet cannot be started: %s.", why);

    struct sql_error failure;
    char ending[CHILD_ENDING];
    bool has_failed = await_child(pid, data, task, &failure);
    bool has_succeeded = child_reap(pid, ending);
    socket_close(data);
    socket_close(control);

    if (task->is_stopping) return OE_CLOSED;
    if (has_failed) return fail_conversion(&failure, error);
    if (has_succeeded) return 0;
    return connect_fail(error, OE_AGAIN, "The process that writes Parquet has ended with %s.", ending);
}

static int read_result(const char *path, struct strbuf *content, struct connect_error *error) {
    uint8_t *bytes;
    size_t len;
    strbuf_free(content);
    int err = fs_read_all(fs_real(), path, OBJECT_SIZE_MAX, &bytes, &len);
    if (err) return fail_files(err, error);

    *content = (struct strbuf){(char *)bytes, len, len + 1, OBJECT_SIZE_MAX};
    return 0;
}

static int convert_object(struct range_object *object, const struct parquet_shape *shape,
                          const struct parquet_options *options, struct connect_task *task,
                          struct connect_error *error) {
    struct private_dir dir;
    struct paths paths;
    int err = private_dir_reserve(&dir, "ottla-parquet");
    if (err) return fail_files(err, error);
    name_files(dir.path, &paths);

    err = write_input(&dir, &paths, object, shape, options, error);
    if (!err) err = run_child(dir.path, task, error);
    if (!err) err = read_result(paths.result, &object->content, error);
    private_dir_release(&dir);
    return err;
}

int parquet_process_convert(struct range_object *object, const struct parquet_options *options,
                            struct connect_task *task, struct connect_error *error) {
    struct parquet_shape shape = object->shape;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);

    int err = 0;
    if (options->infers_columns && shape.value.is_known && !shape.value.schema)
        err = parquet_infer_columns(object, options->format, &task->is_stopping, &arena, &shape.value.schema,
                                    error);
    if (!err) err = convert_object(object, &shape, options, task, error);
    arena_free(&arena);
    return err;
}
