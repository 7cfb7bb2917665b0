/* The directory or bucket of a task, behind the connectors' guards. While it is unreachable, calls to its
 * store use task->wait. It belongs to the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_TARGET_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_TARGET_H

#include "base/io/objects/aws_settings.h"
#include "base/io/objects/folder.h"
#include "services/connect/connectors/objects/settings.h"

struct object_target {
    struct object_store *store; /* names do not get the settings' prefix */
    char *reader_url;           /* a bucket's, as the readers of tables name it; NULL for a directory */

    /* private */
    struct connect_task *task;
    struct object_sink_settings settings;
    struct object_retry retry;
    struct folder_guard folder_guard;
    struct outbound outbound;    /* only for a bucket */
    struct outbound sts;         /* only for a role */
    struct aws_settings machine; /* only for the machine's own credentials */
};

/* Copies the settings, but not their texts. *target must stay where it is. 0, OE_AGAIN or OE_INVALID; close
 * it in any case. */
int object_target_open(struct object_target *target, struct connect_task *task,
                       const struct connect_config *config, const struct object_sink_settings *settings,
                       struct connect_error *error);
/* One that is all zeros is allowed. */
void object_target_close(struct object_target *target);

#endif
