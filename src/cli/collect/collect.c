/* `ottla collect`: turns the options into inputs, and runs the agent (services/collect/agent.h). */
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/host_port.h"
#include "base/io/process/machine.h"
#include "base/mem.h"
#include "base/re2.h"
#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/collect/settings.h"
#include "cli/collect/show.h"
#include "cli/command.h"
#include "cli/outside.h"
#include "client/security.h"
#include "services/collect/agent.h"
#include "services/collect/files/files.h"
#include "services/collect/journald/journald.h"
#include "services/collect/syslog/syslog.h"

enum {
    REQUEST_TIMEOUT_MS = 10000, /* also the longest that a stop waits for one answer */
    GIVE_UP_MS = 30000,
    RESPONSE_MAX = 64 << 20,
    SENTENCE_MAX = 16 << 10,
    TOPIC_MAX = 249,
};

struct collect {
    struct cli *cli;
    struct agent_options agent;
    char host[MACHINE_NAME];
    char *state_folder;
    struct client_security *security;

    VEC(struct agent_opener) openers;
    struct collect_list patterns, syslog_addresses;
    struct files_options files;
};

/* ---- the inputs ---- */

/* Each kind of input has a function here that checks its options and adds its openers, and a line in
 * add_inputs. They return 0, or an exit status after one line. */

static int open_files(const void *options, struct kstr state, struct collect_input **input,
                      struct strbuf *error) {
    return files_open(options, state, input, error);
}

static int add_files(struct collect *run) {
    const char *format = collect_setting(run->cli, "format"),
               *multiline = collect_setting(run->cli, "multiline");
    run->patterns = collect_list_of(run->cli, "files");
    if (run->patterns.n == 0 && (format || multiline))
        return cli_wrong_usage("--%s applies only to files, and none were specified",
                               format ? "format" : "multiline");
    if (run->patterns.n == 0) return 0;

    vec_each (pattern, &run->patterns) {
        if (!**pattern || !strcmp(*pattern, "-"))
            return cli_wrong_usage("'%s' is not a file; to send standard input, use `ottla produce`",
                                   *pattern);
    }

    const char *why = NULL;
    struct re2_pattern *compiled = multiline ? re2_compile(multiline, strlen(multiline), &why) : NULL;
    if (multiline && !compiled)
        return cli_wrong_usage("--multiline %s: not a regular expression: %s", multiline, why);
    re2_free(compiled);

    run->files = (struct files_options){.patterns = (const char *const *)run->patterns.at,
                                        .patterns_n = run->patterns.n,
                                        .multiline = multiline,
                                        .ignored_folder = run->state_folder,
                                        .is_once = run->agent.is_once};
    if (format && !strcmp(format, "cri")) run->files.format = FILES_CRI;
    if (format && !strcmp(format, "docker")) run->files.format = FILES_DOCKER;
    vec_push(&run->openers, (struct agent_opener){"files", &run->files, open_files});
    return 0;
}

static int open_syslog(const void *address, struct kstr state, struct collect_input **input,
                       struct strbuf *error) {
    return syslog_open(address, input, error);
}

static int add_syslog(struct collect *run) {
    run->syslog_addresses = collect_list_of(run->cli, "syslog");

    vec_each (address, &run->syslog_addresses) {
        if (!syslog_is_address(*address))
            return cli_wrong_usage("--syslog %s: expected udp://HOST:PORT or tcp://HOST:PORT", *address);
        if (run->agent.is_once) return cli_wrong_usage("--once cannot be used with --syslog");
        vec_push(&run->openers, (struct agent_opener){SYSLOG_INPUT_NAME, *address, open_syslog});
    }
    return 0;
}

static int open_journal(const void *folder, struct kstr state, struct collect_input **input,
                        struct strbuf *error) {
    return journald_open(folder, state, input, error);
}

static int add_journal(struct collect *run) {
    const char *folder = collect_setting(run->cli, "journal-dir");
    if (folder && !*folder) return cli_wrong_usage("--journal-dir: the path is empty");

    if (folder || collect_flag(run->cli, "journal"))
        vec_push(&run->openers, (struct agent_opener){JOURNALD_INPUT_NAME, folder, open_journal});
    return 0;
}

static int add_inputs(struct collect *run) {
    int status = add_files(run);
    if (!status) status = add_syslog(run);
    if (!status) status = add_journal(run);
    if (status) return status;

    if (run->openers.n == 0)
        return cli_wrong_usage("there is nothing to collect: specify files, such as '/var/log/*.log'; see "
                               "`ottla collect --help`");
    if (run->openers.n > AGENT_INPUTS_MAX)
        return cli_wrong_usage("there are more than %d inputs", AGENT_INPUTS_MAX);
    run->agent.openers = run->openers.at;
    run->agent.openers_n = run->openers.n;
    return 0;
}

/* ---- the other options ---- */

static bool is_name(const char *text, size_t most) {
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return len > 0 && len <= most && !text[len] && strcmp(text, ".") != 0 && strcmp(text, "..") != 0;
}

static int check_topic(const char *option, const char *topic) {
    if (!topic || is_name(topic, TOPIC_MAX)) return 0;
    return cli_wrong_usage("--%s '%s': expected 1 to %d letters, digits, '.', '_' and '-'", option, topic,
                           TOPIC_MAX);
}

static int read_topic(struct collect *run) {
    const char *topic = run->agent.topic = collect_setting(run->cli, "topic");
    if (!topic)
        return cli_wrong_usage("--topic is missing (collect.topic in a file); see `ottla collect --help`");
    return check_topic("topic", topic);
}

static int read_state_folder(struct collect *run) {
    const char *given = collect_setting(run->cli, "state"), *base = getenv("XDG_STATE_HOME"),
               *home = getenv("HOME");
    if (given && !*given) return cli_wrong_usage("--state: the path is empty");
    int status = given ? 0 : read_topic(run);
    if (status) return status;

    if (given)
        run->state_folder = xstrdup(given);
    else if (base && *base == '/')
        run->state_folder = xasprintf("%s/ottla/collect/%s", base, run->agent.topic);
    else if (home && *home == '/')
        run->state_folder = xasprintf("%s/.local/state/ottla/collect/%s", home, run->agent.topic);
    else
        return cli_wrong_usage("--state is required, because $HOME is not set");
    run->agent.state_folder = run->state_folder;
    return 0;
}

static int read_options(struct collect *run) {
    struct agent_options *o = &run->agent;
    o->offsets_topic = collect_setting(run->cli, "offsets-topic");
    int status = read_topic(run);
    if (!status) status = check_topic("offsets-topic", o->offsets_topic);
    if (status) return status;
    if (run->cli->json) return cli_wrong_usage("--json needs --status");

    machine_name(run->host);
    o->host = collect_setting(run->cli, "host");
    if (o->host && !is_name(o->host, MACHINE_NAME - 1))
        return cli_wrong_usage("--host '%s': expected only letters, digits, '.', '_' and '-'", o->host);
    if (!o->host) o->host = run->host;

    struct host_port at;
    const char *metrics = o->metrics_address = collect_setting(run->cli, "metrics");
    if (metrics &&
        (strpbrk(metrics, "/, ") || !host_port_parse(metrics, strlen(metrics), &at) || at.port > 65535))
        return cli_wrong_usage("--metrics %s: expected HOST:PORT, such as 127.0.0.1:9469", metrics);

    o->is_once = collect_flag(run->cli, "once");
    o->give_up_ms = (int)cli_number(run->cli, "timeout-ms", 1, 3600000, GIVE_UP_MS);
    o->request_timeout_ms =
        o->is_once && o->give_up_ms < REQUEST_TIMEOUT_MS ? o->give_up_ms : REQUEST_TIMEOUT_MS;
    return run->cli->failed;
}

/* ---- running ---- */

static int create_client(struct collect *run, struct strbuf *error) {
    if (client_security_read(&run->security, client_config_get, run->cli->client_config, cli_outside(),
                             error))
        return cli_wrong_usage("%s", strbuf_str(error));

    struct client_options options = {.bootstrap = admin_bootstrap(run->cli),
                                     .client_id = "ottla-collect",
                                     .timeout_ms = run->agent.request_timeout_ms,
                                     .max_response = RESPONSE_MAX,
                                     .security = run->security,
                                     .follows_clock = true};
    if (!client_create(&options, &run->agent.client)) return 0;
    return cli_wrong_usage("--bootstrap-server: %s", client_why(run->agent.client));
}

/* Returns a descriptor that becomes readable. Threads that start later inherit the mask. */
static int catch_stop_signals(void) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);

    int fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd >= 0) sigprocmask(SIG_BLOCK, &signals, NULL);
    return fd;
}

static int run_agent(struct collect *run) {
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int status = read_options(run);
    if (!status) status = add_inputs(run);
    if (!status) status = create_client(run, &error);

    if (!status) {
        struct status_line line;
        run->agent.stop_fd = catch_stop_signals();
        run->agent.on_status = status_line_update;
        run->agent.context = &line;

        status_line_begin(&line);
        int err = agent_run(&run->agent, &error);
        status_line_end(&line);

        if (run->agent.stop_fd >= 0) close(run->agent.stop_fd);
        if (err) status = cli_fail("%s", strbuf_str(&error));
    }
    strbuf_free(&error);
    return status;
}

static int collect(struct cli *c) {
    struct collect run = {.cli = c};
    int status = collect_settings_read(c);
    if (!status) status = read_state_folder(&run);
    if (!status) status = cli_has(c, "status") ? show_status(run.state_folder, c->json) : run_agent(&run);

    client_destroy(run.agent.client);
    client_security_free(run.security);
    collect_list_free(&run.patterns);
    collect_list_free(&run.syslog_addresses);
    vec_free(&run.openers);
    free(run.state_folder);
    return status;
}

static const struct cli_option options[] = {
    {'t', "topic", "TOPIC", "the topic to write to", NULL, HINT_TOPIC},
    {0, "state", "DIR", "the directory for read positions (default: ~/.local/state/ottla/collect/TOPIC)",
     NULL, HINT_DIR},
    {0, "once", NULL, "send the existing lines and exit, instead of following the files"},
    {0, "multiline", "REGEX", "a matching line starts a record; other lines are appended to it"},
    {0, "format", "FORMAT", "the format of the files (default: lines)", "lines cri docker"},
    {0, "syslog", "ADDRESS", "receive syslog at udp://HOST:PORT or tcp://HOST:PORT; may be repeated"},
    {0, "journal", NULL, "follow this machine's systemd journal"},
    {0, "journal-dir", "DIR", "follow the systemd journal in this directory", NULL, HINT_DIR},
    {0, "host", "NAME", "for record keys and the `host` header (default: this machine's name)"},
    {0, "offsets-topic", "TOPIC",
     "an empty topic that the agent may read, so that it needs no Read on the log topic", NULL, HINT_TOPIC},
    {0, "metrics", "HOST:PORT", "serve Prometheus metrics at /metrics on this address"},
    {0, "status", NULL, "show which files the agent follows, and how far behind it is"},
    {0},
};

static const struct cli_example examples[] = {
    {"ottla collect --topic logs '/var/log/*.log'", "follow these files, including those created later"},
    {"ottla collect -t logs --once --multiline '^[0-9]{4}-' app.log",
     "send the new lines and exit; a stack trace stays in one record with its log line"},
    {"ottla collect -t pods --format cri '/var/log/pods/*/*/*.log'",
     "the output of a Kubernetes node's containers"},
    {"ottla collect -t system --journal --syslog udp://:514",
     "the systemd journal and syslog messages, as JSON"},
    {"ottla collect --state /var/lib/ottla-collect --status",
     "show the status of the agent that runs as a service"},
    {0},
};

const struct cli_command cli_collect_command = {
    .name = "collect",
    .arguments = "[GLOB]...",
    .summary = "send the lines of log files to a topic, each exactly once",
    .run = collect,
    .options = options,
    .examples = examples,
    .details =
        "Follows each log through rotations, including those that happen while the agent is stopped. Quote "
        "a\n"
        "GLOB so that files created later are found; ** matches any number of directories. Consumers need\n"
        "isolation.level=read_committed. While the cluster is unreachable the agent waits; with --once, for\n"
        "at most --timeout-ms.\n\n"
        "Options can also be set in --config-file, such as collect.topic=logs and collect.files=GLOB,GLOB.",
    .flags = CLI_CLIENT | CLI_JSON,
    .hint = HINT_FILE,
    .most = -1,
};
