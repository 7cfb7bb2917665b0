/* A group that reads a topic begins a partition that is added to it at offset 0. In Apache Kafka the client's
 * auto.offset.reset decides, and `latest` skips what the partition got until then (KAFKA-12478). Private to
 * group/.
 *
 * The deciding fact is the topic's *first added partition*: the number of partitions that it had when the
 * group began to read it. For each partition from there on that has no offset, OffsetFetch answers 0. If
 * the group's commits have that fact, no coordinator needs to run when a partition is added.
 *
 * A group reads a topic if its members subscribe to it, or if it has an offset in every partition. The fact
 * is in one of two places:
 *   - Each commit of such a group repeats it, in a tagged field of its record. It ends with the offsets.
 *   - Until the first such commit, it is noted in memory when the topic grows. A new coordinator derives the
 *     note from the assignment in the group's records. If the group has offsets in the topic, as from an
 *     earlier version or a link, the next step writes one of them again, with the fact.
 *
 * A group without offsets in the topic may never commit, and would read an added partition again after each
 * rebalance. So it is told 0 only in the generation or group epoch in which it first asks for the assigned
 * partition. Its note ends with the last member, because the group then is like a new one.
 *
 * A partition whose offset is deleted or expires is no longer an added one: the first added partition moves
 * past it. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_OFFSETS_ADDED_PARTITIONS_H
#define OTTLA_NODE_COORDINATOR_GROUP_OFFSETS_ADDED_PARTITIONS_H

#include "node/coordinator/group/state.h"

struct topic;

/* The partitions from `first` up to, but not including, `end`. */
struct partition_range {
    int32_t first, end;
};

/* Which partitions of the topic begin at 0 if they have no offset? */
struct partition_range added_partitions(const struct group_shard *s, const struct group *g,
                                        struct kstr topic);
/* The first added partition, for a record that replaces one of the group's offsets; 0: not known. */
int32_t added_first_known(const struct group *g, const struct topic *topic);
/* The first added partition for the records of this commit; 0: the group does not read the topic. g NULL: the
 * commit creates the group. */
int32_t added_first_for_commit(const struct group_shard *s, const struct group *g,
                               const struct offset_commit_request_offset_commit_request_topic *commit);

/* The leader of a classic group may assign a partition that this broker has not heard of yet. Zero it before
 * the first question; it lives until the end of the step, and is then freed with hashmap_free_with_values. */
struct assigned_counts {
    struct hashmap by_topic;
    bool is_counted;
};
bool added_is_ahead_of_image(struct group_shard *s, const struct group *g, struct assigned_counts *counts,
                             struct kstr topic, int32_t partition);
/* A client asks for an added partition that has no offset. Is the answer 0? Remembers the question. */
bool added_take_start(struct group_shard *s, const struct group *g, struct assigned_counts *counts,
                      struct kstr topic, int32_t partition);

/* ---- notes ---- */

/* Call it while s->image still is the former one. */
void added_note_growth(struct group_shard *s, const struct image *next, const struct shard_topics *changed);
void added_note_after_load(struct group_shard *s, struct group *g);
/* A step of its own, because records cannot be written when a note is created. */
void added_store_notes(struct group_shard *s);
/* The last member has gone. */
void added_forget_uncommitted(struct group *g);
void added_forget_all(struct group *g);

/* ---- offsets that are deleted or expire ---- */

/* The partitions that lose their offsets in this step, by topic. Begin with {.s, .g}. */
struct removed_offsets {
    struct group_shard *s;
    struct group *g;
    struct hashmap by_topic;
};
/* Also for a partition that has no offset. `topic` is borrowed. */
void removed_offsets_add(struct removed_offsets *removed, struct kstr topic, int32_t partition);
/* Adds the records that keep these partitions from beginning at 0, and frees `removed`. */
void removed_offsets_finish(struct removed_offsets *removed);

#endif
