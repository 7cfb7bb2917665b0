/* The records of the state topic, and what a scheduler knows from them. Only those records change it.
 *
 *   key               value
 *   id:ID, n:NUMBER   that of a waiting record. The headers are `due` (ms, as text), `null` if the value is
 *                     null, `key`, and then the record's own
 *   again:OFFSET      the same, for a delivery that a copy of the target lacks (recovery.c)
 *   letter:…          the same, for a dead letter that has yet to be written. It has `letter` in place of
 *                     `due`, so that an earlier version does not deliver it
 *   done:ID           empty. A copy of the target has this delivery, although the state has not sent it
 *                     (recovery.c)
 *   done:letter:ID    the same, for a letter in a copy of the letters' topic
 *   sent:…            null; see receipt.h
 *   position          struct scheduler_position, as JSON
 *   owner             the task that may write: its identity, a blank, and its connector's name. The
 *                     header `topic` has its target, and `ends` where each partition of that ended
 *                     at some moment (int64 each, big-endian). `letters` is the same for the letters' topic
 *
 * Pure; one owner. The arenas have no limit. Records borrow from them and from the arguments. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_SCHEDULER_STATE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_SCHEDULER_STATE_H

#include "client/producer/producer.h"
#include "kafka/record/reader_position.h"
#include "kafka/record/record.h"
#include "services/connect/connectors/scheduler/settings.h"
#include "services/connect/connectors/scheduler/timetable.h"

struct scheduler_position {
    struct uuid topic_id;        /* id of the input topic; zero: there is no position yet */
    struct reader_position read; /* in it */
    int64_t counter;             /* for the key of the next record without an id */
    int64_t letters;             /* made so far, including those that wait */
    int64_t era;                 /* era of the input's leader (kafka/link/state.h) */
    /* Distinguishes this state's records from those of another scheduler with the same target. 0: it has yet
     * to be taken from `topic_id`. */
    uint32_t origin;
};

/* Zeroed, it is empty; see timetable.h for the secrets. */
struct scheduler_state {
    struct timetable waiting, letters, done;
    struct scheduler_position position;
    char *owner, *target; /* NULL: none */
    /* Log ends of the target and the letters' topic; owned; empty: none. */
    struct kbytes ends[SCHEDULER_TOPICS];
    int64_t ends_ms; /* when those were written, since 1970 */

    int64_t foreign_records; /* that no scheduler has written */
    bool has_foreign_position;
};

void scheduler_state_free(struct scheduler_state *state);
/* For a committed record of the state topic that the task has written itself, with its offset. */
void scheduler_state_apply(struct scheduler_state *state, const struct producer_record *record);
/* The same for one that it has fetched. */
void scheduler_state_replay(struct scheduler_state *state, const struct record *record);

/* ---- records ---- */

/* A copy in the arena, with its offset and timestamp. */
struct producer_record scheduler_record_copy(const struct record *record, struct arena *arena);
/* The same record with a new list of headers: without those that have the prefix, and with room for more. */
struct producer_record scheduler_record_without(const struct producer_record *record, const char *prefix,
                                                int room, struct arena *arena);
void scheduler_record_add_header(struct producer_record *record, const char *name, const char *value);
/* No less than a batch takes that has only this record. */
int64_t scheduler_record_bytes(const struct record *record);

struct kbytes scheduler_state_id_key(struct kstr id, struct arena *arena);
/* prefix: "n:", "again:", or one of those behind SCHEDULER_LETTER_KEY. */
#define SCHEDULER_LETTER_KEY "letter:"
struct kbytes scheduler_state_number_key(const char *prefix, int64_t number, struct arena *arena);
bool scheduler_state_is_letter_key(struct kbytes key);

/* A header of each delivery, and one of each letter. Their value follows from the record in the input, and so
 * stays the same on a repeat. It takes at most so many bytes. */
#define SCHEDULER_ID_HEADER "ottla.delivery.id"
#define SCHEDULER_LETTER_ID_HEADER "ottla.dlq.id"
enum { SCHEDULER_ID_BYTES = 96 };
/* The value of one of those two headers. Null: the record has none. */
struct kstr scheduler_record_id(const struct producer_record *record, const char *header);
/* The key that says that the delivery or letter with this id is done. */
struct kbytes scheduler_state_done_key(struct kstr id, bool is_letter, struct arena *arena);

/* The record of the state topic for a record that waits. It is at most this much larger, beside its key. */
enum { SCHEDULER_WRAP_BYTES = 64 };
struct producer_record scheduler_state_wrap(struct kbytes key, int64_t due_ms,
                                            const struct producer_record *record, struct arena *arena);
/* The reverse. false: it is another kind of record. */
bool scheduler_state_unwrap(const struct producer_record *stored, int64_t *due_ms,
                            struct producer_record *out);

struct producer_record scheduler_state_position(const struct scheduler_position *position,
                                                struct arena *arena);
bool scheduler_position_equal(const struct scheduler_position *a, const struct scheduler_position *b);
struct producer_record scheduler_state_owner(const char *owner, const char *target,
                                             const struct kbytes ends[SCHEDULER_TOPICS], struct arena *arena);

#endif
