#include "services/sql/continuous/delay.h"

#include "base/assert.h"

enum {
    SECOND_US = 1000000,
    OUTAGE_US = 2500000, /* a shorter one fits into the default grace period, with the retry after it */
    HOLD_US_MAX = 30 * SECOND_US, /* librdkafka waits up to 10 s between two attempts to connect */
    HOLD_AGE_US_MAX = 60 * SECOND_US,
};

void sql_delay_note_contact(struct sql_delay *delay, int64_t now_us, int64_t grace_us) {
    int64_t before_us = delay->contact_us, gap_us = now_us - before_us;
    delay->contact_us = now_us;
    if (!before_us || gap_us <= 0) return;

    int64_t passed_us = gap_us < OUTAGE_US ? gap_us : OUTAGE_US;
    delay->hold.left_us -= passed_us;
    delay->hold.age_us += passed_us;

    /* Producers double their pauses, so the last pause can be as long as the outage. */
    int64_t hold_us = gap_us < HOLD_US_MAX / 2 ? 2 * gap_us : HOLD_US_MAX;
    if (gap_us < OUTAGE_US || gap_us + hold_us <= grace_us) return;

    /* Slow steps look like one outage after another, and must not stop the clock for good. */
    if (!sql_delay_is_holding(delay) || delay->hold.age_us > HOLD_AGE_US_MAX) {
        delay->hold.left_us = delay->hold.age_us = 0;
        delay->hold.at_us = sql_delay_clock(delay, before_us);
    }
    if (hold_us > delay->hold.left_us) delay->hold.left_us = hold_us;
}

void sql_delay_note_record(struct sql_delay *delay, int64_t now_us, int64_t record_us, int seconds) {
    ASSERT(seconds <= SQL_LAG_SECONDS);
    int64_t until_second = now_us / SECOND_US + seconds;
    struct sql_lag *lag = &delay->lags[until_second % (SQL_LAG_SECONDS + 1)];

    if (lag->until_second != until_second) *lag = (struct sql_lag){until_second};
    if (now_us - record_us > lag->us) lag->us = now_us - record_us;
}

static struct sql_lag find_largest_lag(const struct sql_delay *delay, int64_t now_us) {
    struct sql_lag largest = {0};
    for (const struct sql_lag *lag = delay->lags; lag <= delay->lags + SQL_LAG_SECONDS; lag++)
        if (lag->until_second >= now_us / SECOND_US && lag->us > largest.us) largest = *lag;
    return largest;
}

bool sql_delay_is_holding(const struct sql_delay *delay) { return delay->hold.left_us > 0; }

int64_t sql_delay_clock(const struct sql_delay *delay, int64_t now_us) {
    int64_t clock_us = now_us - find_largest_lag(delay, now_us).us;
    return sql_delay_is_holding(delay) && delay->hold.at_us < clock_us ? delay->hold.at_us : clock_us;
}

struct sql_delay_mark sql_delay_save(const struct sql_delay *delay) {
    struct sql_delay_mark mark = {delay->contact_us, .lag = find_largest_lag(delay, delay->contact_us)};
    if (sql_delay_is_holding(delay)) mark.hold = delay->hold;
    return mark;
}

void sql_delay_restore(struct sql_delay *delay, const struct sql_delay_mark *mark) {
    if (mark->contact_us <= delay->contact_us) return;

    *delay = (struct sql_delay){mark->contact_us, mark->hold};
    delay->lags[mark->lag.until_second % (SQL_LAG_SECONDS + 1)] = mark->lag;
}
