#include "cli/backup/report.h"

#include "client/admin/clock.h"
#include "client/state/topics.h"

/* A cluster that is unreachable stops no prune and no drill. The report says so afterwards. */
static void learn_time_quietly(struct admin *admin) {
    typeof(admin->fail) fail = admin->fail;
    admin->fail = admin_ignore_failure;
    (void)admin_learn_time(admin);
    admin->fail = fail;
}

int report_begin(struct cli *c, struct admin *admin) {
    *admin = (struct admin){0};
    if (cli_has(c, "report")) {
        int status = admin_begin(c, admin);
        if (!status) learn_time_quietly(admin);
        return status;
    }

    for (const struct cli_option *option = cli_common_options(CLI_CLIENT); option->name; option++)
        if (cli_has(c, option->name))
            return cli_wrong_usage("--%s needs --report: nothing else in this command uses a cluster",
                                   option->name);
    return 0;
}

void report_warn(struct backup *backup, const char *problem) {
    if (problem)
        backup_warn(backup, "the result could not be recorded in the topic " LATEST_BACKUP_TOPIC ": %s",
                    problem);
}
