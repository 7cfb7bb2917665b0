/* ottla share. */
#ifndef OTTLA_CLI_MANAGE_SHARE_H
#define OTTLA_CLI_MANAGE_SHARE_H

#include "api/delete_share_group_offsets.h"
#include "client/admin/shares.h"

/* 0 or an error of client_do; Kafka's own errors are in the response. */
int share_forget_offsets(struct admin *a, const char *group, const struct kstr *topics, int32_t n,
                         struct delete_share_group_offsets_response *r);

#endif
