/* Keys in an internal topic whose text is not UTF-8. Older versions of ottla stored names as clients sent
 * them. Replay repairs the text (kafka/wire/text.h), so new records about the same thing have a key with
 * other bytes. Compaction compares bytes: it would keep the old record after the new key's tombstone is gone,
 * and the next load would bring back what was deleted. So the load notes such keys, and each tombstone for a
 * repaired key is written for the old keys as well.
 *
 * Private to coordinator/runtime/. Used by the thread that has the partition's shard. */
#ifndef OTTLA_NODE_COORDINATOR_RUNTIME_OLD_KEYS_H
#define OTTLA_NODE_COORDINATOR_RUNTIME_OLD_KEYS_H

#include "base/hashmap.h"
#include "kafka/record/shard.h"

/* Zeroed, it is empty. */
struct old_keys {
    struct hashmap by_repaired; /* lists of struct old_key; owned */
};

/* A record with this key was loaded. family: the schema file of the topic's records, such as "group". */
void old_keys_note(struct old_keys *keys, const char *family, struct kbytes key);
/* The step's records with the additional tombstones, *n in all; the caller frees the array, which borrows
 * keys and values. NULL: there is nothing to add. */
struct shard_record *old_keys_add_tombstones(const struct old_keys *keys, const struct shard_result *step,
                                             int32_t *n);
/* Leaves it empty. */
void old_keys_free(struct old_keys *keys);

#endif
