/* kafka-server-start and kafka-server-stop do what Kafka's scripts with these names do. With -daemon, the
 * server continues in the background, and its output goes to kafkaServer.out in $LOG_DIR, or in logs/ next to
 * the command's folder. Stop sends SIGTERM (or $SIGNAL) to every server of this program that the user may
 * signal, or only to those that --node-id or --process-role select. */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "cli/cli.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/tool.h"
#include "cli/outside.h"
#include "kafka/config/properties.h"

enum { PATH_BYTES = 4096, COMMAND_LINE_MAX = 1 << 20, ARGUMENTS_MAX = 3000 };

/* ---- start ---- */

/* Continues in a background process; the original process ends with status 0. */
static int detach(const char *command) {
    const char *given = getenv("LOG_DIR"), *slash = strrchr(command, '/');
    char folder[PATH_BYTES / 2], path[PATH_BYTES];
    if (given && *given)
        snprintf(folder, sizeof folder, "%s", given);
    else
        snprintf(folder, sizeof folder, "%.*s/../logs", slash ? (int)(slash - command) : 1,
                 slash ? command : ".");
    if (mkdir(folder, 0777) && errno != EEXIST) return cli_fail("%s: %s", folder, strerror(errno));
    snprintf(path, sizeof path, "%s/kafkaServer.out", folder);
    int out = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0666), /* it may be rotated */
        null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (out < 0 || null < 0) return cli_fail("%s: %s", path, strerror(errno));
    pid_t child = fork();
    if (child < 0) return cli_fail("it cannot be started: %s", strerror(errno));
    if (child > 0) _exit(0);
    setsid();
    dup2(null, STDIN_FILENO);
    dup2(out, STDOUT_FILENO);
    dup2(out, STDERR_FILENO);
    close(null);
    close(out);
    return 0;
}

int kafka_server_start_main(int argc, char **argv) {
    bool background = argc > 1 && !strcmp(argv[1], "-daemon");
    char *command = argv[0];
    if (argc < 2) {
        printf("USAGE: %s [-daemon] server.properties [--override property=value]*\n", command);
        return 1;
    }
    argc -= background;
    argv += background;
    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], "--version")) {
            puts("4.4.0");
            return 0;
        }
        if (!strcmp(argv[i], "--help")) argc = 1;
    }
    if (argc < 2) {
        fputs("USAGE: java [options] kafka.Kafka server.properties [--override property=value]*\n", stderr);
        return 1;
    }
    if (cli_check_jvm_options(true)) return 1; /* while the caller can still see the status */
    int status = background ? detach(command) : 0;
    if (status) return status;
    dup2(STDOUT_FILENO, STDERR_FILENO);     /* as in Kafka: scripts look for log lines on standard output */
    argv[0] = (char *)(uintptr_t) "server"; /* never written to */
    return cli_run(&cli_server_command, argc, argv) ? 1 : 0;
}

/* ---- stop ---- */

struct wanted {
    const char *node, *role; /* NULL: any */
    struct {
        pid_t pid;
        char *arguments; /* those after the verb */
    } found[ARGUMENTS_MAX];
    int n;
};

/* Gets the arguments after the verb, if the process runs this program as a server. n 0: it does not. */
static int server_arguments(const char *pid, char *text, size_t size, char **arguments) {
    char path[PATH_BYTES], own[PATH_BYTES], exe[PATH_BYTES];
    int n = 0;
    ssize_t a = readlink("/proc/self/exe", own, sizeof own);
    snprintf(path, sizeof path, "/proc/%s/exe", pid);
    ssize_t b = readlink(path, exe, sizeof exe);
    const char *slash = b > 0 ? memrchr(exe, '/', (size_t)b) : NULL;
    bool same = a > 0 && a == b && !memcmp(own, exe, (size_t)a);
    if (!same && !(slash && !strncmp(slash, "/ottla", 6))) return 0;
    snprintf(path, sizeof path, "/proc/%s/cmdline", pid);
    FILE *f = fopen(path, "r"); /* not by size: files of /proc have none */
    if (!f) return 0;
    size_t len = fread(text, 1, size - 1, f);
    fclose(f);
    text[len] = 0;
    for (char *p = text; p < text + len && n < ARGUMENTS_MAX; p += strlen(p) + 1) arguments[n++] = p;
    return n;
}

/* The index of the server's first argument; 0: not a server. */
static int first_argument(char **arguments, int n) {
    if (n && strstr(arguments[0], "kafka-server-start")) return 1;
    return n > 1 && !strcmp(arguments[1], "server") ? 2 : 0;
}

/* Do the configuration file or the overrides give the key one of these values? */
static bool has_value(char **arguments, int n, const char *folder, const char *key, const char *standard,
                      const char *wanted) {
    char path[PATH_BYTES], list[PATH_BYTES];
    const char *file = NULL, *value = standard;
    struct properties p = {0};
    struct strbuf error;
    uint8_t *text = NULL;
    size_t len = 0, key_len = strlen(key);
    for (int i = 0; i < n; i++)
        if (!strcmp(arguments[i], "--override"))
            i++;
        else if (arguments[i][0] != '-')
            file = arguments[i];
    if (file) {
        snprintf(path, sizeof path, "%s%s%s", *file == '/' ? "" : folder, *file == '/' ? "" : "/", file);
        strbuf_init(&error, PATH_BYTES);
        if (!fs_read_all(fs_real(), path, PROPERTIES_MAX_BYTES, &text, &len) &&
            !properties_parse(&p, (char *)text, len, path, &error) && properties_get(&p, key))
            value = properties_get(&p, key);
        strbuf_free(&error);
        free(text);
    }
    for (int i = 0; i + 1 < n; i++)
        if (!strcmp(arguments[i], "--override") && !strncmp(arguments[i + 1], key, key_len) &&
            arguments[i + 1][key_len] == '=')
            value = arguments[i + 1] + key_len + 1;
    snprintf(list, sizeof list, "%s", value);
    properties_free(&p);
    char *rest = list;
    for (char *one; (one = strsep(&rest, ", "));)
        if (!strcmp(one, wanted)) return true;
    return false;
}

static char *joined(char **words, int n) {
    struct strbuf all;
    strbuf_init(&all, COMMAND_LINE_MAX * 2);
    for (int i = 0; i < n; i++) strbuf_addf(&all, " %s", words[i]);
    char *text = xstrdup(strbuf_str(&all));
    strbuf_free(&all);
    return text;
}

static void match_process(struct wanted *w, const char *pid) {
    char *text = xmalloc(COMMAND_LINE_MAX), **arguments = xcalloc(ARGUMENTS_MAX, sizeof *arguments);
    char path[PATH_BYTES], folder[PATH_BYTES];
    int n = server_arguments(pid, text, COMMAND_LINE_MAX, arguments), first = first_argument(arguments, n);
    long number = strtol(pid, NULL, 10);
    bool is = first > 0 && number != getpid() && w->n < ARGUMENTS_MAX;
    if (is && (w->node || w->role)) {
        snprintf(path, sizeof path, "/proc/%s/cwd", pid);
        ssize_t len = readlink(path, folder, sizeof folder - 1);
        folder[len > 0 ? len : 0] = 0;
        is = (!w->node || has_value(arguments + first, n - first, folder, "node.id", "1", w->node)) &&
             (!w->role ||
              has_value(arguments + first, n - first, folder, "process.roles", "broker,controller", w->role));
    }
    if (is) {
        w->found[w->n].pid = (pid_t)number;
        w->found[w->n++].arguments = joined(arguments + first, n - first);
    }
    free(arguments);
    free(text);
}

/* Parses "15", "TERM" or "SIGTERM"; 0: no such signal. */
static int signal_number(const char *name) {
    if (isdigit((unsigned char)*name)) return (int)strtol(name, NULL, 10);
    if (!strncmp(name, "SIG", 3)) name += 3;
    for (int i = 1; i < NSIG; i++) {
        const char *known = sigabbrev_np(i);
        if (known && !strcmp(known, name)) return i;
    }
    return 0;
}

int kafka_server_stop_main(int argc, char **argv) {
    const char *name = getenv("SIGNAL");
    struct wanted w = {0};
    int number = signal_number(name && *name ? name : "TERM"), status = 0;
    for (int i = 1; i < argc; i++) {
        if (!strncmp(argv[i], "--node-id=", 10)) w.node = argv[i] + 10;
        if (!strncmp(argv[i], "--process-role=", 15)) w.role = argv[i] + 15;
    }
    if (w.node) w.role = NULL; /* the node id is more specific */
    if (!number) return cli_fail("%s: no such signal", name);
    DIR *processes = opendir("/proc");
    if (!processes) return cli_fail("/proc: %s", strerror(errno));
    for (struct dirent *e; (e = readdir(processes));)
        if (isdigit((unsigned char)e->d_name[0])) match_process(&w, e->d_name);
    closedir(processes);
    if (!w.n) {
        puts("No kafka server to stop");
        return 1;
    }
    for (int i = 0; i < w.n; i++) {
        int pid = (int)w.found[i].pid;
        if (kill(pid, number))
            status = cli_fail("process %d cannot be stopped: %s", pid, strerror(errno));
        else /* not to standard output, because Kafka's script prints nothing there */
            fprintf(stderr, "stopping process %d: server%s\n", pid, w.found[i].arguments);
        free(w.found[i].arguments);
    }
    return status;
}
