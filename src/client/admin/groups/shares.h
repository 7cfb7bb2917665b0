/* The offsets of share groups (KIP-932). */
#ifndef OTTLA_CLIENT_ADMIN_GROUPS_SHARES_H
#define OTTLA_CLIENT_ADMIN_GROUPS_SHARES_H

#include "api/alter_share_group_offsets.h"
#include "api/delete_share_group_offsets.h"
#include "api/describe_share_group_offsets.h"
#include "client/admin/groups/groups.h"

#define SHARE_DESCRIBED_PARTITION                                                                            \
    struct describe_share_group_offsets_response_describe_share_group_offsets_response_partition

/* Where a copy of the group must start: at its start offset, or, before its first acknowledgement, where it
 * has begun. Only ottla reports the latter. -1: it has neither. */
int64_t share_position(const SHARE_DESCRIBED_PARTITION *partition);

/* 0 or an error of client_do; Kafka's own errors are in the response. */
int share_ask_offsets(struct admin *a, const char *group, struct describe_share_group_offsets_response *r);
int share_forget_offsets(struct admin *a, const char *group, const struct kstr *topics, int32_t n,
                         struct delete_share_group_offsets_response *r);
/* to[i] is for partition i of the view, which must be sorted. */
int share_alter_offsets(struct admin *a, const struct group_view *g, const int64_t *to,
                        struct alter_share_group_offsets_response *r);

/* Completes the view of a share group with each partition's start offset, as `committed`, and its number of
 * unacknowledged records. 0 or ADMIN_FAILED. */
int share_ask_starts(struct admin *a, struct group_view *g);
/* The same with share_position as `committed`. */
int share_ask_positions(struct admin *a, struct group_view *g);
/* Lets the group start at these offsets; it must have no members. `to` as above. 0 or ADMIN_FAILED. */
int share_set_starts(struct admin *a, const struct group_view *g, const int64_t *to);

#endif
