/* ottla backup prune. */
#include <stdio.h>

#include "base/io/local_zone.h"
#include "base/time/parse.h"
#include "cli/backup/commands.h"
#include "cli/backup/report.h"
#include "cli/backup/session.h"
#include "cli/output.h"
#include "client/backup/reports.h"
#include "client/text/units.h"

static int run_prune(struct cli *c, const struct prune_options *options, struct admin *reported_to,
                     struct backup_pruned *pruned) {
    struct backup_session session;
    struct backup *backup = &session.backup;
    int status = backup_session_begin_at(c, "from", &(struct client_options){0}, &session);
    if (!status) status = backup_prune(backup, options, pruned);
    if (pruned->is_in_future)
        status = cli_wrong_usage(
            "--older-than %s is in the future; to keep only the last points, use --keep N alone",
            cli_get(c, "older-than"));

    const char *warning = status ? NULL : object_store_delete_warning(backup->store);
    if (warning) backup_warn(backup, "%s", warning);

    if (!status && reported_to->client && !options->dry_run)
        report_warn(backup,
                    backup_report_prune(reported_to, backup->url, pruned->kept_points, pruned->oldest_ms));
    return backup_session_end(&session, status);
}

/* An age stays an age, because only the store can show what time it is. */
static int read_older_than(struct cli *c, struct prune_options *options) {
    int64_t time_ms = INT64_MAX;
    if (backup_read_time(c, "older-than", &time_ms)) return CLI_USAGE;

    const char *text = cli_get(c, "older-than");
    if (text && time_is_age(text) && !time_parse(text, 0, local_zone_offset, &time_ms))
        options->keep_for_ms = -time_ms;
    else
        options->keep_from_ms = time_ms;
    return 0;
}

int backup_prune_command(struct cli *c) {
    struct prune_options options = {.keep = cli_number(c, "keep", 1, INT32_MAX, 1),
                                    .keep_from_ms = INT64_MAX,
                                    .keep_for_ms = -1,
                                    .accepts_smaller = cli_has(c, "accept-smaller"),
                                    .dry_run = cli_has(c, "dry-run")};
    if (c->failed) return c->failed;
    if (!cli_has(c, "keep") && !cli_has(c, "older-than"))
        return cli_wrong_usage("specify which restore points to delete: --keep N, --older-than 30d, or both");
    if (read_older_than(c, &options)) return CLI_USAGE;

    struct admin reported_to;
    struct backup_pruned pruned = {0};
    int status = report_begin(c, &reported_to);
    if (!status) status = run_prune(c, &options, &reported_to, &pruned);
    admin_end(&reported_to);
    if (status) return status;

    if (c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_bool(&j, "dry_run", options.dry_run);
        json_int(&j, "deleted_points", pruned.points);
        json_int(&j, "deleted_objects", pruned.objects);
        json_int(&j, "deleted_bytes", pruned.bytes);
        json_int(&j, "kept_points", pruned.kept_points);
        json_int(&j, "kept_last_backups", pruned.last_backups);
        json_int(&j, "locked_points", pruned.locked_points);
        json_int(&j, "locked_objects", pruned.locked_objects);
        json_close(&j, '}');
        json_print(&j);
    } else {
        char points[COUNT_TEXT], objects[COUNT_TEXT], kept[COUNT_TEXT], size[24];
        printf("%s %s and %s (%s), keeping %s.\n", options.dry_run ? "Would delete" : "Deleted",
               format_count(points, pruned.points, "point"), format_count(objects, pruned.objects, "object"),
               format_bytes(size, (double)pruned.bytes), format_count(kept, pruned.kept_points, "point"));
        if (pruned.locked_points || pruned.locked_objects)
            printf("The store still locks %s and %s, which a later prune will delete.\n",
                   format_count(points, pruned.locked_points, "old point"),
                   format_count(objects, pruned.locked_objects, "unused object"));
    }
    return 0;
}

const struct cli_option backup_prune_options[] = {
    BACKUP_FROM_OPTION,
    {0, "keep", "N", "keep the last N restore points"},
    {0, "older-than", "TIME", "delete only restore points older than this time or age, such as 30d"},
    {0, "accept-smaller", NULL, "also delete the last backup of topics that later restore points lack"},
    {0, "dry-run", NULL, "show what would be deleted; change nothing"},
    BACKUP_REPORT_OPTION,
    BACKUP_STORE_OPTIONS,
    BACKUP_ENCRYPTION_OPTIONS,
    {0},
};

const struct cli_example backup_prune_examples[] = {
    {"ottla backup prune s3://backups/kafka --keep 48", "keep the last 48 restore points"},
    {"ottla backup prune s3://backups/kafka --older-than 30d --keep 3",
     "keep a month, and at least 3 restore points"},
    {0},
};
