/* A compacted topic in memory: the newest committed record of each key. It has no thread. Whoever wants to
 * look at it locks it, which first reads on to the topic's end. Any thread.
 *
 * Keys and values are Kafka Connect's. What only ottla needs is a note: JSON in the header `ottla`, which
 * Kafka Connect ignores. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_TABLE_H
#define OTTLA_SERVICES_CONNECT_STORE_TABLE_H

#include <stdatomic.h>

#include "base/hashmap.h"
#include "base/json/value.h"
#include "client/producer/append.h"
#include "services/connect/store/cluster.h"

#define CONNECT_NOTE_HEADER "ottla"
#define CONNECT_WRITER_HEADER "ottla.writer" /* see configs.c */

/* A NUL follows each text. */
struct connect_entry {
    struct kstr key, value, note; /* note: empty if there is none */
    int64_t offset;
    int64_t written_ms; /* monotonic; an estimate */
};

struct connect_table_partition {
    int32_t leader;
    int64_t next; /* the offset to read */
};

struct connect_table {
    const char *topic;
    bool passes_damage;        /* otherwise a damaged batch is an error */
    _Atomic uint64_t removals; /* grows when an entry goes; may be read without the lock */

    struct mutex lock; /* of the rest */
    bool exists;
    bool is_whole;    /* no open transaction has kept the last read from the end */
    uint64_t version; /* grows with each change */
    struct uuid id;
    VEC(struct connect_table_partition) partitions;
    struct hashmap entries;
    size_t bytes;
    int64_t read_ms;     /* monotonic */
    int64_t complete_ms; /* monotonic: it has all that was written before. 0: it has not been read */

    /* While the first is set, a record with it in the writer's header sets the second. */
    const char *awaited_writer;
    bool has_seen_writer;
};

/* Borrows the name. */
void connect_table_init(struct connect_table *table, const char *topic);
void connect_table_free(struct connect_table *table);

/* Reads to the end, and leaves the table locked. Without the topic it is empty. For about patience_ms it
 * tries again after errors, and waits for open transactions. OE_AGAIN: it is not locked. */
int connect_table_lock(struct connect_table *table, struct admin *admin, int patience_ms,
                       struct connect_error *error);
void connect_table_unlock(struct connect_table *table);

/* These three need the lock. The first returns 0 or Kafka's error code, and tries once. */
int16_t connect_table_read(struct connect_table *table, struct admin *admin, struct connect_error *error);
/* The key is the two texts joined. NULL: there is none. */
const struct connect_entry *connect_table_get(const struct connect_table *table, const char *prefix,
                                              const char *name);
/* What follows the prefix in an entry's key; NULL: it begins otherwise, or holds a NUL. */
const char *connect_entry_name(const struct connect_entry *entry, const char *prefix);
/* A value or a note as a tree in the arena. NULL: it is no JSON, or the arena is full. */
const struct jvalue *connect_entry_parse(struct kstr text, struct arena *arena);

/* ---- writing ---- */

/* Records to be written, which it owns. Begins as zeros. One thread. */
struct connect_records {
    struct producer_records list;
    bool is_too_large; /* one of them could not be made */
};

/* Begins a value or a note, spelled as Kafka Connect spells it. */
void connect_json_init(struct json *json);
/* Takes over the key, which is from malloc, and the buffers. value NULL: a tombstone. note may be NULL. */
void connect_records_add(struct connect_records *records, char *key, struct json *value, struct json *note);
void connect_records_free(struct connect_records *records);
/* Stores each in its key's partition; the table has them after its next read. It needs no lock. 0, or
 * OE_AGAIN: some may be stored. */
int connect_table_write(const struct connect_table *table, struct admin *admin,
                        struct connect_records *records, struct connect_error *error);

#endif
