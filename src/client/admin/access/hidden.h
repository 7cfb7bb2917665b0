/* Finds the resources that the user may not describe, without provoking a denial. A service that names topics
 * or groups of its own accord asks here first, or the brokers would log the user as denied on names that the
 * user never gave. */
#ifndef OTTLA_CLIENT_ADMIN_ACCESS_HIDDEN_H
#define OTTLA_CLIENT_ADMIN_ACCESS_HIDDEN_H

#include "client/admin/admin.h"
#include "kafka/wire/acl.h"

/* Moves the hidden names to the end, and returns the number of the others, which keep their order. The others
 * are not certain to be allowed: with Apache Kafka, or a broker that does not answer, no name counts as
 * hidden. On the admin's thread; blocks. It uses neither the admin's arena nor its `fail`. */
int32_t hidden_move_last(struct admin *admin, enum acl_resource type, struct kstr *names, int32_t n);
/* Is the user known to lack this right on the cluster? Ask before a request that the work can do without.
 * Thread and memory as above. */
bool hidden_on_cluster(struct admin *admin, enum acl_operation operation);
/* For a change that has failed because the topic is hidden. Names it to a broker, which logs the denial.
 * Thread and memory as above. */
void hidden_log_denial(struct admin *admin, const char *topic);

#endif
