/* Commits any number of offsets for a group without members. A coordinator writes the offsets of one request
 * as one batch, which must fit the max.message.bytes of __consumer_offsets. So more than that are sent in
 * parts, of which a failure may leave some committed. Blocks; uses the admin's arena. */
#ifndef OTTLA_CLIENT_ADMIN_GROUPS_COMMIT_H
#define OTTLA_CLIENT_ADMIN_GROUPS_COMMIT_H

#include "api/offset_commit.h"
#include "client/admin/admin.h"

/* The request names its topics, and its group's name ends with a NUL. *code: Kafka's error for the first
 * offset that was refused. 0 or ADMIN_FAILED. */
int group_send_commits(struct admin *a, const struct offset_commit_request *request, int16_t *code);

#endif
