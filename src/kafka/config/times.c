/* The durations and rates among ottla's own keys. They are read at the start. */
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "kafka/config/internal.h"

enum { GROUP_PATIENCE, ARRIVAL_TIMEOUT, SCRUB_INTERVAL, SCRUB_RATE, JOURNAL_BYTES, TIMES };

#define DAY_MS INT64_C(86400000)

static const struct time {
    const char *name;
    int64_t standard, least, most;
    const char *unit;
} times[TIMES] = {
    [GROUP_PATIENCE] = {"ottla.group.patience.ms", 60000, 1, INT32_MAX, "milliseconds"},
    [ARRIVAL_TIMEOUT] = {"ottla.arrival.timeout.ms", 10000, 0, INT32_MAX, "milliseconds"},
    [SCRUB_INTERVAL] = {"ottla.scrub.interval.ms", 14 * DAY_MS, 0, 3650 * DAY_MS, "milliseconds"},
    [SCRUB_RATE] = {"ottla.scrub.max.bytes.per.second", 100 << 20, 1024, INT64_C(1) << 40, "bytes"},
    [JOURNAL_BYTES] = {"ottla.journal.bytes", 512 << 20, 0, INT64_C(1) << 34, "bytes"},
};

/* -1: the value is wrong. */
static int64_t value_of(const struct config *c, const struct time *t) {
    const char *text = config_layer_get(c->fixed, t->name);
    char *end;
    if (!text) return t->standard;
    int64_t value = strtoll(text, &end, 10);
    return end == text || end[strspn(end, " \t")] || value < t->least || value > t->most ? -1 : value;
}

int64_t config_group_patience_ms(const struct config *c) { return value_of(c, &times[GROUP_PATIENCE]); }
int64_t config_arrival_timeout_ms(const struct config *c) { return value_of(c, &times[ARRIVAL_TIMEOUT]); }
int64_t config_scrub_interval_ms(const struct config *c) { return value_of(c, &times[SCRUB_INTERVAL]); }
int64_t config_scrub_max_rate(const struct config *c) { return value_of(c, &times[SCRUB_RATE]); }
int64_t config_journal_bytes(const struct config *c) { return value_of(c, &times[JOURNAL_BYTES]); }

bool config_is_own_time(const char *name) {
    for (int i = 0; i < TIMES; i++)
        if (!strcmp(name, times[i].name)) return true;
    return false;
}

int config_check_own_times(const struct config *c, struct strbuf *error) {
    for (int i = 0; i < TIMES; i++) {
        if (value_of(c, &times[i]) >= 0) continue;
        strbuf_addf(error, "%s: write a number of %s from %lld to %lld", times[i].name, times[i].unit,
                    (long long)times[i].least, (long long)times[i].most);
        return OE_INVALID;
    }
    return 0;
}
