/* Finds out by which of Kafka's names ottla was started; and `ottla install-kafka-names`, which makes the
 * links. */
#include "cli/kafka_tools/dispatch.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/command.h"
#include "cli/output.h"
#include "cli/terminal.h"

enum { PATH_MAX_BYTES = 4096 };

static const struct tool_entry {
    const char *name, *summary;
    int (*run)(int argc, char **argv);
} tools[] = {
#define NAME(name, function, summary) {name, summary, function},
#include "cli/kafka_tools/list.h"
#undef NAME
    {NULL, NULL, NULL},
};

bool kafka_tools_dispatch(int argc, char **argv, int *status) {
    const char *slash = strrchr(argv[0], '/'), *base = slash ? slash + 1 : argv[0];
    if (strncmp(base, "kafka-", 6) != 0) return false;
    base += 6;
    size_t n = strlen(base);
    if (n > 3 && !strcmp(base + n - 3, ".sh")) n -= 3;
    for (const struct tool_entry *t = tools; t->name; t++)
        if (strlen(t->name) == n && !memcmp(t->name, base, n)) {
            terminal_guard(t->name);
            *status = t->run(argc, argv);
            if (fflush(stdout) && errno != EPIPE && !*status)
                *status = cli_fail("the output cannot be written: %s", strerror(errno));
            return true;
        }
    return false;
}

/* ---- install-kafka-names ---- */

/* Makes one link to this binary. Replaces an existing link, but no other file. */
static int install_link(const char *binary, const char *folder, const char *name, const char *suffix) {
    char path[PATH_MAX_BYTES], target[PATH_MAX_BYTES];
    snprintf(path, sizeof path, "%s/kafka-%s%s", folder, name, suffix);
    if (readlink(path, target, sizeof target) >= 0 && unlink(path))
        return cli_fail("%s: cannot be replaced: %s", path, strerror(errno));
    if (!symlink(binary, path)) return 0;
    if (errno == EEXIST) return cli_fail("%s exists and is not a link; it is left as it is", path);
    return cli_fail("%s: %s", path, strerror(errno));
}

/* Makes the folder and its parents. */
static int make_folder(const char *path) {
    char part[PATH_MAX_BYTES];
    int n = snprintf(part, sizeof part, "%s", path);
    for (char *p = part + 1; n < PATH_MAX_BYTES && p <= part + n; p++) {
        if (*p && *p != '/') continue;
        char end = *p;
        *p = 0;
        if (mkdir(part, 0777) && errno != EEXIST)
            return cli_fail("%s cannot be made: %s", part, strerror(errno));
        *p = end;
    }
    return 0;
}

static void print_installed(const char *folder) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_text(&j, "folder", folder);
    json_open_member(&j, "tools", '[');
    for (const struct tool_entry *t = tools; t->name; t++) json_text(&j, NULL, t->name);
    json_close(&j, ']');
    json_close(&j, '}');
    json_print(&j);
}

static int run_install(struct cli *c) {
    char binary[PATH_MAX_BYTES];
    int made = 0, status = 0;
    ssize_t n = readlink("/proc/self/exe", binary, sizeof binary - 1);
    if (n < 0) return cli_fail("/proc/self/exe: %s", strerror(errno));
    binary[n] = 0;
    status = make_folder(c->args[0]);
    for (const struct tool_entry *t = tools; t->name && !status; t++) {
        status = install_link(binary, c->args[0], t->name, ".sh");
        if (!status) status = install_link(binary, c->args[0], t->name, "");
        made += !status;
    }
    if (status) return status;
    if (c->json)
        print_installed(c->args[0]);
    else
        printf("%s: %d of Kafka's tools, each with and without .sh\n", c->args[0], made);
    return CLI_DONE;
}

static const struct cli_example examples[] = {
    {"ottla install-kafka-names ~/bin", "from now on kafka-topics.sh is ottla"},
    {0},
};
static const struct cli_command command = {
    .name = "install-kafka-names",
    .arguments = "DIR",
    .summary = "links with the names of Kafka's tools, so that scripts find them",
    .run = run_install,
    .examples = examples,
    .flags = CLI_JSON,
    .hint = HINT_DIR,
    .least = 1,
    .most = 1};

int kafka_tools_install(int argc, char **argv) { return cli_run(&command, argc, argv); }
