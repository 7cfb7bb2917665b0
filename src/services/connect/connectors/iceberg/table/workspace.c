#include "services/connect/connectors/iceberg/table/workspace.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/mem.h"

/* Starting the process costs as much as writing tens of thousands of rows. So jobs that follow each other
 * share one, for a limited time. */
enum { INPUT_BYTES_LEAST = 1 << 20, IDLE_MS = 3000, LIFE_MS = 60000 };

void iceberg_workspace_init(struct iceberg_workspace *workspace, struct connect_task *task) {
    *workspace = (struct iceberg_workspace){.task = task};
    arena_init(&workspace->arena, SIZE_MAX);
}

void iceberg_workspace_free(struct iceberg_workspace *workspace) {
    iceberg_workspace_end_job(workspace, true);
    private_dir_release(&workspace->dir);
    arena_free(&workspace->arena);
}

/* ---- jobs ---- */

static int fail_files(int err, struct connect_error *error) {
    return connect_fail(error, OE_AGAIN, "Cannot write temporary files in $TMPDIR or /var/tmp: %s.",
                        oerr_text(err));
}

static void stop_process(struct iceberg_workspace *workspace) {
    parquet_process_stop(workspace->process);
    workspace->process = NULL;
}

/* The system may have cleaned the folder away since its last use. */
static int make_folder(struct iceberg_workspace *workspace) {
    int err = *workspace->dir.path ? 0 : private_dir_reserve(&workspace->dir, "ottla-parquet");
    if (!err) err = fs_mkdir(fs_real(), workspace->dir.path);
    return err == OE_EXISTS ? 0 : err;
}

int iceberg_workspace_prepare(struct iceberg_workspace *workspace, int64_t input_bytes,
                              struct connect_error *error) {
    workspace->used_ms = clock_mono_ms();
    if (workspace->process && input_bytes <= workspace->input_bytes) return 0;
    stop_process(workspace);

    int err = make_folder(workspace);
    if (err) return fail_files(err, error);

    workspace->input_bytes = input_bytes + input_bytes / 8 + INPUT_BYTES_LEAST;
    workspace->started_ms = workspace->used_ms;
    return parquet_process_start(workspace->task, workspace->dir.path, workspace->input_bytes,
                                 &workspace->process, error);
}

void iceberg_workspace_end_job(struct iceberg_workspace *workspace, bool has_failed) {
    if (has_failed) stop_process(workspace);
    if (workspace->temporary.n) workspace->used_ms = clock_mono_ms();
    vec_each (path, &workspace->temporary) fs_unlink(fs_real(), *path);
    vec_free(&workspace->temporary);
    arena_reset(&workspace->arena);
}

void iceberg_workspace_rest(struct iceberg_workspace *workspace) {
    int64_t now_ms = clock_mono_ms();
    bool is_memory_tight = workspace->task->buffer_bytes;
    if (is_memory_tight || now_ms - workspace->used_ms > IDLE_MS || now_ms - workspace->started_ms > LIFE_MS)
        stop_process(workspace);
}

/* ---- files ---- */

char *iceberg_workspace_lasting_path(struct iceberg_workspace *workspace) {
    ASSERT(*workspace->dir.path);
    return xasprintf("%s/kept-%" PRId64, workspace->dir.path, workspace->files++);
}

const char *iceberg_workspace_temporary_path(struct iceberg_workspace *workspace) {
    ASSERT(*workspace->dir.path);
    const char *path =
        arena_printf(&workspace->arena, "%s/job-%" PRId64, workspace->dir.path, workspace->files++);
    vec_push(&workspace->temporary, path);
    return path;
}

int iceberg_workspace_save(struct iceberg_workspace *workspace, struct strbuf *content, const char **path,
                           struct connect_error *error) {
    *path = iceberg_workspace_temporary_path(workspace);
    int err = strbuf_ok(content) ? fs_replace(fs_real(), *path, strbuf_str(content), content->len) : OE_NOMEM;
    strbuf_free(content);
    return err ? fail_files(err, error) : 0;
}

int iceberg_workspace_append(struct iceberg_workspace *workspace, struct strbuf *content, char **path,
                             int64_t at, struct connect_error *error) {
    bool is_new = !*path;
    int err = is_new ? make_folder(workspace) : 0;
    if (!err && is_new) *path = iceberg_workspace_lasting_path(workspace);

    struct file *file = NULL;
    if (!err) err = fs_open(fs_real(), *path, is_new ? FS_WRITE | FS_CREATE | FS_EXCL : FS_WRITE, &file);
    if (!err && file_size(file) != at) err = OE_CORRUPT;
    if (!err && content->len) err = file_pwrite(file, content->s, content->len, at);
    file_unref(file);

    strbuf_reset(content);
    return err ? fail_files(err, error) : 0;
}

int iceberg_workspace_read(const char *path, int64_t at, size_t len, struct strbuf *content,
                           struct connect_error *error) {
    strbuf_reset(content);
    char *room = strbuf_reserve(content, len);
    struct file *file = NULL;
    int64_t result = room ? fs_open(fs_real(), path, FS_READ, &file) : OE_NOMEM;
    if (!result) result = file_pread(file, room, len, at);
    file_unref(file);

    if (result != (int64_t)len)
        return connect_fail(error, OE_AGAIN, "Cannot read a temporary file in $TMPDIR or /var/tmp: %s.",
                            oerr_text(result < 0 ? (int)result : OE_CORRUPT));
    content->len = len;
    return 0;
}

bool iceberg_workspace_is_short_of_space(const struct iceberg_workspace *workspace) {
    enum { FREE_BYTES_LEAST = 1 << 30 };
    return private_dir_is_crowding(&workspace->dir, FREE_BYTES_LEAST);
}

/* ---- statements ---- */

/* Frees the buffer. */
static const char *keep_text(struct iceberg_workspace *workspace, struct strbuf *text) {
    const char *kept = arena_strndup(&workspace->arena, strbuf_str(text), text->len);
    if (!kept || !strbuf_ok(text)) abort();
    strbuf_free(text);
    return kept;
}

const char *iceberg_workspace_quote(struct iceberg_workspace *workspace, const char *text) {
    struct strbuf literal = {.limit = SIZE_MAX};
    parquet_quote(text, '\'', &literal);
    return keep_text(workspace, &literal);
}

const char *iceberg_workspace_quote_all(struct iceberg_workspace *workspace, const char *const *texts,
                                        int n) {
    struct strbuf list = {.limit = SIZE_MAX};
    strbuf_adds(&list, "[");
    for (int i = 0; i < n; i++) {
        if (i) strbuf_adds(&list, ", ");
        parquet_quote(texts[i], '\'', &list);
    }
    strbuf_adds(&list, "]");
    return keep_text(workspace, &list);
}

int iceberg_workspace_run(struct iceberg_workspace *workspace, const struct jvalue **result,
                          struct connect_error *error, const char *format, ...) {
    char *statement;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&statement, format, arguments) < 0) abort();
    va_end(arguments);

    struct strbuf text = {.limit = SIZE_MAX};
    int err = parquet_process_query_with(workspace->process, PARQUET_MEMORY_LITTLE, NULL, statement,
                                         result ? &text : NULL, error);
    if (!err && result) {
        *result = jvalue_load(strbuf_str(&text), text.len, (struct jvalue_rules){0}, &workspace->arena, NULL);
        if (!*result)
            err = connect_fail(error, OE_AGAIN, "There is no memory for the result of a statement.");
    }
    strbuf_free(&text);
    free(statement);
    return err;
}
