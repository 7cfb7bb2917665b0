#include "cli/collect/show.h"

#include <errno.h>
#include <stdio.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/fs/file_owner.h"
#include "base/json/member.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/input.h"
#include "cli/terminal.h"
#include "services/collect/status.h"
#include "services/collect/store.h"

enum { STATUS_MAX = 1 << 30 };

/* ---- in the agent's terminal ---- */

static void print_log_line(struct log_sink *sink, enum log_level level, const char *text, size_t n) {
    struct status_line *line = container_of(sink, struct status_line, sink);
    mutex_lock(&line->lock);
    progress_end(&line->progress);
    fwrite(text, 1, n, stderr);
    mutex_unlock(&line->lock);
}

static void flush_nothing(struct log_sink *sink) {}

void status_line_begin(struct status_line *line) {
    line->sink = (struct log_sink){print_log_line, flush_nothing};
    mutex_init(&line->lock);
    progress_init(&line->progress);
    if (line->progress.on) log_set_sink(&line->sink);
}

void status_line_update(void *context, const struct agent_status *status) {
    struct status_line *line = context;
    char logs[COUNT_TEXT], records[COUNT_TEXT], behind[24], problems[COUNT_TEXT + 32] = "";
    if (status->problem)
        snprintf(problems, sizeof problems, ", waiting");
    else if (status->problems)
        snprintf(problems, sizeof problems, ", %s", format_count(logs, status->problems, "problem"));

    mutex_lock(&line->lock);
    progress_show(&line->progress, "following %s: %s sent, %s behind%s",
                  format_count(logs, status->rows.n, "log"), format_count(records, status->sent, "record"),
                  format_bytes(behind, (double)status->behind_bytes), problems);
    mutex_unlock(&line->lock);
}

void status_line_end(struct status_line *line) {
    log_set_sink(NULL);
    progress_end(&line->progress);
    mutex_destroy(&line->lock);
}

/* ---- from another process ---- */

/* 1 or 0; negative: unknown. */
static int is_agent_running(const char *folder) {
    char *path = xasprintf("%s/" STORE_LOCK_FILE, folder);
    struct file *lock = NULL;
    file_owner_keep(folder, STORE_LOCK_FILE);
    int err = fs_lock(fs_real(), path, &lock);

    file_unref(lock);
    free(path);
    return err == OE_AGAIN ? 1 : err;
}

static int64_t number_of(const struct jvalue *object, const char *name) {
    int64_t number = -1;
    jvalue_integer(jvalue_get(object, name), -1, INT64_MAX, &number);
    return number;
}

static void print_table(const struct jvalue *status, bool is_running) {
    static const char *const headings[] = {"INPUT", "NAME", "-RECORDS", "-BEHIND", "-LOST", "PROBLEM"};
    const struct jvalue *logs = jvalue_get(status, "logs");
    struct table table;
    table_init(&table, headings, sizeof headings / sizeof *headings);

    for (uint32_t i = 0; i < jvalue_count(logs); i++) {
        const struct jvalue *log = jvalue_item(logs, i);
        int64_t behind = number_of(log, "behind_bytes");
        char bytes[24];

        table_add(&table, "%s", jvalue_text_or_empty(log, "input"));
        table_add(&table, "%s", jvalue_text_or_empty(log, "name"));
        table_add_known(&table, number_of(log, "records"));
        table_add(&table, "%s", behind < 0 ? "-" : format_bytes(bytes, (double)behind));
        table_add_known(&table, number_of(log, "lost"));
        table_add(&table, "%s", jvalue_text_or_empty(log, "problem"));
    }

    char sent[COUNT_TEXT];
    print_escaped("The agent %s %s to topic %s, as %s.\n",
                  is_running ? "has sent" : "is not running. Its last run sent",
                  format_count(sent, number_of(status, "sent"), "record"),
                  jvalue_text_or_empty(status, "topic"), jvalue_text_or_empty(status, "id"));
    if (is_running && *jvalue_text_or_empty(status, "problem"))
        print_escaped("It is waiting: %s\n", jvalue_text_or_empty(status, "problem"));
    putchar('\n');
    table_print(&table);
}

static bool has_problem(const struct jvalue *status) {
    const struct jvalue *logs = jvalue_get(status, "logs");
    for (uint32_t i = 0; i < jvalue_count(logs); i++)
        if (*jvalue_text_or_empty(jvalue_item(logs, i), "problem")) return true;
    return *jvalue_text_or_empty(status, "problem");
}

static int print_status(const char *folder, const char *text, size_t len, bool as_json) {
    struct arena arena;
    arena_init(&arena, STATUS_MAX);
    const struct jvalue *status = jvalue_load(text, len, (struct jvalue_rules){0}, &arena, NULL);
    int running = is_agent_running(folder), result = CLI_FAILED;

    if (running < 0) {
        cli_fail("cannot check whether the agent is running: %s cannot be locked", folder);
    } else if (!jvalue_is(status, J_OBJECT)) {
        cli_fail("the status in %s is damaged; the agent writes it again when it starts", folder);
    } else if (as_json) {
        struct json j;
        json_init(&j);
        json_value(&j, NULL,
                   jvalue_with(status, "running", (struct jvalue){running ? J_TRUE : J_FALSE}, &arena));
        json_print(&j);
    } else {
        print_table(status, running);
    }

    if (running > 0 && jvalue_is(status, J_OBJECT) && !has_problem(status)) result = CLI_DONE;
    arena_free(&arena);
    return result;
}

int show_status(const char *folder, bool as_json) {
    char *path = xasprintf("%s/" STORE_STATUS_FILE, folder);
    uint8_t *text = NULL;
    size_t len = 0;
    int err = input_read(path, STATUS_MAX, &text, &len), result;

    if (err == OE_NOTFOUND)
        result =
            cli_fail("no agent has run with the state directory %s; specify another with --state", folder);
    else if (err)
        result = cli_fail("%s cannot be read: %s", path, strerror(errno));
    else
        result = print_status(folder, (const char *)text, len, as_json);

    free(text);
    free(path);
    return result;
}
