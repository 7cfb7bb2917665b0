/* An operator's change of rules or silences: records of book.h for the alerts' topic. The cluster's ACLs
 * decide whether the operator may make it. Blocks; the admin's thread. */
#ifndef OTTLA_SERVICES_ALERTS_CHANGE_H
#define OTTLA_SERVICES_ALERTS_CHANGE_H

#include "client/state/log.h"

/* Creates the topic if it is missing, and tries again until the admin's timeout. 0 or ADMIN_FAILED. After 0,
 * `warning` says why the topic might lose the change, or is empty. */
int alerts_change(struct admin *admin, const struct state_record *records, int n,
                  struct state_message *warning);

#endif
