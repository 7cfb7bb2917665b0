/* Private to the commands `group` and `share`. */
#ifndef OTTLA_CLI_MANAGE_GROUP_H
#define OTTLA_CLI_MANAGE_GROUP_H

#include "cli/admin.h"
#include "client/admin/groups/reset.h"

int group_reset(struct cli *c);
extern const struct cli_option group_reset_options[];

/* Sets the target by the text of --to. 0 or an exit status, here and below. */
int group_reset_parse_place(const char *to, struct group_reset *p);
/* Adds the partitions that one --topic names: some of a topic, or all. */
int group_reset_add_topic(struct admin *a, struct group_view *g, const char *text);

#endif
