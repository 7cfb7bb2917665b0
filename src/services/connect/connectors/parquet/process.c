/* The folder is the child's $TMPDIR. The parent sends a struct request and a statement, and the child answers
 * with a struct response and the result. */
#include "services/connect/connectors/parquet/process.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/io/fs/private_dir.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/process/child.h"
#include "base/io/process/process.h"
#include "base/mem.h"
#include "services/connect/connectors/parquet/flat_lines.h"
#include "services/sql/engine/engine.h"
#include "services/sql/libraries/confinement.h"
#include "services/sql/libraries/libraries.h"

#define SPILL_NAME "spill"
#define SPILL_BYTES (INT64_C(1) << 50) /* the engine stops earlier, before it crowds the file system */

enum {
    TEXT_MAX = 256 << 20, /* bytes of a statement or a result */
    STOP_CHECK_MS = 250,
    ENGINE_BASE_BYTES = 256 << 20, /* the fixed part of DuckDB's own limit, which also grows with the rows */
    LITTLE_BYTES = 96 << 20,
    HEADROOM_BYTES = 768 << 20,
    PROCESS_BASE_BYTES = 512 << 20, /* address space, besides what DuckDB counts */
};

struct request {
    int64_t input_bytes;
    size_t len;
    enum parquet_memory memory;
    bool wants_result;
    bool has_lines; /* a struct flat_lines follows the statement */
};

struct response {
    size_t len;
    int err;
    struct sql_error error;
};

/* The child has one too, with only `data`. */
struct parquet_process {
    struct connect_task *task;
    char *folder;
    int64_t input_bytes;
    int pid; /* 0: it has been reaped */
    int data, control;
};

static int64_t engine_bytes(int64_t input_bytes) { return ENGINE_BASE_BYTES + 4 * input_bytes; }

static bool lacks_memory(const struct sql_error *failure) { return !strncmp(failure->state, "53200", 5); }

static bool is_of_disk(const struct sql_error *failure) {
    return !strncmp(failure->state, "53100", 5) || !strncmp(failure->state, "58030", 5);
}

void parquet_quote(const char *text, char quote, struct strbuf *out) {
    strbuf_add(out, &quote, 1);
    for (const char *c = text; *c; c++) {
        if (*c == quote) strbuf_add(out, c, 1);
        strbuf_add(out, c, 1);
    }
    strbuf_add(out, &quote, 1);
}

/* ---- the socket. false: the other side has ended, or the task stops ---- */

static bool await_socket(const struct parquet_process *process, bool to_write) {
    struct connect_task *task = process->task;
    do {
        if (task && task->is_stopping) return false;
        if (task) task->helper_bytes = child_memory(process->pid);
    } while (connect_wait(process->data, to_write, STOP_CHECK_MS) == OE_TIMEOUT);
    return true;
}

static bool send_bytes(const struct parquet_process *process, const void *bytes, size_t len) {
    for (size_t done = 0; done < len;) {
        ssize_t n = socket_send(process->data, (const char *)bytes + done, len - done, false);
        if (n > 0) done += (size_t)n;
        if (n <= 0 && (n != OE_AGAIN || !await_socket(process, true))) return false;
    }
    return true;
}

static bool receive_bytes(const struct parquet_process *process, void *bytes, size_t len) {
    for (size_t done = 0; done < len;) {
        ssize_t n = socket_recv(process->data, (char *)bytes + done, len - done);
        if (n > 0) done += (size_t)n;
        if (n <= 0 && (n != OE_AGAIN || !await_socket(process, false))) return false;
    }
    return true;
}

static bool receive_text(const struct parquet_process *process, size_t len, struct strbuf *text) {
    strbuf_reset(text);
    if (len > TEXT_MAX || !strbuf_reserve(text, len) || !receive_bytes(process, text->s, len)) return false;

    text->len = len;
    text->s[len] = '\0';
    return true;
}

/* ---- the child ---- */

static int confine_to_folder(const char *folder, struct private_dir *spill, struct sql_error *error) {
    if (private_dir_reserve(spill, SPILL_NAME))
        return sql_fail(error, "58030", "could not write to %s", folder);

    /* The engine's own libraries may be anywhere, so it is loaded first. No record has been read yet. */
    void *library;
    if (sql_library_load(SQL_LIBRARY_ENGINE, &library, error)) return OE_INVALID;
    return sql_confine(&(struct confinement){.writable = (const char *[]){folder, NULL}}, NULL, error);
}

static int open_engine(const char *folder, const struct private_dir *spill, int64_t input_bytes,
                       struct sql_engine **engine, struct sql_error *error) {
    struct sql_engine_limits limits = {.memory_bytes = engine_bytes(input_bytes),
                                       .spill_bytes = SPILL_BYTES,
                                       .threads = 1,
                                       .folder = folder,
                                       .spill = spill};
    process_limit_memory(2 * limits.memory_bytes + HEADROOM_BYTES + PROCESS_BASE_BYTES);

    if (sql_engine_open(&limits, engine, error)) return OE_INVALID;
    if (sql_engine_run(*engine, "ATTACH ':memory:' AS scratch", NULL, error)) return OE_INVALID;
    return sql_engine_run(*engine, "USE scratch", NULL, error);
}

/* *current: the limit that the engine has. */
static int limit_memory(struct sql_engine *engine, enum parquet_memory wanted, int64_t input_bytes,
                        enum parquet_memory *current, struct sql_error *error) {
    if (wanted == *current) return 0;

    int64_t bytes = engine_bytes(input_bytes);
    if (wanted == PARQUET_MEMORY_AMPLE) bytes += HEADROOM_BYTES;
    if (wanted == PARQUET_MEMORY_LITTLE) bytes = input_bytes > LITTLE_BYTES ? input_bytes : LITTLE_BYTES;

    char statement[64];
    snprintf(statement, sizeof statement, "SET max_memory = '%" PRId64 "B'", bytes);
    int err = sql_engine_run(engine, statement, NULL, error);
    if (!err) *current = wanted;
    return err;
}

static int run_statement(struct sql_engine *engine, const struct request *request,
                         const struct flat_lines *lines, const char *statement, enum parquet_memory *current,
                         struct strbuf *result, struct sql_error *error) {
    for (enum parquet_memory memory = request->memory;; memory = PARQUET_MEMORY_USUAL) {
        strbuf_reset(result);
        int err = limit_memory(engine, memory, request->input_bytes, current, error);
        if (!err && request->has_lines)
            err = flat_lines_query(engine, lines, statement, result, error);
        else if (!err)
            err = sql_engine_run(engine, statement, request->wants_result ? result : NULL, error);

        /* A statement that fails has changed no table, and its next attempt overwrites its file. */
        if (!err || memory != PARQUET_MEMORY_LITTLE || !lacks_memory(error)) return err;
    }
}

int parquet_process_run(void) {
    child_begin("ottla-parquet");
    child_forget_variable("KAFKA_OPTS");

    const struct parquet_process parent = {.data = CHILD_DATA_FD};
    struct sql_engine *engine = NULL;
    enum parquet_memory memory = PARQUET_MEMORY_USUAL;
    struct private_dir spill = {0};
    struct strbuf statement, result;
    strbuf_init(&statement, TEXT_MAX);
    strbuf_init(&result, TEXT_MAX);

    struct request request;
    struct response response = {0};
    const char *folder = getenv("TMPDIR") ?: "";
    response.err = confine_to_folder(folder, &spill, &response.error);

    while (receive_bytes(&parent, &request, sizeof request) &&
           receive_text(&parent, request.len, &statement)) {
        struct flat_lines lines;
        if (request.has_lines && !receive_bytes(&parent, &lines, sizeof lines)) break;

        /* What would fit into the usual memory must not fail because the disk has no room for it. */
        if (request.memory == PARQUET_MEMORY_LITTLE &&
            private_dir_room(&spill, 0) < 2 * engine_bytes(request.input_bytes))
            request.memory = PARQUET_MEMORY_USUAL;

        strbuf_reset(&result);
        if (!engine && !response.err)
            response.err = open_engine(folder, &spill, request.input_bytes, &engine, &response.error);
        if (!response.err)
            response.err =
                run_statement(engine, &request, &lines, statement.s, &memory, &result, &response.error);

        response.len = result.len;
        if (!send_bytes(&parent, &response, sizeof response) || !send_bytes(&parent, result.s, result.len))
            break;
    }

    int err = engine ? 0 : OE_INVALID;
    sql_engine_close(engine);
    private_dir_release(&spill);
    strbuf_free(&statement);
    strbuf_free(&result);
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

int parquet_process_start(struct connect_task *task, const char *folder, int64_t input_bytes,
                          struct parquet_process **out, struct connect_error *error) {
    static char *const command[] = {"ottla", "web", "--" PARQUET_PROCESS_OPTION, NULL};
    struct parquet_process process = {task, .input_bytes = input_bytes};
    const char *why;
    *out = NULL;
    if (child_start(command, folder, &process.pid, &process.data, &process.control, &why))
        return connect_fail(error, OE_AGAIN, "The process that writes Parquet cannot be started: %s.", why);

    process.folder = xstrdup(folder);
    *out = xmalloc(sizeof process);
    **out = process;
    return 0;
}

static int fail_statement(const struct sql_error *failure, struct connect_error *error) {
    return connect_fail(error, is_of_disk(failure) ? OE_AGAIN : OE_INVALID,
                        "Parquet cannot be written: %.*s.%s%s%.*s", (int)sizeof failure->message,
                        failure->message, lacks_memory(failure) ? " Lower file.max.bytes." : "",
                        *failure->detail ? " " : "", (int)sizeof failure->detail, failure->detail);
}

int parquet_process_query(struct parquet_process *process, const char *statement, struct strbuf *result,
                          struct connect_error *error) {
    return parquet_process_query_with(process, PARQUET_MEMORY_USUAL, NULL, statement, result, error);
}

int parquet_process_query_with(struct parquet_process *process, enum parquet_memory memory,
                               const struct flat_lines *lines, const char *statement, struct strbuf *result,
                               struct connect_error *error) {
    ASSERT(process->pid && (result || !lines));
    struct request request;
    memset(&request, 0, sizeof request); /* its padding is sent too */
    request.input_bytes = process->input_bytes;
    request.len = strlen(statement);
    request.memory = memory;
    request.wants_result = result != NULL;
    request.has_lines = lines != NULL;

    struct response response;
    if (send_bytes(process, &request, sizeof request) && send_bytes(process, statement, request.len) &&
        (!lines || send_bytes(process, lines, sizeof *lines)) &&
        receive_bytes(process, &response, sizeof response)) {
        if (response.err) return fail_statement(&response.error, error);
        if (!result || receive_text(process, response.len, result)) return 0;
        if (!strbuf_ok(result))
            return connect_fail(error, OE_AGAIN, "There is no memory for a result of DuckDB.");
    }
    if (process->task->is_stopping) return OE_CLOSED;

    char ending[CHILD_ENDING];
    child_reap(process->pid, ending);
    process->pid = 0;
    return connect_fail(error, OE_AGAIN, "The process that writes Parquet has ended with %s.", ending);
}

void parquet_process_stop(struct parquet_process *process) {
    if (!process) return;

    char ending[CHILD_ENDING];
    if (process->pid) child_reap(process->pid, ending);
    socket_close(process->data);
    socket_close(process->control);
    private_dir_sweep(process->folder, SPILL_NAME);

    process->task->helper_bytes = 0;
    free(process->folder);
    free(process);
}
