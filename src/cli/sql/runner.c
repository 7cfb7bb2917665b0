#include "cli/sql/runner.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "cli/cli.h"
#include "cli/sql/interrupt.h"
#include "cli/terminal.h"
#include "cli/text.h"
#include "services/sql/libraries/libraries.h"
#include "services/sql/tables/tables.h"

enum {
    PROGRESS_AFTER_MS = 500,
    PROGRESS_EVERY_MS = 100,
    ATTEMPTS_MAX = 8,
    EXCERPT = 50, /* bytes of a statement on each side of an error */
};

static struct runner *runner_of(struct sql_receiver *receiver) { return (struct runner *)receiver; }

/* ---- progress ---- */

static void show_progress(struct runner *runner) {
    int64_t ms = clock_mono_ms() - runner->began_ms;
    if (ms < PROGRESS_AFTER_MS) return;

    char read[32] = "", rows[48] = "";
    double done = sql_session_progress(runner->session);
    if (done > 0) snprintf(read, sizeof read, ", %d%% read", (int)(done * 100));
    if (runner->rows) snprintf(rows, sizeof rows, ", %" PRId64 " rows", runner->rows);
    progress_show(&runner->progress, "%.1f s%s%s; Ctrl-C cancels", (double)ms / 1000, read, rows);
}

static void *watch_statements(void *argument) {
    struct runner *runner = argument;

    mutex_lock(&runner->lock);
    while (!runner->is_closing) {
        if (runner->began_ms) show_progress(runner);
        cond_wait_until(&runner->closing, &runner->lock,
                        clock_mono_ns() + PROGRESS_EVERY_MS * INT64_C(1000000));
    }
    mutex_unlock(&runner->lock);
    return NULL;
}

/* Removes its line. It comes back if the statement keeps running for long. */
static void restart_progress(struct runner *runner, bool is_running) {
    mutex_lock(&runner->lock);
    progress_end(&runner->progress);
    runner->began_ms = is_running ? clock_mono_ms() : 0;
    runner->rows = 0;
    mutex_unlock(&runner->lock);
}

/* ---- the output ---- */

/* Right after writing, while errno is still that of the write. */
static void note_write_error(struct runner *runner) {
    if (ferror(stdout) && !runner->write_error) runner->write_error = errno ? errno : EIO;
}

static int check_output(const struct runner *runner, struct sql_error *error) {
    if (!runner->write_error) return 0;
    return sql_fail(error, "58030", "cannot write the output: %s", strerror(runner->write_error));
}

/* Between these two, the progress stays off a terminal to which a row is printed. */
static void begin_row(struct runner *runner) {
    mutex_lock(&runner->lock);
    runner->rows++;
    if (runner->shares_terminal) progress_end(&runner->progress);
}

static int end_row(struct runner *runner, struct sql_error *error) {
    note_write_error(runner);
    mutex_unlock(&runner->lock);
    return check_output(runner, error);
}

/* The file is opened with the first result, so that a mistyped statement leaves an old one alone. */
static int begin_output(struct runner *runner, struct sql_error *error) {
    if (runner->results.format == RESULTS_PARQUET)
        return sql_fail(error, "0A000", "only the rows of a SELECT can be written as Parquet");
    runner->has_output = true;
    if (!runner->output_path || runner->screen) return 0;

    FILE *file = fopen(runner->output_path, "we");
    if (!file)
        return sql_fail(error, "58030", "%s cannot be written: %s", runner->output_path, strerror(errno));
    if (isatty(fileno(file))) { /* only stdout has the filter of cli/terminal.h */
        fclose(file);
        return sql_fail(error, "58030", "%s is a terminal: omit --output", runner->output_path);
    }

    runner->screen = stdout;
    stdout = file;
    return 0;
}

/* ---- the receiver ---- */

static int on_describe(struct sql_receiver *receiver, const struct sql_description *rows,
                       struct sql_error *error) {
    struct runner *runner = runner_of(receiver);
    if (begin_output(runner, error)) return OE_INVALID;

    begin_row(runner);
    runner->rows = 0;
    runner->has_rows = true;
    results_begin(&runner->results, rows);
    return end_row(runner, error);
}

static int on_row(struct sql_receiver *receiver, const struct sql_description *rows,
                  const struct sql_value *values, const struct sql_context *context,
                  struct sql_error *error) {
    struct runner *runner = runner_of(receiver);

    begin_row(runner);
    bool fits = results_add(&runner->results, rows, values, context);
    if (end_row(runner, error)) return OE_INVALID;
    return fits ? 0 : sql_fail_memory(error);
}

static void on_complete(struct sql_receiver *receiver, const char *tag) {
    struct runner *runner = runner_of(receiver);
    int64_t rows = runner->rows;
    restart_progress(runner, false);

    /* Programs that read CSV or JSON get nothing but rows. */
    results_end(&runner->results, true);
    bool is_for_people =
        runner->is_shell || (runner->results.format == RESULTS_TABLE && !runner->output_path);
    if (runner->has_rows && runner->is_shell) printf("(%" PRId64 " %s)\n", rows, rows == 1 ? "row" : "rows");
    if (tag && !runner->has_output && is_for_people) puts(tag);
    fflush(stdout);
    note_write_error(runner);

    runner->has_output = runner->has_rows = runner->may_repeat = false;
    restart_progress(runner, true);
}

static int on_flush(struct sql_receiver *receiver, struct sql_error *error) {
    struct runner *runner = runner_of(receiver);
    runner->may_repeat = false;

    mutex_lock(&runner->lock);
    if (runner->shares_terminal && runner->results.page.cells.n) progress_end(&runner->progress);
    results_flush(&runner->results);
    return end_row(runner, error);
}

static void on_notice(struct sql_receiver *receiver, const char *severity, const struct sql_error *notice) {
    restart_progress(runner_of(receiver), true);
    cli_fail("%s: %s", strcmp(severity, "WARNING") ? "notice" : "warning", notice->message);
}

static void on_setting(struct sql_receiver *receiver, const char *name, const char *value) {}

static int on_copy_begin(struct sql_receiver *receiver, bool to_client, enum sql_format format, int columns_n,
                         struct sql_error *error) {
    struct runner *runner = runner_of(receiver);
    if (to_client) return begin_output(runner, error);

    runner->may_repeat = false; /* its input cannot be read again */
    runner->copies_binary = format == SQL_FORMAT_BINARY;
    clearerr(runner->input);
    if (!isatty(fileno(runner->input))) return 0;
    restart_progress(runner, false);
    fputs("Type the rows, then a line with \\. or Ctrl-D.\n", stderr);
    return 0;
}

static int on_copy_write(struct sql_receiver *receiver, struct kstr data, struct sql_error *error) {
    begin_row(runner_of(receiver));
    fwrite(data.s, 1, (size_t)data.len, stdout);
    return end_row(runner_of(receiver), error);
}

static void on_copy_end(struct sql_receiver *receiver) {}

struct kstr runner_read_line(struct runner *runner) {
    ssize_t len = getline(&runner->line, &runner->line_size, runner->input);
    if (len < 0 || len > INT32_MAX || ferror(runner->input)) return KSTR_NULL;
    runner->lines_read++;
    return (struct kstr){runner->line, (int32_t)len};
}

static int on_copy_read(struct sql_receiver *receiver, struct kstr *data, struct sql_error *error) {
    struct runner *runner = runner_of(receiver);
    *data = runner_read_line(runner);
    if (interrupt_is_pending()) return sql_fail(error, "57014", "canceling statement due to user request");
    if (data->len < 0 && !feof(runner->input))
        return sql_fail(error, "58030", "cannot read the input: %s", strerror(errno));

    /* Among statements, the data ends at the marker. Without them, such a line may lie within CSV's
     * quotes. */
    bool has_statements = runner->input_name || isatty(fileno(runner->input));
    bool is_marker = kstr_is(*data, "\\.\n") || kstr_is(*data, "\\.\r\n") || kstr_is(*data, "\\.");
    if (is_marker && has_statements && !runner->copies_binary) *data = KSTR_NULL;
    return 0;
}

/* ---- errors ---- */

static bool continues_character(char c) { return ((uint8_t)c & 0xC0) == 0x80; }

static void add_excerpt(struct strbuf *out, const char *from, const char *to) {
    for (const char *tab; (tab = memchr(from, '\t', (size_t)(to - from))); from = tab + 1) {
        add_printable(out, from, (size_t)(tab - from), "");
        strbuf_adds(out, " ");
    }
    add_printable(out, from, (size_t)(to - from), "");
}

/* Prints the line that `at` is in, and a caret under it. */
static void print_position(const char *text, const char *at) {
    const char *from = at, *to = at;
    while (from > text && from[-1] != '\n' && (at - from < EXCERPT || continues_character(*from))) from--;
    while (!strchr("\r\n", *to) && (to - at < EXCERPT || continues_character(*to))) to++;

    struct strbuf line;
    strbuf_init(&line, PRINTABLE_MAX);
    strbuf_adds(&line, from > text && from[-1] != '\n' ? "  ..." : "  ");
    add_excerpt(&line, from, at);
    int width = 0;
    for (size_t i = 0; i < line.len; i++) width += !continues_character(line.s[i]);

    add_excerpt(&line, at, to);
    fprintf(stderr, "%s%s\n%*s^\n", strbuf_str(&line), strchr("\r\n", *to) ? "" : "...", width, "");
    strbuf_free(&line);
}

static void print_error(const struct runner *runner, const char *text, int64_t first_line,
                        const struct sql_error *error) {
    bool has_position =
        first_line != RUNNER_OWN && error->location >= 0 && (size_t)error->location <= strlen(text);

    if (runner->input_name && first_line > 0) {
        for (int32_t i = 0; has_position && i < error->location; i++) first_line += text[i] == '\n';
        cli_fail("%s:%" PRId64 ": %s (%s)", runner->input_name, first_line, error->message, error->state);
    } else {
        cli_fail("%s (%s)", error->message, error->state);
    }

    if (has_position) print_position(text, text + error->location);
    if (*error->detail) fprint_escaped(stderr, "  %s\n", error->detail);
    if (*error->hint) fprint_escaped(stderr, "  %s\n", error->hint);
}

/* ---- the runner ---- */

int runner_open(struct runner *runner, enum results_format format, struct sql_session_options options) {
    runner->receiver = (struct sql_receiver){.describe = on_describe,
                                             .row = on_row,
                                             .complete = on_complete,
                                             .notice = on_notice,
                                             .setting = on_setting,
                                             .copy_begin = on_copy_begin,
                                             .copy_write = on_copy_write,
                                             .copy_end = on_copy_end,
                                             .copy_read = on_copy_read,
                                             .flush = on_flush};
    results_init(&runner->results, format);
    mutex_init(&runner->lock);
    cond_init(&runner->closing);

    struct sql_error error;
    options.receiver = &runner->receiver;
    if (format == RESULTS_PARQUET) options.limits.output_path = runner->output_path;
    if (sql_libraries_check(&error) || sql_session_open(&options, &runner->session, &error))
        return cli_fail("%s", error.message);

    runner->shares_terminal = !runner->output_path && isatty(STDOUT_FILENO);
    progress_init(&runner->progress);
    runner->has_thread =
        runner->progress.on && !thread_start(&runner->thread, "sql-progress", 0, watch_statements, runner);
    interrupt_catch();
    return 0;
}

int runner_close(struct runner *runner, int status) {
    mutex_lock(&runner->lock);
    runner->is_closing = true;
    cond_signal(&runner->closing);
    mutex_unlock(&runner->lock);
    if (runner->has_thread) thread_join(&runner->thread);

    if (!status && sql_session_status(runner->session) == 'T')
        cli_fail("warning: the transaction has no COMMIT, and is rolled back");
    sql_session_close(runner->session);
    results_free(&runner->results);
    free(runner->line);
    cond_destroy(&runner->closing);
    mutex_destroy(&runner->lock);

    if (!runner->screen) return status;
    if (fclose(stdout) && !status)
        status = cli_fail("%s cannot be written: %s", runner->output_path, strerror(errno));
    stdout = runner->screen;
    return status;
}

/* Undoes the output of a statement that has failed. start: where it began in the output file. false: a reader
 * may have seen some of it. */
static bool take_back_output(struct runner *runner, off_t start) {
    if (runner->screen)
        return !fflush(stdout) && !ftruncate(fileno(stdout), start) && !fseeko(stdout, start, SEEK_SET);
    return runner->has_rows ? !runner->results.has_printed : !runner->rows;
}

/* Only this session knows now that a column is wider than its sample, so a new command would fail again. */
static bool prepare_repeat(struct runner *runner, off_t start, struct sql_error *error) {
    if (strcmp(error->state, SQL_STATE_WIDENED) || interrupt_is_pending()) return false;
    if (runner->may_repeat && sql_session_status(runner->session) == 'I' && take_back_output(runner, start))
        return true;

    if (!runner->is_shell)
        sql_add_hint(error, "Run the query on its own and with --output FILE, so that it can be restarted.");
    return false;
}

static int run_attempts(struct runner *runner, const char *text, struct sql_error *error) {
    off_t start = runner->screen ? ftello(stdout) : 0;

    for (int attempts = 1;; attempts++) {
        runner->may_repeat = attempts < ATTEMPTS_MAX;
        restart_progress(runner, true);
        interrupt_aim(runner->session);
        int rc = sql_session_run(runner->session, text, error);
        interrupt_aim(NULL);

        bool repeats = rc && prepare_repeat(runner, start, error);
        restart_progress(runner, false);
        results_end(&runner->results, false);
        runner->has_output = runner->has_rows = false;
        if (!repeats) return rc;
    }
}

int runner_run(struct runner *runner, const char *text, int64_t first_line) {
    struct sql_error error;
    int64_t began_ns = clock_mono_ns();

    int rc = run_attempts(runner, text, &error);
    if (!rc) rc = check_output(runner, &error);
    if (rc && runner->write_error != EPIPE) print_error(runner, text, first_line, &error);
    if (runner->is_timed) fprintf(stderr, "Time: %.3f ms\n", (double)(clock_mono_ns() - began_ns) / 1e6);

    if (!rc) return CLI_DONE;
    if (runner->write_error == EPIPE) return RUNNER_UNREAD;
    return interrupt_is_pending() ? RUNNER_STOPPED : CLI_FAILED;
}
