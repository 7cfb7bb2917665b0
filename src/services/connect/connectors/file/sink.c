/* FileStreamSink: appends each record's value to a file, as a line.
 *
 * A batch is one write and one sync, and its offsets are committed after that. A kill in between repeats
 * whole lines. The path is looked at for each batch, so the file may be rotated. */
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/fs/line_file.h"
#include "base/mem.h"
#include "services/connect/connectors/file/path.h"
#include "services/connect/data/json.h"
#include "services/connect/interfaces/sink.h"

enum {
    LINES_MAX = 1 << 30, /* bytes */
    LINES_KEPT = 32 << 10,
    LOCK_PAUSE_MS = 2,
    LOCK_GRACE_MS = 2000, /* after that, the status reports the lock */
};

struct file_sink {
    struct sink_task *task;
    struct line_file file;
    struct connect_error refusal; /* by the guards */
    struct strbuf lines;
};

static const struct connect_key keys[] = {
    {"file", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL,
     "The file to append to: an absolute path beneath ottla.connect.allowed.paths."},
    {0},
};

/* ---- the file ---- */

static int judge_file(void *context, int fd) {
    struct file_sink *sink = context;
    return connect_guard_file(sink->task->task.guards, fd, &sink->refusal);
}

/* Turns an error of line_file.h into one of a connector. */
static int explain(const struct file_sink *sink, int err, struct connect_error *error) {
    const struct line_file *file = &sink->file;

    if (!file->why) return connect_fail(error, OE_INVALID, "%.400s: %s", file->path, sink->refusal.message);
    return connect_fail(error, err == OE_INVALID ? OE_INVALID : OE_AGAIN, "Cannot write to %.500s: %s",
                        file->path, err == OE_NOTFOUND ? "Its folder does not exist" : file->why);
}

/* The connector's other tasks hold the lock for one batch at a time. */
static int append_in_turn(struct file_sink *sink) {
    int64_t until_ms = clock_mono_ms() + LOCK_GRACE_MS;

    for (;;) {
        int err = line_file_open(&sink->file);
        if (!err) err = line_file_append(&sink->file, sink->lines.s, sink->lines.len);
        if (err != OE_AGAIN || clock_mono_ms() > until_ms || sink->task->task.is_stopping) return err;
        clock_sleep_ms(LOCK_PAUSE_MS);
    }
}

/* Waits here while the disk is full. A new instance would repeat the dead letters of this batch. */
static int write_lines(struct file_sink *sink, struct connect_error *error) {
    struct connect_task *task = &sink->task->task;

    for (int err; (err = append_in_turn(sink));) {
        line_file_close(&sink->file);
        err = explain(sink, err, error);
        if (err != OE_AGAIN) return err;
        if (!task->wait(task, error, 0)) return OE_CLOSED;
    }
    task->resume(task);
    return 0;
}

/* ---- values ---- */

static bool is_json_string(struct kstr json) {
    int32_t i = 0;

    while (i < json.len && (unsigned char)json.s[i] <= ' ') i++;
    return i < json.len && json.s[i] == '"';
}

static int add_json_string(struct strbuf *lines, struct kstr json, struct connect_error *error) {
    struct connect_value value;
    struct arena arena;

    arena_init(&arena, LINES_MAX);
    int err = connect_json_read(json, &arena, &value, error);
    if (!err) strbuf_add(lines, value.text.s, (size_t)value.text.len);
    arena_free(&arena);
    return err;
}

/* Text and bytes are written as they are, and everything else as JSON. */
static int add_value(struct strbuf *lines, const struct connect_data *data, struct connect_error *error) {
    const struct connect_value *value = &data->value;
    bool is_logical = data->schema && data->schema->logical;

    if (value->type == CONNECT_STRING || (value->type == CONNECT_BYTES && !is_logical)) {
        strbuf_add(lines, value->text.s, (size_t)value->text.len);
        return 0;
    }
    if (value->type == CONNECT_JSON && is_json_string(value->text))
        return add_json_string(lines, value->text, error);
    return connect_json_write(data, CONNECT_JSON_READABLE, lines, error);
}

static int add_line(struct file_sink *sink, const struct connect_record *record,
                    struct connect_error *error) {
    struct strbuf *lines = &sink->lines;
    size_t before = lines->len;

    int err = add_value(lines, &record->value, error);
    strbuf_add(lines, "\n", 1);
    if (!strbuf_ok(lines))
        return connect_fail(error, OE_INVALID,
                            "The lines of one batch do not fit into memory. Lower "
                            "consumer.override.max.poll.records");
    if (err != OE_MALFORMED) return err;

    lines->len = before;
    return sink->task->refuse(sink->task, record, error);
}

/* ---- the plug-in ---- */

static int file_sink_put(void *instance, const struct connect_record *records, int n,
                         struct connect_error *error) {
    struct file_sink *sink = instance;
    int err = 0;

    for (int i = 0; i < n && !err; i++) err = add_line(sink, &records[i], error);
    if (!err && sink->lines.len) err = write_lines(sink, error);

    if (sink->lines.cap > LINES_KEPT) strbuf_free(&sink->lines);
    strbuf_reset(&sink->lines);
    return err;
}

static void file_sink_stop(void *instance) {
    struct file_sink *sink = instance;

    line_file_close(&sink->file);
    strbuf_free(&sink->lines);
    free(sink);
}

static int file_sink_start(struct sink_task *task, const struct connect_config *config, void **instance,
                           struct connect_error *error) {
    const char *path = connect_config_text(config, "file");
    int err = file_path_check(path, task->task.guards, error);
    if (err) return err;

    struct file_sink *sink = xcalloc(1, sizeof *sink);
    sink->task = task;
    sink->file = (struct line_file){.path = path, .judge = judge_file, .context = sink, .fd = -1};
    strbuf_init(&sink->lines, LINES_MAX);

    /* The status should not wait for the first record to tell that the file cannot be written. */
    err = line_file_open(&sink->file);
    if (err) {
        err = explain(sink, err, error);
        file_sink_stop(sink);
        return err;
    }
    *instance = sink;
    return 0;
}

const struct connect_sink file_stream_sink = {
    .plugin = {CONNECT_SINK, "org.apache.kafka.connect.file.FileStreamSinkConnector",
               "Appends records to a file, one on each line", keys, file_path_validate},
    .task_class = "org.apache.kafka.connect.file.FileStreamSinkTask",
    .is_pinned = file_path_is_pinned,
    .takes_json = true,
    .start = file_sink_start,
    .put = file_sink_put,
    .stop = file_sink_stop,
};
