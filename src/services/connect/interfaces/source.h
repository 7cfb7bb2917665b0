/* A connector that brings records in. It has one task.
 *
 * The runtime writes each batch and its offsets in one transaction. If that fails, it stops the instance and
 * starts another, which finds the offsets that were committed. So an instance only ever goes forward. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_SOURCE_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_SOURCE_H

#include "base/vec.h"
#include "services/connect/interfaces/task.h"

/* Where a source has got to: two JSON objects without blanks, written as the original connector writes them.
 * Partitions are told apart by their bytes. */
struct source_offset {
    struct kstr partition, offset;
};

/* A partition that begins like this holds a source's own bookkeeping, which the original does not have. The
 * API does not list it, but deletes it with the other offsets. */
#define SOURCE_PRIVATE_PARTITION "{\"ottla_private\":"

/* A poll ends when it has this many records, or when its arena has used bytes_enough. It also ends when the
 * instance is due to be replaced (source_batch_needs_restart). */
enum { SOURCE_RECORDS_ENOUGH = 20000 };

/* Says which record of a topic has had another schema than the rest, and why. A registry may refuse that
 * schema, or the usual one after it, and cannot name the record itself. */
struct source_schema_note {
    char *topic, *text;
};

struct source_batch {
    struct arena *arena; /* emptied after each batch */
    size_t bytes_enough;
    VEC(struct connect_record) records;
    VEC(struct source_offset) offsets; /* after these records; there may be offsets without records */

    const struct connect_schemas *schemas; /* the source's pool */
    bool is_in_snapshot;                   /* the source sets it while a new instance would begin all over */
    bool wants_restart; /* the source sets it if it holds much that a new instance would not */

    const struct source_schema_note *notes; /* the instance owns them; they stay from poll to poll */
    int notes_n;
};

/* A new instance begins with an empty pool. */
static inline bool source_batch_needs_restart(const struct source_batch *batch) {
    return !batch->is_in_snapshot && (batch->wants_restart || connect_schemas_is_crowded(batch->schemas));
}

struct direct_task;

struct connect_source {
    struct connect_plugin plugin;
    const char *task_class; /* the original's, for the records that Kafka Connect reads */
    /* Does it use files of the host, so that it must stay there? NULL: never. */
    bool (*is_pinned)(const struct connect_config *config);
    /* What its users should know when they delete it, such as that a slot is left; may be NULL. */
    const char *(*parting_note)(const struct connect_config *config, struct arena *arena);
    /* May a user store this offset? Any thread; may be NULL. */
    int (*check_offset)(const struct connect_config *config, const struct source_offset *offset,
                        struct connect_error *error);
    /* Sets task->slot_bytes, while no instance does. The task has no schemas. May be NULL. */
    int (*measure_slot)(struct connect_task *task, const struct connect_config *config);

    /* A direct source (direct.h) has this in place of the functions below. It is one whole attempt. While the
     * task is paused or has failed, it is called without a producer, and only sets the task's figures. */
    int (*run_directly)(struct direct_task *direct, const struct connect_config *config,
                        struct connect_error *error);

    /* The offsets are those committed for the connector, and live until it returns. After OE_AGAIN from start
     * or poll, the runtime stops the instance, shows the cause, waits, and starts another. */
    int (*start)(struct connect_task *task, const struct connect_config *config,
                 const struct source_offset *offsets, int offsets_n, void **instance,
                 struct connect_error *error);
    /* Fills the empty batch with what is there. Waits up to wait_ms only if that is nothing. */
    int (*poll)(void *instance, struct source_batch *batch, int wait_ms, struct connect_error *error);
    /* The last poll's batch is committed. May be NULL. */
    void (*committed)(void *instance);
    void (*stop)(void *instance);
};

#endif
