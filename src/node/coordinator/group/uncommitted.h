/* Undo information for changes that are not replicated yet. A read that does not ask for stable offsets, and
 * each description of a group, is answered at once from committed state.
 *
 * So before each change, the former value is saved. Offsets are rolled back for a
 * read, and forward again afterwards. A group is not touched, so that a description cannot damage it: a copy
 * (struct group_view) gets the former records, and is lent the members that have not changed. Without a
 * change that is not replicated there is no copy. Private to group/. Source: the reads at lastCommittedOffset
 * of CoordinatorRuntime.scheduleReadOperation, and the timeline structures that they read. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_UNCOMMITTED_H
#define OTTLA_NODE_COORDINATOR_GROUP_UNCOMMITTED_H

#include "node/coordinator/group/state.h"

/* Call before a record at this offset of the log changes or removes a committed offset. */
void uncommitted_note(struct group_shard *s, struct group *g, int64_t at, struct kstr topic,
                      int32_t partition);
/* Likewise, of a modern group. type, second: of the record's key. */
void uncommitted_note_record(struct group_shard *s, struct group *g, int64_t at, int16_t type,
                             struct kstr second);
/* The group was deleted. Its former state is freed, or kept while the record at this offset can be
 * lost. */
void uncommitted_end_group(struct group_shard *s, struct group *g, int64_t at);

/* Rolls the group's offsets back to the committed ones, and forward again. Nothing else may happen in
 * between.
 */
void uncommitted_turn_back(struct group *g);
void uncommitted_turn_forth(struct group *g);

/* A group as it is committed. */
struct group_view {
    enum group_kind type;
    const struct classic *classic; /* as in struct group */
    const struct modern *modern;
    /* Private: what `modern` is while there are changes, with members of its own for those that have
     * changed. */
    struct modern *copy;
    struct hashmap changed, members, targets;
};
/* During a step; valid until its end at most. */
struct group_view group_view_open(struct group_shard *s, const struct group *g); /* NULL: there is none */
void group_view_close(struct group_view *v);

/* Forgets what was noted for records before `offset`; INT64_MAX: for all. Frees groups that have nothing else
 * left. */
void uncommitted_forget(struct group_shard *s, int64_t offset);

/* Asserts the invariants (check.c). */
void uncommitted_check(const struct group_shard *s);

#endif
