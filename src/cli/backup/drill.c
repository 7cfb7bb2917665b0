/* ottla backup drill. */
#include "client/backup/restore/drill.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/time/date.h"
#include "cli/backup/commands.h"
#include "cli/backup/report.h"
#include "cli/backup/session.h"
#include "cli/run/drill_node.h"
#include "client/backup/reports.h"

enum { NODE_TIMEOUT_MS = 60000 };

struct drill_session {
    struct backup_session session;
    void (*print_warning)(struct backup *backup, const char *line);
    VEC(char *) warnings;
};

/* ---- the folder ---- */

static bool lies_in_store(const char *folder, const char *url) {
    struct kstr path = kstr_after(kstr_of(url), "file://");
    char store[PATH_MAX];
    if (!realpath(path.len >= 0 ? path.s : url, store)) return false;

    size_t len = strlen(store);
    return !strncmp(folder, store, len) && (!folder[len] || folder[len] == '/');
}

/* Not /tmp, which is often memory. */
static int choose_folder(struct cli *c, char folder[PATH_MAX]) {
    const char *given = cli_get(c, "dir"), *variable = getenv("TMPDIR");
    if (!given) given = variable && *variable ? variable : "/var/tmp";
    if (!realpath(given, folder))
        return cli_fail("cannot use the folder %s: %s; choose another one with --dir", given,
                        strerror(errno));

    /* log.dirs is a list. */
    if (strchr(folder, ','))
        return cli_wrong_usage("a node cannot use the folder %s, which has a comma: choose one with --dir",
                               folder);

    const char *url = c->args_n ? c->args[0] : cli_get(c, "from");
    if (url && lies_in_store(folder, url))
        return cli_wrong_usage("the folder %s is part of the backup: choose another one with --dir", folder);
    return 0;
}

/* ---- output ---- */

static void keep_warning(struct backup *backup, const char *line) {
    struct drill_session *drill = container_of(backup, struct drill_session, session.backup);
    vec_push(&drill->warnings, xstrdup(line));
    drill->print_warning(backup, line);
}

static int64_t age_of(const struct backup_drilled *drilled) {
    int64_t age_ms = clock_wall_ms() - drilled->restored.taken_ms;
    return age_ms > 0 ? age_ms : 0;
}

static void finish_json(const struct drill_session *drill, struct json *j) {
    json_open_member(j, "warnings", '[');
    for (int i = 0; i < drill->warnings.n; i++) json_text(j, NULL, drill->warnings.at[i]);
    json_close(j, ']');
    json_close(j, '}');
    json_print(j);
}

static void print_json(const struct drill_session *drill, const struct backup_drilled *drilled,
                       int64_t total_ms) {
    const struct backup_restored *restored = &drilled->restored;
    struct json j;
    backup_begin_point(&j, restored->time_ms, &restored->totals);
    json_bool(&j, "ok", true);
    json_seconds_or_nil(&j, "age_seconds", age_of(drilled));

    json_int(&j, "records", drilled->records);
    json_int(&j, "abort_markers", drilled->abort_markers);
    json_int(&j, "commits", drilled->commits);
    json_int(&j, "schemas", drilled->schemas);
    json_int(&j, "acls", restored->acls);
    json_int(&j, "quotas", restored->quotas);
    json_int(&j, "connectors", drilled->connectors);
    json_int(&j, "queries", drilled->queries);
    json_int(&j, "alerts", drilled->alerts);
    json_int(&j, "share_positions", drilled->share_positions);
    json_int(&j, "inexact_topics_count", restored->inexact_topics);

    json_seconds_or_nil(&j, "restore_seconds", drilled->restore_ms);
    json_seconds_or_nil(&j, "read_seconds", drilled->read_ms);
    json_seconds_or_nil(&j, "seconds", total_ms);

    finish_json(drill, &j);
}

static void print_failure_as_json(const struct drill_session *drill) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_bool(&j, "ok", false);
    json_text(&j, "error", drill->session.backup.error);
    finish_json(drill, &j);
}

static void print_counts(const struct backup_drilled *drilled) {
    const struct {
        const char *name;
        int64_t count;
    } rows[] = {
        {"records", drilled->records},
        {"committed offsets", drilled->commits},
        {"share group positions", drilled->share_positions},
        {"schemas", drilled->schemas},
        {"ACLs", drilled->restored.acls},
        {"quotas", drilled->restored.quotas},
        {"connectors", drilled->connectors},
        {"continuous queries", drilled->queries},
        {"alert rules and silences", drilled->alerts},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        printf("  %-25s %12lld\n", rows[i].name, (long long)rows[i].count);
}

static void print_text(const struct drill_session *drill, const struct backup_drilled *drilled,
                       int64_t until_ms, int64_t total_ms) {
    char times[3][DURATION_TEXT], count[COUNT_TEXT], date[DATE_TEXT];
    backup_print_point("Restored and read back", drilled->restored.time_ms, &drilled->restored.totals);
    puts(".");
    print_counts(drilled);

    printf("The drill passed in %s: %s to restore, and %s to read back.\n",
           format_duration(times[0], total_ms), format_duration(times[1], drilled->restore_ms),
           format_duration(times[2], drilled->read_ms));
    printf("The point is %s old. A restored cluster lacks what is newer, and the passwords and broker "
           "settings.\n",
           format_duration(times[0], age_of(drilled)));
    if (until_ms >= 0) printf("The logs were cut at %s.\n", date_utc(until_ms, date));
    if (drilled->abort_markers)
        printf("Transactions that were still open were aborted, with %s.\n",
               format_count(count, drilled->abort_markers, "marker"));
    if (drill->warnings.n)
        printf("See also the %s above.\n", format_count(count, drill->warnings.n, "warning"));
}

/* ---- the command ---- */

static int run_drill(struct cli *c, const struct drill_node *node, struct drill_session *drill,
                     struct restore_options *options, struct backup_drilled *drilled) {
    struct client_options cluster = {
        .bootstrap = node->bootstrap, .timeout_ms = NODE_TIMEOUT_MS, .security = node->security};
    int status = backup_session_begin_at(c, "from", &cluster, &drill->session);
    if (status) return status;

    struct backup *backup = &drill->session.backup;
    drill->print_warning = backup->warn;
    backup->warn = keep_warning;
    options->selection = drill->session.selection;
    return backup_drill(backup, options, &(struct drill_target){node->dir.path, node->user}, drilled);
}

/* A drill that could not begin, or whose node has failed, says nothing about the backup. */
static void report_drill(struct admin *admin, struct backup_session *session, int status, int64_t point_ms,
                         int64_t total_ms) {
    struct backup *backup = &session->backup;
    if (!admin->client || (status && !backup->failed)) return;

    struct drill_report report = {.at_ms = clock_wall_ms(),
                                  .point_ms = point_ms,
                                  .duration_ms = total_ms,
                                  .is_partial = session->selection.topics || session->selection.without,
                                  .error = backup->failed ? backup->error : NULL};
    report_warn(backup, backup_report_drill(admin, backup->url, &report));
}

int backup_drill_command(struct cli *c) {
    struct restore_options options = {.until_ms = -1, .point_ms = -1, .prefix = "", .replicas = -1};
    char folder[PATH_MAX];
    struct admin reported_to = {0};
    int status = report_begin(c, &reported_to); /* first, since an age counts from that cluster's time */
    if (!status) status = backup_read_moment(c, &options);
    if (!status) status = choose_folder(c, folder);
    if (status) {
        admin_end(&reported_to);
        return status;
    }

    int64_t began_ms = clock_mono_ms();
    struct drill_session drill = {0};
    struct backup_drilled drilled = {0};
    struct drill_node *node;
    status = drill_node_start(folder, &node);
    if (!status) status = run_drill(c, node, &drill, &options, &drilled);
    if (drill_node_stop(node)) status = CLI_FAILED;

    int64_t total_ms = clock_mono_ms() - began_ms;
    report_drill(&reported_to, &drill.session, status, drilled.restored.taken_ms, total_ms);
    admin_end(&reported_to);
    status = backup_session_end(&drill.session, status);

    if (c->json && drill.session.backup.failed) print_failure_as_json(&drill);
    if (!status && c->json) print_json(&drill, &drilled, total_ms);
    if (!status && !c->json) print_text(&drill, &drilled, options.until_ms, total_ms);
    vec_each (warning, &drill.warnings) free(*warning);
    vec_free(&drill.warnings);
    return status;
}

const struct cli_option backup_drill_options[] = {
    BACKUP_FROM_OPTION,
    {0, "dir", "DIR", "where the temporary node keeps its data (default: $TMPDIR, or /var/tmp)",
     .hint = HINT_DIR},
    BACKUP_MOMENT_OPTIONS,
    BACKUP_SELECTION_OPTIONS,
    BACKUP_REPORT_OPTION,
    BACKUP_STORE_OPTIONS,
    {0},
};

const struct cli_example backup_drill_examples[] = {
    {"ottla backup drill s3://backups/kafka", "prove that the latest restore point comes back, and time it"},
    {"ottla backup drill s3://backups/kafka --topics orders --dir /mnt/scratch",
     "the same for one topic, on a disk with room for it"},
    {"ottla backup drill s3://backups/kafka --report -b broker:9092", "also show the result in the console"},
    {0},
};
