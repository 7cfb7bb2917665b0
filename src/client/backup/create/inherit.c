/* A partition takes over the objects of the base point, as far as this table allows:
 *
 *   the topic is new, or has another id                nothing
 *   the source's history forks from the base's         nothing: it was cut, and filled again
 *   the source ends earlier, or has another last batch nothing: it has lost its tail
 *   without tags, compaction has removed that batch    nothing: the source cannot be recognized
 *   compacted, and grown to several times its size     nothing, or dead records would pile up forever
 *   the base may have keys that were deleted           nothing
 *   objects before the source's start                  are dropped
 *   an object has vanished from the store              it and all later ones are fetched again
 *   many small objects at the end                      are fetched again as one, so that points stay small */
#include "client/backup/create/copy.h"
#include "kafka/record/hole.h"
#include "kafka/record/likeness.h"

enum {
    MERGED_OBJECTS = 16,
    COMPACTED_GROWTH = 4,
    COMPACTED_MIN = 64 << 20, /* bytes below which growth does not matter */
};

enum likeness { SAME_LOG, OTHER_LOG, NOT_COMPARABLE };

static enum likeness compare_last_batch(const struct copy *copy, const uint8_t *batch) {
    const struct point_batch *saved = &copy->base->last;
    if (batch_magic(batch) != 2) return OTHER_LOG;
    if (batch_base_offset(batch) >= copy->base->end) return copy->is_compacted ? NOT_COMPARABLE : OTHER_LOG;

    struct batch_print then = {saved->base, copy->base->end - 1, saved->epoch, saved->count, saved->crc};
    struct batch_print now = batch_print_of(batch);
    enum batch_likeness likeness = batch_compare(then, now);
    if (likeness == BATCH_IS_SAME) return SAME_LOG;
    if (likeness == BATCH_IS_OTHER || (batch_is_hole(batch) && saved->count > 0)) return OTHER_LOG;

    /* The saved batch is the earlier one, so only what the cleaner has done since explains a difference. */
    bool was_cleaned_since = now.count < then.count || now.has_horizon;
    return copy->is_compacted && was_cleaned_since ? NOT_COMPARABLE : OTHER_LOG;
}

static enum likeness compare_with_base(struct backup_worker *worker, struct copy *copy) {
    const struct point_partition *base = copy->base, *now = &copy->log;
    if (now->end < base->end || now->start < base->start) return OTHER_LOG;
    if (now->start >= base->end) return SAME_LOG; /* nothing of the base is used */

    struct fetched fetched;
    enum likeness likeness = NOT_COMPARABLE;
    bool has_batch = !copy_fetch(worker, copy, base->end - 1, 1, true, &fetched) && fetched.len &&
                     fetched.bytes != fetched.placeholder;
    if (has_batch) likeness = compare_last_batch(copy, fetched.bytes);

    /* The history decides, unless the batch contradicts it: no history shows a hole, or a changed file. */
    if (fetched.check.verdict != POSITION_SAME)
        likeness = OTHER_LOG;
    else if (fetched.check.is_proven && has_batch && likeness == NOT_COMPARABLE)
        likeness = SAME_LOG;
    arena_free(&fetched.arena);
    return likeness;
}

/* Only objects of similar sizes are merged, so a record is stored again just a few times. */
static bool is_worth_merging(const struct point_object *objects) {
    int64_t sum = 0, largest = 0;
    for (int i = 0; i < MERGED_OBJECTS; i++) {
        sum += objects[i].size;
        if (objects[i].size > largest) largest = objects[i].size;
    }
    return sum <= BACKUP_OBJECT_SIZE && largest <= sum / 2;
}

static void inherit_objects(struct copy *copy) {
    const struct point_partition *base = copy->base;
    struct point_partition *partition = &copy->log;
    int first = 0, end = copy->present;
    while (first < end && base->objects.at[first].end <= partition->start) first++;

    bool has_grown = partition->end > base->end;
    if (has_grown && !copy->is_compacted && end - first >= MERGED_OBJECTS &&
        is_worth_merging(&base->objects.at[end - MERGED_OBJECTS]))
        end -= MERGED_OBJECTS;
    if (first == end) return;

    for (int i = first; i < end; i++) vec_push(&partition->objects, base->objects.at[i]);
    for (int32_t i = 0; i < base->history.epochs_n; i++)
        vec_push(&copy->epochs, log_history_at(&base->history, i));
    copy->first_tag = base->history.first_tag;
    partition->last = base->last;
    partition->whole_bytes = base->whole_bytes;
    if (partition->leader_epoch < base->last.epoch) partition->leader_epoch = base->last.epoch;
    partition->exact_from = base->exact_from;
    /* What an older ottla has missed was replaced before this run's survey. */
    if (base->exact_from < 0) partition->exact_from = copy->is_compacted ? partition->end : 0;
    copy->next = base->objects.at[end - 1].end;
    copy->is_from_start = false;
}

void copy_inherit(struct backup_worker *worker, struct copy *copy) {
    const struct point_partition *base = copy->base, *partition = &copy->log;
    ASSERT(base && !partition->objects.n);

    enum likeness likeness = compare_with_base(worker, copy);
    if (likeness == OTHER_LOG) {
        backup_warn(worker->backup,
                    "topic '%s', partition %d: the cluster has lost records before offset %lld, or has "
                    "different ones there. The partition is saved again from its start; the lost records are "
                    "only in earlier restore points",
                    copy->topic->name, copy->leader.partition, (long long)base->end);
        return;
    }
    if (partition->start > base->end)
        backup_warn(worker->backup,
                    "topic '%s', partition %d: offsets %lld to %lld were deleted before a backup saved them",
                    copy->topic->name, copy->leader.partition, (long long)base->end,
                    (long long)partition->start - 1);

    int64_t bytes = point_partition_bytes(base);
    bool is_bloated =
        copy->is_compacted && bytes > COMPACTED_MIN && bytes / COMPACTED_GROWTH > base->whole_bytes;
    /* What is fetched again may have lost the tombstones for the objects before it. */
    bool is_torn = copy->is_compacted && copy->present < base->objects.n;
    copy->has_base_history = true;
    copy->continues_base = !base->may_have_deleted_keys;
    if (copy->continues_base && likeness == SAME_LOG && !is_bloated && !is_torn) inherit_objects(copy);
}
