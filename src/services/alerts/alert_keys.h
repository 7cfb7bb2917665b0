/* Keeps the alerts' topic (book.h) from growing with silences that have ended and with former receivers.
 *
 * It goes by counts and by the topic's order, not by the time, so that a web process with a wrong clock
 * deletes nothing that is in use:
 *
 * 1. At most SILENCES_MAX silences hold at once. Of more than that, those with the earliest ends have ended.
 * 2. A receiver that has notes renews its lease all the time (ledger.h). Of more than RECEIVERS_KEPT, those
 *    whose last records are the oldest have no notes, or are no longer served.
 *
 * Pure. One owner. */
#ifndef OTTLA_SERVICES_ALERTS_ALERT_KEYS_H
#define OTTLA_SERVICES_ALERTS_ALERT_KEYS_H

#include "services/alerts/book.h"

enum { RECEIVERS_KEPT = 64 };

struct alert_keys {
    struct hashmap silences, receivers; /* by id */
    int64_t records;                    /* applied so far */
};

void alert_keys_init(struct alert_keys *keys, uint64_t seed);
void alert_keys_free(struct alert_keys *keys);
/* Takes any record of the topic. */
void alert_keys_apply(struct alert_keys *keys, const struct state_record *record);
/* Puts up to `most` tombstones into `out`, in the arena, and returns how many. They are due until they have
 * been applied. */
int alert_keys_tombstones(const struct alert_keys *keys, struct arena *arena, struct state_record *out,
                          int most);

#endif
