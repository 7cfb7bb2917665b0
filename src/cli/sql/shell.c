#include "cli/sql/shell.h"

#include <errno.h>
#include <inttypes.h>

#include "base/mem.h"
#include "cli/cli.h"
#include "cli/sql/editor.h"
#include "cli/sql/interrupt.h"
#include "cli/sql/splitter.h"
#include "cli/text.h"

#define BLANKS " \t\r\n"

enum { STATEMENT_MAX = 256 << 20 }; /* bytes */

struct shell {
    struct runner *runner;
    struct strbuf text; /* the statement as read so far */
    struct splitter splitter;
    int64_t first_line; /* the line of the input on which `text` begins */
    bool has_quit;
};

static const char help[] =
    "A statement ends with a semicolon. Every topic is a table: SELECT * FROM orders LIMIT 5;\n"
    "latest.TOPIC has the newest record of each key.\n\n"
    "  \\d        list the tables and views\n"
    "  \\d NAME   list the columns of a table, or of a view as SCHEMA.\"NAME\"\n"
    "  \\timing   toggle timing of statements\n"
    "  \\?        show this help\n"
    "  \\q        quit, as does Ctrl-D\n"
    "  Ctrl-C    cancel the running statement, or discard the current input\n";

/* ---- backslash commands ---- */

static int list_tables(struct runner *runner) {
    return runner_run(runner,
                      "SELECT n.nspname AS schema, c.relname AS name FROM pg_catalog.pg_class c"
                      " JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace"
                      " WHERE n.nspname NOT IN ('latest', 'pg_catalog', 'information_schema')"
                      " ORDER BY 1 DESC, 2",
                      RUNNER_OWN);
}

/* Topics have dots, dashes and capitals, so a name counts as it is typed, after one of our schemas. */
static int list_columns(struct runner *runner, struct kstr name) {
    static const char *const schemas[] = {"public.", "latest.", "ottla.", "pg_catalog.",
                                          "information_schema."};
    const char *schema = "";
    for (size_t i = 0; i < sizeof schemas / sizeof *schemas; i++)
        if (!strncmp(name.s, schemas[i], strlen(schemas[i]))) schema = schemas[i];

    struct strbuf query;
    strbuf_init(&query, STATEMENT_MAX);
    strbuf_addf(&query,
                "SELECT attname AS column, pg_catalog.format_type(atttypid, atttypmod) AS type"
                " FROM pg_catalog.pg_attribute WHERE attnum > 0 AND attrelid = '%s\"",
                schema);
    for (int32_t i = (int32_t)strlen(schema); i < name.len; i++) {
        if (name.s[i] == '\'') strbuf_adds(&query, "'");
        if (!strncmp(name.s + i, ".\"", 2) && i + 2 < name.len) /* a user's schema ends here */
            strbuf_adds(&query, "\".\"");
        else if (name.s[i] != '"')
            strbuf_add(&query, &name.s[i], 1);
    }
    strbuf_adds(&query, "\"'::regclass ORDER BY attnum");

    int status = runner_run(runner, strbuf_str(&query), RUNNER_OWN);
    strbuf_free(&query);
    return status;
}

/* line: begins with the backslash. */
static int run_command(struct shell *shell, const char *line) {
    struct runner *runner = shell->runner;
    struct kstr word = {line, (int32_t)strcspn(line, BLANKS ";")},
                rest = text_strip(kstr_of(line + word.len));
    if (rest.len && rest.s[rest.len - 1] == ';') rest.len--;

    if (kstr_is(word, "\\d") || kstr_is(word, "\\d+") || kstr_is(word, "\\dt") || kstr_is(word, "\\dt+"))
        return rest.len ? list_columns(runner, rest) : list_tables(runner);
    if (kstr_is(word, "\\q")) {
        shell->has_quit = true;
    } else if (kstr_is(word, "\\?")) {
        fputs(help, stdout);
    } else if (kstr_is(word, "\\timing")) {
        runner->is_timed = rest.len ? !kstr_is(rest, "off") : !runner->is_timed;
        if (runner->is_shell) printf("Timing is %s.\n", runner->is_timed ? "on" : "off");
    } else {
        return cli_fail("unknown command %.*s; \\? lists the commands", word.len, word.s);
    }
    return CLI_DONE;
}

/* ---- lines ---- */

static void drop_text(struct shell *shell, size_t len) {
    for (size_t i = 0; i < len; i++) shell->first_line += shell->text.s[i] == '\n';
    if (len) memmove(shell->text.s, shell->text.s + len, shell->text.len - len + 1);
    shell->text.len -= len;
    shell->splitter = (struct splitter){0};
}

/* Runs the first `len` bytes of the text, and drops them. */
static int run_text(struct shell *shell, size_t len) {
    struct kstr statement = text_strip((struct kstr){shell->text.s, (int32_t)len});
    char *text = xstrndup(statement.s, (size_t)statement.len);
    int64_t line = shell->first_line;
    for (const char *c = shell->text.s; c < statement.s; c++) line += *c == '\n';
    drop_text(shell, len);

    int status = runner_run(shell->runner, text, line);
    free(text);
    return status;
}

/* Runs what the line completes. line: ends with a NUL. */
static int take_line(struct shell *shell, const char *line) {
    const char *start = line + strspn(line, BLANKS);
    if (*start == '\\' && !shell->splitter.quote && !shell->splitter.comments)
        return run_command(shell, start);

    if (splitter_is_blank(&shell->splitter)) {
        drop_text(shell, shell->text.len);
        shell->first_line = shell->runner->lines_read;
    }
    strbuf_adds(&shell->text, line);
    if (shell->runner->is_shell) strbuf_adds(&shell->text, "\n");
    if (!strbuf_ok(&shell->text))
        return cli_fail("the statement exceeds the limit of %d MB", STATEMENT_MAX >> 20);

    int status = CLI_DONE;
    while (!status && !interrupt_is_pending() &&
           splitter_find_end(&shell->splitter, strbuf_str(&shell->text)))
        status = run_text(shell, shell->splitter.at);
    return status;
}

static struct shell shell_of(struct runner *runner) {
    struct shell shell = {.runner = runner};
    strbuf_init(&shell.text, STATEMENT_MAX);
    return shell;
}

static bool is_one_statement(const char *text) {
    struct splitter first = {0}, rest = {0};
    splitter_find_end(&first, text);
    splitter_find_end(&rest, text + first.at);
    return splitter_is_blank(&rest);
}

int shell_run_argument(struct runner *runner, const char *text) {
    struct shell shell = shell_of(runner);
    int status = *text == '\\' ? run_command(&shell, text) : runner_run(runner, text, RUNNER_TYPED);

    /* Other statements would have been rolled back or left out, which is no success. */
    return status == RUNNER_UNREAD && is_one_statement(text) ? CLI_DONE : status;
}

int shell_run_input(struct runner *runner) {
    struct shell shell = shell_of(runner);
    int status = CLI_DONE;

    while (!status && !shell.has_quit) {
        struct kstr line = runner_read_line(runner);
        if (interrupt_is_pending())
            status = RUNNER_STOPPED;
        else if (line.len < 0 && !feof(runner->input))
            status = cli_fail("%s cannot be read: %s", runner->input_name, strerror(errno));
        else if (line.len < 0)
            break;
        else if (strlen(line.s) < (size_t)line.len)
            status = cli_fail("%s:%" PRId64 ": the input is not UTF-8 text", runner->input_name,
                              runner->lines_read);
        else
            status = take_line(
                &shell, line.s + (runner->lines_read == 1 && !strncmp(line.s, "\xEF\xBB\xBF", 3) ? 3 : 0));
    }

    /* The last statement needs no semicolon. */
    if (!status && !shell.has_quit && !splitter_is_blank(&shell.splitter))
        status = run_text(&shell, shell.text.len);
    strbuf_free(&shell.text);
    return status;
}

/* ---- a terminal ---- */

/* As psql's: the first sign shows what is open, the second is * in a transaction and ! in a failed one. */
static void print_prompt(const struct shell *shell, char prompt[16]) {
    const struct splitter *splitter = &shell->splitter;
    char open = splitter_is_blank(splitter) ? '=' : '-';
    if (splitter->brackets) open = '(';
    if (splitter->quote) open = splitter->quote;

    const char *transaction = "";
    if (sql_session_status(shell->runner->session) == 'T') transaction = "*";
    if (sql_session_status(shell->runner->session) == 'E') transaction = "!";
    snprintf(prompt, 16, "ottla%c%s> ", open, transaction);
}

/* Newcomers try these words, which begin no statement. Gives the command that is meant, or the line. */
static const char *translate_word(const struct shell *shell, const char *line) {
    struct kstr word = text_strip(kstr_of(line));
    if (word.len && word.s[word.len - 1] == ';') word.len--;

    if (!splitter_is_blank(&shell->splitter)) return line;
    if (kstr_is(word, "exit") || kstr_is(word, "quit")) return "\\q";
    return kstr_is(word, "help") ? "\\?" : line;
}

int shell_converse(struct runner *runner) {
    struct shell shell = shell_of(runner);
    struct editor *editor = editor_open();
    struct strbuf typed; /* the lines of one entry of the history */
    strbuf_init(&typed, STATEMENT_MAX);
    puts("Every topic is a table. Type \\d to list them, \\? for help, \\q to quit.");

    while (!shell.has_quit) {
        char prompt[16];
        print_prompt(&shell, prompt);
        char *line = editor_read(editor, prompt);
        if (!line) putchar('\n');

        bool drops = interrupt_is_pending();
        shell.has_quit = !line && !drops;
        if (line && !drops) {
            strbuf_addf(&typed, "%s%s", typed.len ? "\n" : "", line);
            drops = take_line(&shell, translate_word(&shell, line)) || interrupt_is_pending();
        }
        free(line);

        if (drops) {
            strbuf_reset(&shell.text);
            shell.splitter = (struct splitter){0};
        }
        if (splitter_is_blank(&shell.splitter)) {
            if (typed.len) editor_remember(editor, typed.s);
            strbuf_reset(&typed);
        }
        interrupt_clear();
        clearerr(stdout); /* Ctrl-C may have ended a write */
        runner->write_error = 0;
    }

    editor_close(editor);
    strbuf_free(&typed);
    strbuf_free(&shell.text);
    return CLI_DONE;
}
