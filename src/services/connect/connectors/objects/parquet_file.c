#include "services/connect/connectors/objects/parquet_file.h"

#include <stdio.h>

#include "base/io/fs/file.h"
#include "base/io/fs/private_dir.h"
#include "base/io/objects/store.h"
#include "services/connect/connectors/objects/parquet_infer.h"
#include "services/connect/connectors/parquet/footer.h"

enum { QUERY_MAX = 16 << 20, PATH_TEXT = PRIVATE_DIR_PATH + 16 };

struct paths {
    char rows[PATH_TEXT], result[PATH_TEXT];
};

static int fail_files(int err, struct connect_error *error) {
    return connect_fail(error, OE_AGAIN, "The temporary files for Parquet, in $TMPDIR or /var/tmp, fail: %s.",
                        oerr_text(err));
}

static int copy_rows(struct parquet_process *process, const struct paths *paths,
                     const struct range_object *object, const struct parquet_shape *shape,
                     const struct parquet_options *options, struct connect_error *error) {
    struct strbuf query;
    strbuf_init(&query, QUERY_MAX);
    strbuf_adds(&query, "COPY (");
    parquet_write_query(options->format, shape, paths->rows, object->longest_line, &query);
    strbuf_adds(&query, ") TO ");
    parquet_quote(paths->result, '\'', &query);
    strbuf_addf(&query, " (FORMAT parquet, COMPRESSION '%s')", options->codec);

    int err = strbuf_ok(&query) ? 0 : fail_files(OE_LIMIT, error);
    if (!err) err = parquet_process_query(process, query.s, NULL, error);
    strbuf_free(&query);
    return err;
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

/* Returns the bytes of the file, or an error. Inferred columns go into *shape. */
static int64_t write_rows(const char *path, struct range_object *object,
                          const struct parquet_options *options, const struct connect_task *task,
                          struct arena *arena, struct parquet_shape *shape) {
    struct file *file;
    int err = fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_TRUNC, &file);
    if (err) return err;

    if (options->infers_columns && shape->value.is_known && !shape->value.schema)
        err = parquet_infer_columns(object, options->format, &task->is_stopping, arena, &shape->value.schema,
                                    file);
    else
        err = file_pwrite(file, object->content.s, object->content.len, 0);

    int64_t bytes = err ?: file_size(file);
    file_unref(file);
    return bytes;
}

int parquet_file_make(struct range_object *object, const struct parquet_options *options,
                      struct connect_task *task, struct connect_error *error) {
    struct private_dir dir;
    struct paths paths;
    int err = private_dir_reserve(&dir, "ottla-parquet");
    if (err) return fail_files(err, error);
    snprintf(paths.rows, sizeof paths.rows, "%s/rows.json", dir.path);
    snprintf(paths.result, sizeof paths.result, "%s/rows.parquet", dir.path);

    struct parquet_shape shape = object->shape;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    int64_t bytes = fs_mkdir(fs_real(), dir.path);
    if (!bytes) bytes = write_rows(paths.rows, object, options, task, &arena, &shape);
    if (bytes < 0) err = bytes == OE_CLOSED ? OE_CLOSED : fail_files((int)bytes, error);

    struct parquet_process *process = NULL;
    if (!err) err = parquet_process_start(task, dir.path, bytes, &process, error);
    if (!err) err = copy_rows(process, &paths, object, &shape, options, error);
    parquet_process_stop(process);
    arena_free(&arena);

    if (!err) err = parquet_footer_complete(paths.result, error);
    if (!err) err = read_result(paths.result, &object->content, error);
    private_dir_release(&dir);
    return err;
}
