/* The commands of `ottla alert` that ask a web process. Each returns an exit status. */
#ifndef OTTLA_CLI_MANAGE_ALERT_WEB_H
#define OTTLA_CLI_MANAGE_ALERT_WEB_H

#include "cli/admin.h"

int alert_test(struct cli *c, struct admin *a);
/* Without a web process, it reads the alerts' topic. */
int alert_show_history(struct cli *c, struct admin *a);

#endif
