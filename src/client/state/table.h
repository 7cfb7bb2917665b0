/* A state topic in memory: the newest committed record of each key. It has no thread. Whoever wants to look
 * at it locks it, which first reads on to the topic's end. Any thread.
 *
 * A record may have a note: text in the header `ottla`, for a topic whose values have another program's
 * format.
 *
 * The functions that take an admin block, use its arena, and do not call its `fail`. They return 0, or
 * Kafka's error code with a message. */
#ifndef OTTLA_CLIENT_STATE_TABLE_H
#define OTTLA_CLIENT_STATE_TABLE_H

#include <stdatomic.h>

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/json/json.h"
#include "client/state/reader.h"

#define STATE_NOTE_HEADER "ottla"
/* A member of a note that is JSON: what the change is called, if the record itself does not show that. For
 * the audit log. */
#define STATE_NOTE_VERB "change"

/* It points into the record, and is empty if that has no note. */
struct kstr state_record_note(const struct record *record);

/* A NUL follows each text. */
struct state_entry {
    struct kstr key, value, note; /* note: empty if there is none */
    int64_t offset;
    int64_t first_offset; /* where this key's first record since its last tombstone was read */
    int64_t timestamp;    /* the record's timestamp */
    int64_t written_ms;   /* monotonic; an estimate */
};

struct state_table {
    struct state_topic topic;
    const atomic_bool *is_cancelled; /* once it is set, nothing is tried again; may be NULL */
    /* Is the broker known not to answer? Asking it would only use up the timeout. May be NULL. */
    bool (*is_silent)(void *ctx, int32_t broker);
    void *ctx;
    /* Only keys with this prefix are kept; NULL: all. From malloc, and freed with the table. */
    char *only_prefix;
    _Atomic uint64_t removals; /* grows when an entry goes; may be read without the lock */
    atomic_bool is_mirror;     /* at the last read (state_as_mirror); likewise */

    struct mutex lock; /* protects the fields below */
    bool exists;
    bool is_complete; /* no open transaction has kept the last read from the end */
    uint64_t version; /* grows with each change */
    struct uuid id;
    struct hashmap entries; /* key → struct state_entry */

    /* private */
    struct state_reader reader;
    size_t bytes;
    int64_t complete_ms; /* monotonic: it has all that was written before. 0: it has not been read */
};

/* Copies the topic's options, and borrows its name. The table must not be moved afterwards. */
void state_table_init(struct state_table *table, const struct state_topic *topic);
void state_table_free(struct state_table *table);
/* Before the first read: a leader that no follower confirms is no error. */
void state_table_trust_leader(struct state_table *table);

/* Reads to the end, and leaves the table locked. Without the topic it is empty. For about max_wait_ms it
 * tries again after errors, and waits for open transactions. After an error it is not locked. */
int16_t state_table_lock(struct state_table *table, struct admin *admin, int max_wait_ms,
                         struct state_message *message);
void state_table_unlock(struct state_table *table);

/* Needs the lock. The key is the two texts joined. NULL: there is none. */
const struct state_entry *state_table_get(const struct state_table *table, const char *prefix,
                                          const char *name);
/* Needs the lock, and a topic that exists. The offset of the next record of partition 0. */
int64_t state_table_end(const struct state_table *table);
/* Needs the lock. Was the entry of partition 0 written in another cluster, before a link or a restore? */
bool state_table_is_copied(const struct state_table *table, const struct state_entry *entry);
/* Both need the lock, and the first also needs a topic that exists. reader.h describes them. */
int32_t state_table_era(const struct state_table *table);
bool state_table_has_own_batch(const struct state_table *table, int32_t era);
/* What follows the prefix in an entry's key; NULL: it begins otherwise, or holds a NUL. */
const char *state_entry_name(const struct state_entry *entry, const char *prefix);

/* ---- changing ---- */

/* Records to be written, which it owns. Begins as zeros. One thread. */
struct state_batch {
    struct producer_records list;
    bool is_too_large; /* one of them could not be encoded */
};

/* Takes over the key, which is from malloc, and the buffers. value NULL: a tombstone. note may be NULL. */
void state_batch_add(struct state_batch *batch, char *key, struct json *value, struct json *note);
void state_batch_free(struct state_batch *batch);

/* Looks at the locked table, and adds the records of a change. false: it has failed, so nothing is written;
 * the reason belongs into the context. */
typedef bool state_decision(void *context, const struct state_table *table, struct state_batch *batch);

/* Reads, decides, and stores all of the records, unless another process has written meanwhile: then it reads
 * and decides again. If there are records, it creates a topic that is missing. It does not read them back
 * into the table. 0 also if the last decision has failed. After a retriable error, which comes after about
 * max_wait_ms, the records may be stored. */
int16_t state_table_change(struct state_table *table, struct admin *admin, state_decision *decide,
                           void *context, int max_wait_ms, struct state_message *message);

#endif
