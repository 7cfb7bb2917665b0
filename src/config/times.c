/* The durations among ottla's own keys. They are read at the start. */
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/strbuf.h"
#include "config/internal.h"

enum { GROUP_PATIENCE, ARRIVAL_TIMEOUT, TIMES };

static const struct time {
    const char *name;
    int64_t standard_ms, least_ms;
} times[TIMES] = {
    [GROUP_PATIENCE] = {"ottla.group.patience.ms", 60000, 1},
    [ARRIVAL_TIMEOUT] = {"ottla.arrival.timeout.ms", 10000, 0},
};

/* -1: the value is wrong. */
static int64_t value_of(const struct config *c, const struct time *t) {
    const char *text = config_layer_get(c->fixed, t->name);
    char *end;
    if (!text) return t->standard_ms;
    int64_t ms = strtoll(text, &end, 10);
    return end == text || end[strspn(end, " \t")] || ms < t->least_ms || ms > INT32_MAX ? -1 : ms;
}

int64_t config_group_patience_ms(const struct config *c) { return value_of(c, &times[GROUP_PATIENCE]); }
int64_t config_arrival_timeout_ms(const struct config *c) { return value_of(c, &times[ARRIVAL_TIMEOUT]); }

bool config_is_own_time(const char *name) {
    for (int i = 0; i < TIMES; i++)
        if (!strcmp(name, times[i].name)) return true;
    return false;
}

int config_check_own_times(const struct config *c, struct strbuf *error) {
    for (int i = 0; i < TIMES; i++) {
        if (value_of(c, &times[i]) >= 0) continue;
        strbuf_addf(error, "%s: write a number of milliseconds from %d to %d", times[i].name,
                    (int)times[i].least_ms, INT32_MAX);
        return OE_INVALID;
    }
    return 0;
}
