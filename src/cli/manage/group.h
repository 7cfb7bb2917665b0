/* Private to the group verb. */
#ifndef OTTLA_CLI_MANAGE_GROUP_H
#define OTTLA_CLI_MANAGE_GROUP_H

#include "cli/admin.h"
#include "client/admin/groups/reset.h"

int group_reset(struct cli *c);
extern const struct cli_option group_reset_options[];

#endif
