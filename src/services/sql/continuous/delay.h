/* How far the clock that closes windows stays behind the wall clock. A partition that has been read to its
 * end may still lack records, for two reasons:
 *
 * - Records arrive with a lag, because a producer's clock is slow or it has a backlog. The clock stays behind
 *   by the largest lag of the recent records.
 * - The cluster could not be reached, so producers keep records until their next retry. The clock stands
 *   still from the start of such an outage until some time after its end.
 *
 * Times are µs since 1970. Pure; begins as zeros. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_DELAY_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_DELAY_H

#include <stdbool.h>
#include <stdint.h>

enum {
    SQL_LAG_MAX_US = 300000000, /* windows do not wait for records that are further behind */
    SQL_LAG_SECONDS = 30,       /* for how long a lag counts, at most */
};

struct sql_hold {
    int64_t at_us;           /* where the clock stands after an outage */
    int64_t left_us, age_us; /* these count only time with contact */
};

struct sql_lag {
    int64_t until_second, us;
};

struct sql_delay {
    int64_t contact_us; /* when the cluster last answered. The owner may set it before the first contact */

    /* private */
    struct sql_hold hold;
    struct sql_lag lags[SQL_LAG_SECONDS + 1];
};

/* What a commit keeps of a delay, so that the next process continues a wait and does not begin it again. */
struct sql_delay_mark {
    int64_t contact_us;
    struct sql_hold hold;
    struct sql_lag lag; /* the largest */
};

/* The leaders of all partitions have just answered. */
void sql_delay_note_contact(struct sql_delay *delay, int64_t now_us, int64_t grace_us);
/* A record of this time has just arrived. Its lag counts for so many seconds. */
void sql_delay_note_record(struct sql_delay *delay, int64_t now_us, int64_t record_us, int seconds);
/* Records before the returned time can be expected to have arrived. */
int64_t sql_delay_clock(const struct sql_delay *delay, int64_t now_us);
/* Does the clock stand still after an outage? */
bool sql_delay_is_holding(const struct sql_delay *delay);

struct sql_delay_mark sql_delay_save(const struct sql_delay *delay);
/* Does nothing if the delay has had a later contact. The lag's second is not negative. */
void sql_delay_restore(struct sql_delay *delay, const struct sql_delay_mark *mark);

#endif
