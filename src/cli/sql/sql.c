/* ottla sql: statements over topics. The session and its engine run in this process, as a client of the
 * cluster, so they need no SQL listener, and work with Apache Kafka too. */
#include <errno.h>
#include <libgen.h>
#include <strings.h>
#include <unistd.h>

#include "base/io/process/machine.h"
#include "base/mem.h"
#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/sql/shell.h"
#include "client/security.h"

#define GIB (INT64_C(1) << 30)

enum { RESPONSE_MAX = 256 << 20 };

/* A table of text under such a name is a file that its program cannot open. */
static bool is_binary_extension(const char *extension) {
    static const char *const known[] = {"xlsx", "xlsm", "xlsb",  "xls",     "ods", "numbers", "docx",   "pdf",
                                        "avro", "orc",  "arrow", "feather", "db",  "sqlite",  "duckdb", "gz",
                                        "zst",  "bz2",  "xz",    "lz4",     "zip", "7z"};
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (!strcasecmp(extension, known[i])) return true;
    return false;
}

static int choose_format(const struct cli *c, enum results_format *format) {
    static const struct {
        const char *name;
        enum results_format format;
    } names[] = {{"csv", RESULTS_CSV},
                 {"json", RESULTS_JSON},
                 {"jsonl", RESULTS_JSON},
                 {"ndjson", RESULTS_JSON},
                 {"parquet", RESULTS_PARQUET}};

    const char *name = cli_get(c, "format"), *path = cli_get(c, "output");
    if (c->json && name && strcmp(name, "json"))
        return cli_wrong_usage("--json cannot be used with --format %s", name);
    if (c->json) name = "json";
    if (!name && path && strrchr(path, '.')) {
        name = strrchr(path, '.') + 1;
        if (is_binary_extension(name))
            return cli_wrong_usage(
                "--output %s: ottla cannot write such a file; use .csv, which spreadsheets "
                "open, or .jsonl or .parquet",
                path);
    }

    *format = RESULTS_TABLE;
    for (size_t i = 0; name && i < sizeof names / sizeof *names; i++)
        if (!strcasecmp(name, names[i].name)) *format = names[i].format;
    if (*format == RESULTS_PARQUET && !path) return cli_wrong_usage("--format parquet needs --output FILE");
    return 0;
}

/* The engine writes a Parquet file itself, and does not say why it cannot. */
static int check_folder(const char *path) {
    char *copy = xstrdup(path);
    int status = 0;
    if (access(dirname(copy), W_OK | X_OK))
        status = cli_fail("%s cannot be written: %s", path, strerror(errno));
    free(copy);
    return status;
}

static int choose_input(const struct cli *c, struct runner *runner) {
    const char *path = cli_get(c, "file");
    if (path && c->args_n)
        return cli_wrong_usage("specify either a statement or --file, not both; see `ottla sql --help`");

    runner->input = stdin;
    if (path && strcmp(path, "-")) {
        runner->input = fopen(path, "re");
        runner->input_name = path;
        return runner->input ? 0 : cli_fail("%s cannot be read: %s", path, strerror(errno));
    }

    if (c->args_n) return 0;
    runner->is_shell = !path && !runner->output_path && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    if (!runner->is_shell) runner->input_name = "stdin";
    return 0;
}

static struct sql_session_options session_options(struct cli *c, const struct admin *admin) {
    static const struct sql_setting application = {"application_name", "ottla sql", NULL};
    const char *user = admin->security ? admin->security->who.user : NULL;
    int64_t memory = machine_memory() ? machine_memory() / 2 : GIB;

    return (struct sql_session_options){
        .cluster = {.bootstrap = admin_bootstrap(c),
                    .client_id = client_options_of(admin->client)->client_id,
                    .timeout_ms = admin->timeout_ms,
                    .max_response = RESPONSE_MAX,
                    .security = admin->security},
        .user = user ? user : "ottla",
        .database = "ottla",
        .process_id = getpid(),
        .settings = &application,
        .settings_n = 1,
        .limits = {.memory_bytes = cli_size(c, "memory", 16 << 20, GIB << 20, memory),
                   .spill_bytes = cli_size(c, "spill", 0, GIB << 20, 16 * GIB),
                   .threads = machine_cores()},
        .continuous_user = client_config_get(c->client_config, "ottla.sql.continuous.username"),
    };
}

static int run_session(struct cli *c, const struct admin *admin, struct runner *runner,
                       enum results_format format) {
    /* A connection brings the cluster's time, which now() needs at once. Some statements need no cluster. */
    (void)client_reach(admin->client, false);

    struct sql_session_options options = session_options(c, admin);
    if (c->failed) return c->failed;

    int status = runner_open(runner, format, options);
    if (status) return runner_close(runner, status);

    if (c->args_n)
        status = shell_run_argument(runner, c->args[0]);
    else
        status = runner->is_shell ? shell_converse(runner) : shell_run_input(runner);
    return runner_close(runner, status);
}

static int sql(struct cli *c) {
    struct runner runner = {.output_path = cli_get(c, "output")};
    enum results_format format = RESULTS_TABLE;
    int status = choose_format(c, &format);
    if (!status && format == RESULTS_PARQUET) status = check_folder(runner.output_path);
    if (!status) status = choose_input(c, &runner);
    if (status) return status;

    struct admin admin;
    status = admin_begin(c, &admin);
    if (!status) status = run_session(c, &admin, &runner, format);

    admin_end(&admin);
    if (runner.input != stdin) fclose(runner.input);
    return status;
}

static const struct cli_option options[] = {
    {'f', "file", "FILE", "run the statements of this file; - is standard input", NULL, HINT_FILE},
    {0, "format", "FORMAT", "the output format (default: table, or by the extension of --output)",
     "table csv json parquet"},
    {'o', "output", "FILE", "write the rows to this file", NULL, HINT_FILE},
    {0, "memory", "BYTES", "the memory limit, such as 2g (default: half of the machine's memory)"},
    {0, "spill", "BYTES",
     "the limit for temporary files, which hold what does not fit in memory (default: 16g)"},
    {0},
};
static const struct cli_example examples[] = {
    {"ottla sql", "start an interactive shell; \\d lists the tables"},
    {"ottla sql \"SELECT country, sum(amount) FROM orders GROUP BY 1\"",
     "aggregate by the fields of the records"},
    {"ottla sql \"SELECT * FROM latest.customers\" --json",
     "the newest record of each key, a line of JSON each"},
    {"ottla sql \"SELECT * FROM orders\" --output orders.parquet", "export a topic to a file"},
    {"ottla sql \"COPY orders (_key, amount) FROM STDIN (FORMAT csv)\" < orders.csv",
     "produce all rows or none"},
    {"ottla sql -f report.sql --format csv", "run the statements in a file"},
    {0},
};
static const char details[] =
    "Every topic is a table, and the dialect is PostgreSQL's. Statements run in this process, so the\n"
    "cluster needs no SQL listener, and may be Apache Kafka. Without a statement or a file, it reads\n"
    "standard input, or starts an interactive shell in a terminal. A file or a pipe is run statement by\n"
    "statement; the first error stops it with exit status 1. Several statements in the argument run as\n"
    "one transaction. In CSV, text that a spreadsheet would treat as a formula is prefixed with an\n"
    "apostrophe. For the exact text, use COPY (SELECT ...) TO STDOUT (FORMAT csv).";
const struct cli_command cli_sql_command = {
    "sql",    "[STATEMENT]", "query topics as tables, with PostgreSQL-compatible SQL",
    sql,      NULL,          options,
    examples, details,       .flags = CLI_CLIENT | CLI_JSON,
    .most = 1};
