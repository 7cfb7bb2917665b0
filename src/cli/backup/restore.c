/* ottla backup restore. */
#include <stdio.h>

#include "base/time/date.h"
#include "cli/backup/commands.h"
#include "cli/backup/session.h"
#include "cli/output.h"
#include "client/service_copy/arrive.h"
#include "client/text/units.h"

/* The texts are in the session's arena. */
static int read_pair(struct backup_session *session, const char *option, const char *text,
                     struct point_config *pair) {
    const char *equals = strchr(text, '=');
    if (!equals || equals == text) return cli_wrong_usage("--%s %s: expected NAME=VALUE", option, text);

    struct kstr name = {text, (int32_t)(equals - text)}, value = kstr_of(equals + 1);
    if (!strcmp(option, "config")) value = units_resolve(&session->admin.arena, name, value);
    *pair = (struct point_config){admin_cstr(&session->admin, name), admin_cstr(&session->admin, value)};
    return 0;
}

static int read_restore_options(struct cli *c, struct backup_session *session,
                                struct restore_options *options) {
    options->selection = session->selection;
    options->prefix = cli_has(c, "prefix") ? cli_get(c, "prefix") : "";
    options->replicas = (int16_t)cli_number(c, "replicas", 1, INT16_MAX, -1);
    options->single_pass = cli_has(c, "single-pass");
    options->dry_run = cli_has(c, "dry-run");
    options->all_acls = cli_has(c, "all-acls");
    if (options->all_acls && options->selection.without & BACKUP_ACLS)
        return cli_wrong_usage("--all-acls and --without acls cannot be used together");
    if (c->failed) return c->failed;

    int status = admin_ask_time_for(c, "until") ?: backup_read_moment(c, options);
    if (status) return status;

    const char *text;
    struct point_config pair = {0};
    for (int at = 0; (text = cli_next(c, "rename", &at));) {
        if (read_pair(session, "rename", text, &pair)) return CLI_USAGE;
        vec_each (earlier, &options->renames) {
            if (!strcmp(earlier->name, pair.name) && strcmp(earlier->value, pair.value) != 0)
                return cli_wrong_usage("--rename gives '%s' two names: run one restore for each", pair.name);
        }
        vec_push(&options->renames, pair);
    }
    for (int at = 0; (text = cli_next(c, "config", &at));) {
        if (read_pair(session, "config", text, &pair)) return CLI_USAGE;
        vec_push(&options->configs, pair);
    }
    return 0;
}

static void print_paused(const struct backup_restored *restored, bool is_dry_run) {
    char words[ARRIVAL_TEXT];
    arrival_words(restored->services, words);
    printf("These %s paused: %s. To start what ran at the source, run: " RESUME_COMMAND "\n",
           is_dry_run ? "would arrive" : "have arrived", *words ? words : "the source's connectors");
}

int backup_restore_command(struct cli *c) {
    struct backup_session session;
    struct restore_options options = {.until_ms = -1, .point_ms = -1};
    struct backup_restored restored = {0};
    int status = backup_session_begin(c, "from", &session);
    if (!status) status = read_restore_options(c, &session, &options);
    if (!status) status = backup_restore(&session.backup, &options, &restored);
    status = backup_session_end(&session, status);
    vec_free(&options.renames);
    vec_free(&options.configs);
    if (status) return status;

    if (c->json) {
        struct json j;
        backup_begin_point(&j, restored.time_ms, &restored.totals);
        json_int(&j, "acls", restored.acls);
        json_int(&j, "skipped_acls_count", restored.skipped_acls);
        json_int(&j, "quotas", restored.quotas);
        json_int(&j, "inexact_topics_count", restored.inexact_topics);
        json_int(&j, "connectors", restored.services[SERVICE_CONNECTOR]);
        json_int(&j, "queries", restored.services[SERVICE_QUERY]);
        json_int(&j, "alert_settings", restored.services[SERVICE_ALERT]);
        json_int(&j, "sql_definitions", restored.services[SERVICE_DEFINITION]);
        json_int(&j, "share_positions", restored.services[SERVICE_SHARE]);
        json_text(&j, "resume_command", restored.needs_resume ? RESUME_COMMAND : NULL);
        json_bool(&j, "dry_run", options.dry_run);
        json_close(&j, '}');
        json_print(&j);
        return 0;
    }

    char acls[COUNT_TEXT], topics[COUNT_TEXT], quotas[COUNT_TEXT], time[DATE_TEXT];
    backup_print_point(options.dry_run ? "Would restore" : "Restored", restored.time_ms, &restored.totals);
    printf(", %s, %s.\n", format_count(acls, restored.acls, "ACL"),
           format_count(quotas, restored.quotas, "quota"));
    if (options.until_ms >= 0) printf("The logs are cut at %s.\n", date_utc(options.until_ms, time));
    if (restored.inexact_topics)
        printf("The restore is inexact: %s may lack records of that time.\n",
               format_count(topics, restored.inexact_topics, "topic"));
    if (restored.needs_resume) print_paused(&restored, options.dry_run);
    return 0;
}

const struct cli_option backup_restore_options[] = {
    BACKUP_FROM_OPTION,
    BACKUP_MOMENT_OPTIONS,
    BACKUP_SELECTION_OPTIONS,
    {0, "rename", "OLD=NEW", "restore a topic under another name; may be repeated"},
    {0, "prefix", "TEXT", "add this prefix to the names of topics that are not renamed"},
    {0, "config", "KEY=VALUE", "set this configuration for every restored topic; may be repeated"},
    {0, "replicas", "N", "the replication factor (default: the cluster's)"},
    {0, "all-acls", NULL, "restore every ACL as it is, even if it applies to this cluster's own topics"},
    {0, "single-pass", NULL,
     "verify objects during the restore instead of first; if one is damaged, delete the new topics"},
    {0, "dry-run", NULL, "check everything; change nothing"},
    BACKUP_STORE_OPTIONS,
    {0},
};

const struct cli_example backup_restore_examples[] = {
    {"ottla backup restore --from s3://backups/kafka", "restore everything from the latest restore point"},
    {"ottla backup restore --from s3://backups/kafka --until 2h --topics orders --prefix old.",
     "restore orders as it was two hours ago, as old.orders"},
    {0},
};
