/* ottla txn. */
#ifndef OTTLA_CLI_MANAGE_TXN_H
#define OTTLA_CLI_MANAGE_TXN_H

#include "cli/admin.h"
#include "client/admin/transactions.h"

/* txn_open.c */
extern const struct cli_option txn_producers_options[], txn_hanging_options[], txn_abort_options[];
int txn_producers(struct cli *c);
int txn_find_hanging(struct cli *c);
int txn_abort(struct cli *c);

#endif
