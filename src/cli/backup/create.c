/* ottla backup create and forget: the verbs that change what a cluster remembers of its backups. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/backup/commands.h"
#include "cli/backup/session.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "client/backup/latest.h"
#include "client/text/units.h"

/* After the store's folder has been created. */
static void warn_if_in_log_directory(struct backup *backup) {
    const char *url = backup->url;
    char *folder = realpath(strncmp(url, "file:", strlen("file:")) ? url : url + strlen("file:"), NULL);

    for (; folder && *folder; *strrchr(folder, '/') = 0) {
        char *marker = xasprintf("%s/meta.properties", folder);
        if (!access(marker, F_OK))
            backup_warn(backup,
                        "this backup is inside the log directory %s, and would be lost with it: move it to "
                        "another disk",
                        folder);
        free(marker);
    }
    free(folder);
}

int backup_create_command(struct cli *c) {
    struct backup_session session;
    struct backup_created created = {0};
    int status = backup_session_begin(c, "to", &session);
    struct create_options options = {.selection = session.selection,
                                     .is_new_store = cli_has(c, "new-store"),
                                     .accepts_smaller = cli_has(c, "accept-smaller")};
    if (!status) status = backup_create(&session.backup, &options, &created);
    if (!status && backup_is_in_folder(&session.backup)) warn_if_in_log_directory(&session.backup);
    status = backup_session_end(&session, status);
    if (status) return status;

    if (c->json) {
        struct json j;
        backup_begin_point(&j, created.time_ms, &created.totals);
        json_int(&j, "new_objects", created.new_objects);
        json_int(&j, "new_bytes", created.new_bytes);
        json_close(&j, '}');
        json_print(&j);
    } else {
        char size[24];
        backup_print_point("Saved", created.time_ms, &created.totals);
        printf(", of which %s are new.\n", format_bytes(size, (double)created.new_bytes));
        if (created.is_first) puts("ottla does not encrypt backups, so protect this one like the cluster.");
    }
    return 0;
}

const struct cli_option backup_create_options[] = {
    {0, "to", "URL", "the backup's location", .hint = HINT_DIR},
    BACKUP_SELECTION_OPTIONS,
    {0, "new-store", NULL, "begin a new backup although the cluster remembers one at this location"},
    {0, "accept-smaller", NULL, "create the restore point although most topics of the last one are gone"},
    BACKUP_STORE_OPTIONS,
    BACKUP_ENCRYPTION_OPTIONS,
    {0},
};

const struct cli_example backup_create_examples[] = {
    {"ottla backup create --to file:///backups/kafka", "back up what is new since the last run"},
    {"ottla backup create --to s3://backups/kafka", "back up to S3, with the usual AWS credentials"},
    {0},
};

int backup_forget_command(struct cli *c) {
    const char *url = c->args[0];
    struct admin admin;
    int status = admin_begin(c, &admin);
    if (!status) status = admin_done(&admin, client_reach(admin.client, false));

    const char *problem = status ? NULL : latest_backup_forget(&admin, url);
    if (problem) status = cli_fail("cannot forget %s: %s", url, problem);
    admin_end(&admin);
    if (status) return status;

    if (c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_text(&j, "forgotten", url);
        json_close(&j, '}');
        json_print(&j);
    } else {
        fprint_escaped(stdout, "The cluster no longer expects backups at %s. Nothing was deleted there.\n",
                       url);
    }
    return 0;
}

const struct cli_example backup_forget_examples[] = {
    {"ottla backup forget s3://backups/kafka",
     "stop the BackupOld alert for this location; its restore points are kept"},
    {0},
};
