/* Fills a group's view from its part of a response, for the functions that ask about one group and for
 * batch.c. The view borrows from the response. Each returns 0, or OE_LIMIT if the admin's arena is full. */
#ifndef OTTLA_CLIENT_ADMIN_GROUPS_ANSWERS_H
#define OTTLA_CLIENT_ADMIN_GROUPS_ANSWERS_H

#include "api/describe_groups.h"
#include "api/describe_share_group_offsets.h"
#include "api/offset_fetch.h"
#include "client/admin/groups/groups.h"

enum { OFFSET_FETCH_BY_NAME = 9 }; /* the last version that has topic names */

int group_keep_described(struct admin *a, struct group_view *g, bool is_share,
                         const struct group_describe_response_described_group *r);
int group_keep_streams(struct admin *a, struct group_view *g,
                       const struct group_describe_response_described_group *r);
int group_keep_classic(struct admin *a, struct group_view *g,
                       const struct describe_groups_response_described_group *r);

int group_keep_offsets(struct admin *a, struct group_view *g,
                       const struct offset_fetch_response_offset_fetch_response_group *r);
/* wants_beginnings: as share_ask_positions, not as share_ask_starts. */
int share_keep_starts(
    struct admin *a, struct group_view *g, bool wants_beginnings,
    const struct describe_share_group_offsets_response_describe_share_group_offsets_response_group *r);

#endif
