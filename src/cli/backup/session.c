#include "cli/backup/session.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/java/regex.h"
#include "base/number.h"
#include "base/time/date.h"
#include "cli/output.h"
#include "cli/pattern_option.h"
#include "cli/terminal.h"
#include "cli/time_options.h"
#include "client/text/units.h"
#include "kafka/diagnosis/classify.h"

enum { STORE_RETRY_MS = 60000, MACHINE_MAX = 96 };

/* ---- what the backup calls ---- */

static void warn(struct backup *backup, const char *line) {
    progress_end(&container_of(backup, struct backup_session, backup)->progress);
    fprint_escaped(stderr, "ottla: warning: %s\n", line);
}

static void show_progress(struct backup *backup, const char *step, double fraction, int64_t bytes) {
    struct backup_session *session = container_of(backup, struct backup_session, backup);
    char size[24];
    if (!progress_due(&session->progress)) return;

    if (bytes)
        progress_show(&session->progress, "%s: %.0f %%, %s", step, 100 * fraction,
                      format_bytes(size, (double)bytes));
    else
        progress_show(&session->progress, "%s: %.0f %%", step, 100 * fraction);
}

/* Processes with the same text have one space of process ids. Empty: it is not known. */
static void name_machine(char machine[MACHINE_MAX]) {
    char boot[40] = "";
    struct stat pids;
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    bool is_known = file && fgets(boot, sizeof boot, file) && !stat("/proc/self/ns/pid", &pids);
    if (file) fclose(file);

    machine[0] = 0;
    if (is_known) snprintf(machine, MACHINE_MAX, "%.36s %llu ", boot, (unsigned long long)pids.st_ino);
}

static bool process_has_ended(const char *process) {
    char machine[MACHINE_MAX];
    int64_t pid;
    name_machine(machine);
    if (!*machine || strncmp(process, machine, strlen(machine)) != 0) return false;
    if (number_parse(kstr_of(process + strlen(machine)), 1, INT32_MAX, &pid)) return false;
    return kill((pid_t)pid, 0) && errno == ESRCH;
}

/* ---- a session ---- */

static int read_selection(struct cli *c, struct backup_session *session) {
    static const char *const parts[] = {"groups", "acls", "quotas", "schemas",
                                        "services"}; /* as enum backup_part */
    const char *value;
    for (int at = 0; (value = cli_next(c, "without", &at));)
        for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
            if (!strcmp(value, parts[i])) session->selection.without |= 1u << i;

    char why[REGEX_WHY] = "it is too long";
    const char *topics = session->topics_text = cli_pattern(c, "topics");
    if (topics && regex_compile(topics, strlen(topics), &session->topics, why))
        return cli_wrong_usage("--topics: '%s' is not a regular expression: %s", topics, why);
    session->selection.topics = session->topics;
    session->selection.topics_text = topics;
    return 0;
}

static int open_store(struct cli *c, struct backup *backup) {
    struct object_store_options options = {
        .url = backup->url,
        .takes_path = true,
        .endpoint = cli_get(c, "s3-endpoint"),
        .encryption = {cli_get(c, "s3-sse"), cli_get(c, "s3-sse-kms-key-id"), "--s3-sse",
                       "--s3-sse-kms-key-id"},
        .trusts_home = true,
        .retry_ms = (int)cli_number(c, "retry-ms", 0, INT32_MAX, STORE_RETRY_MS)};
    if (c->failed) return c->failed;

    struct strbuf error;
    strbuf_init(&error, BACKUP_LINE_MAX);
    int status =
        object_store_open(&options, &backup->store, &error) ? cli_wrong_usage("%s", strbuf_str(&error)) : 0;
    strbuf_free(&error);
    return status;
}

int backup_session_begin(struct cli *c, const char *option, struct backup_session *session) {
    return backup_session_begin_at(c, option, NULL, session);
}

int backup_session_begin_at(struct cli *c, const char *option, const struct client_options *cluster,
                            struct backup_session *session) {
    struct backup *backup = &session->backup;
    *session = (struct backup_session){0};
    *backup = (struct backup){.url = c->args_n ? c->args[0] : cli_get(c, option),
                              .warn = warn,
                              .show_progress = show_progress,
                              .process = session->process,
                              .process_has_ended = process_has_ended};
    if (!backup->url || (c->args_n && cli_has(c, option)))
        return cli_wrong_usage("specify the backup's location exactly once: --%s " OBJECT_STORE_URLS, option);

    char machine[MACHINE_MAX];
    name_machine(machine);
    snprintf(session->process, sizeof session->process, "%s%d", machine, (int)getpid());
    progress_init(&session->progress);

    int status = open_store(c, backup);
    bool is_client = !cluster && c->command->flags & CLI_CLIENT;
    if (!status && (is_client || (cluster && cluster->bootstrap))) status = read_selection(c, session);
    if (!status && is_client) status = admin_begin(c, &session->admin);
    if (status) return status;

    if (cluster) backup->cluster = *cluster;
    if (is_client)
        backup->cluster = (struct client_options){.bootstrap = admin_bootstrap(c),
                                                  .timeout_ms = session->admin.timeout_ms,
                                                  .security = session->admin.security,
                                                  .follows_clock = true};
    backup->cluster.client_id = "ottla-backup";
    backup->cluster.max_response = POINT_OBJECT_MAX;

    session->has_begun = true;
    return backup_begin(backup);
}

int backup_session_end(struct backup_session *session, int status) {
    progress_end(&session->progress);
    if (session->backup.failed) {
        bool is_denied = error_class_of(session->backup.error_code) == ERROR_DENIED;
        status = cli_fail("%s%s", session->backup.error, is_denied ? CLI_ACL_HINT : "");
    }

    if (session->has_begun) backup_end(&session->backup);
    object_store_close(session->backup.store);
    regex_free(session->topics);
    free(session->topics_text);
    admin_end(&session->admin);
    return status;
}

int backup_read_time(struct cli *c, const char *option, int64_t *ms) {
    if (!cli_has(c, option)) return 0;

    *ms = cli_time(c, option, 0);
    if (*ms >= 0) return c->failed;
    return cli_wrong_usage("--%s %s: that is before 1970; `ottla backup list` shows the times of the points",
                           option, cli_get(c, option));
}

int backup_read_moment(struct cli *c, struct restore_options *options) {
    options->inexact = cli_has(c, "inexact");
    if (options->inexact && !cli_has(c, "until")) return cli_wrong_usage("--inexact needs --until");
    if (backup_read_time(c, "until", &options->until_ms) || backup_read_time(c, "point", &options->point_ms))
        return CLI_USAGE;
    if (options->until_ms >= 0 && options->point_ms >= 0)
        return cli_wrong_usage("--until and --point cannot be used together");
    return 0;
}

/* ---- output ---- */

void backup_begin_point(struct json *j, int64_t time_ms, const struct point_totals *totals) {
    char time[DATE_TEXT];
    json_init(j);
    json_open(j, '{');
    json_text(j, "point", date_utc(time_ms, time));
    json_int(j, "time_ms", time_ms);
    json_int(j, "topics", totals->topics);
    json_int(j, "partitions", totals->partitions);
    json_int(j, "groups", totals->groups);
    json_int(j, "offsets", totals->offsets);
    json_int(j, "bytes", totals->bytes);
}

void backup_print_point(const char *verb, int64_t time_ms, const struct point_totals *totals) {
    char time[DATE_TEXT], topics[COUNT_TEXT], partitions[COUNT_TEXT], groups[COUNT_TEXT], size[24];
    printf("%s restore point %s: %s, %s, %s, %s", verb, date_utc(time_ms, time),
           format_count(topics, totals->topics, "topic"),
           format_count(partitions, totals->partitions, "partition"),
           format_count(groups, totals->groups, "group"), format_bytes(size, (double)totals->bytes));
}
