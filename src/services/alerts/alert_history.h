/* The alerts that have fired, each from its start to its end. Every web process notes what it judges itself.
 * If the cluster has the alerts' topic, they share that through its records (book.h). Pure. One owner.
 *
 * 1. There is no lease. Two web processes may both write an entry for one incident, so entries of the same
 *    alert that overlap are shown as one.
 * 2. An entry that another process has left open is continued if the alert fires here, and is ended when the
 *    judge is certain that it is over. */
#ifndef OTTLA_SERVICES_ALERTS_ALERT_HISTORY_H
#define OTTLA_SERVICES_ALERTS_ALERT_HISTORY_H

#include "base/vec.h"
#include "services/alerts/board.h"
#include "services/health/rules/judge.h"

enum { HISTORY_MAX = 5000, HISTORY_KEY = 48 };

struct past_alert {
    struct alert alert;
    int64_t ends_ms; /* since 1970; 0: it fires */
    bool silenced;   /* when it began */
    /* not saved: */
    bool fires_here, has_own_texts;
    int64_t noticed_ms;              /* monotonic */
    uint32_t changes, saving, saved; /* counters: made, being written, written */
};

struct history_key {
    char text[HISTORY_KEY];
};

/* Begins as {0}. */
struct alert_history {
    VEC(struct past_alert) entries;
    VEC(struct history_key) evicted; /* they need tombstones */
    int evicted_saving;              /* the first of them are being written */
};

void alert_history_free(struct alert_history *h);

/* The judge of this process has found that the alert fires, or is resolved. */
void alert_history_begin(struct alert_history *h, const struct alert *a, bool silenced);
void alert_history_end(struct alert_history *h, const struct alert *a, int64_t wall_ms);
/* Ends what other processes have left open, if it is over. */
void alert_history_update(struct alert_history *h, const struct judge *judge, int64_t wall_ms);

/* Takes a record of the history, and skips others. */
void alert_history_apply(struct alert_history *h, const struct state_record *r, int64_t mono_ms);
/* The topic is a new one, and gets all that this process knows. */
void alert_history_start_over(struct alert_history *h);
/* Puts unsaved records into v, up to `most` records and about `room` bytes. Returns how many. */
int alert_history_unsaved(struct alert_history *h, struct arena *a, struct state_record *v, int most,
                          size_t room);
/* Those records have been written, or not. */
void alert_history_saved(struct alert_history *h, bool done);

/* Fills a new board with the alerts that fired at any time in the period (ms since 1970). board_finish and
 * board_write_history come next. false: the arena is full. */
bool alert_history_board(const struct alert_history *h, int64_t from_ms, int64_t to_ms, struct board *b);
/* Sorts the newest first, and writes {"notice", "alerts"}. */
void board_write_history(struct json *j, struct board *b);

#endif
