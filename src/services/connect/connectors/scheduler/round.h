/* What one transaction of a scheduler writes. A round takes records of the input in, delivers records that
 * are due, or sends the dead letters that wait. It does not change the state, so one that is not committed is
 * simply forgotten. Pure; one owner. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_SCHEDULER_ROUND_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_SCHEDULER_ROUND_H

#include "base/hashmap.h"
#include "base/vec.h"
#include "services/connect/connectors/scheduler/settings.h"
#include "services/connect/connectors/scheduler/state.h"

/* A broker names no more invalid records than this in one response. */
enum { SCHEDULER_ROUND_RECORDS = 10000 };

/* The max.message.bytes of two topics. */
struct scheduler_limits {
    int64_t state_bytes, letter_bytes;
};

struct scheduler_records {
    VEC_OF(struct producer_record);
};

struct scheduler_round {
    const struct scheduler_state *state;
    const struct scheduler_settings *settings;
    struct scheduler_limits limits;
    int64_t now_ms; /* since 1970 */

    struct arena arena;                 /* has no limit; the owner ends the round when it has grown enough */
    struct scheduler_position position; /* after the round; the owner moves it in the input */
    int taken_n;                        /* records of the input */
    /* For the target, for the letters' topic and for the state topic. The last is complete after
     * scheduler_round_finish. */
    struct scheduler_records deliveries, letters, changes;
    VEC(int64_t) sources; /* for each record that is delivered, its offset in the state topic */
    int refused_n;        /* how many of the deliveries were refused */

    /* private */
    int64_t waiting_n;
    VEC(struct scheduler_change *) pending;
    struct hashmap pending_by_key;
};

/* Borrows the state and the settings. */
void scheduler_round_init(struct scheduler_round *round, const struct scheduler_state *state,
                          const struct scheduler_settings *settings, struct scheduler_limits limits,
                          int64_t now_ms);
void scheduler_round_free(struct scheduler_round *round);

/* Takes in the input's next committed record, which is of that epoch. */
void scheduler_round_take(struct scheduler_round *round, const struct record *record,
                          struct epoch_start epoch);
/* The same for a record that is too large to be read: a letter without content. Borrows the reason. */
void scheduler_round_omit(struct scheduler_round *round, int64_t timestamp, const char *reason);

/* Delivers a record or a letter of the state topic, which it borrows. One that the state calls done
 * is only removed. false: that is not the entry's record. */
bool scheduler_round_deliver(struct scheduler_round *round, const struct timetable_entry *entry,
                             const struct producer_record *stored);
/* Gives the deliveries without a key their partitions, beginning with `first`. */
void scheduler_round_spread(struct scheduler_round *round, int32_t first, int32_t partitions_n);
/* Makes a dead letter of a delivery that the target has refused. It borrows the reason. */
void scheduler_round_refuse(struct scheduler_round *round, const struct producer_record *delivery,
                            const char *reason);

/* Just before they are written: leaves out the content of those that exceed their topic's present limit. */
void scheduler_round_fit_letters(struct scheduler_round *round, int64_t limit);
/* Lets a record or a letter of the state topic wait again after it was sent. false: it is neither. */
bool scheduler_round_restore(struct scheduler_round *round, const struct record *stored);
/* Notes that the target, or the letters' topic, has this record. false: it is not this scheduler's. */
bool scheduler_round_note_done(struct scheduler_round *round, const struct record *sent,
                               enum scheduler_topic topic);

/* Has it nothing to write? */
bool scheduler_round_is_empty(const struct scheduler_round *round);
/* Once, after all of the above. */
void scheduler_round_finish(struct scheduler_round *round);

#endif
