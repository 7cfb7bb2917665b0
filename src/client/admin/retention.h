/* What retention or compaction would delete after a change of configuration, so that people can be asked. */
#ifndef OTTLA_CLIENT_ADMIN_RETENTION_H
#define OTTLA_CLIENT_ADMIN_RETENTION_H

#include "api/incremental_alter_configs.h"
#include "client/admin/configs.h"

/* Is it retention.ms, retention.bytes or cleanup.policy, for CONFIG_BROKER with "log." in front? */
bool retention_depends_on(enum config_type type, struct kstr key);

/* A sentence about the records that n changes of a topic or a broker ("": all brokers) would delete, or a
 * sentence saying that this cannot be determined. NULL: nothing would be deleted, or the broker will refuse
 * the values. The values must have no units. The result is in the arena. Reports no failure; blocks. */
const char *retention_preview(struct admin *a, enum config_type type, const char *name,
                              const config_change *changes, int n);

#endif
