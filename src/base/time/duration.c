#include "base/time/duration.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/number.h"
#include "base/quantity.h"

enum { REFUSED, WEEKS, DAYS, HOURS, MINUTES, SECONDS, MILLISECONDS };

static const struct quantity_unit units[] = {
    [REFUSED] = {"M mo mon month months y yr yrs year years", 0}, /* a capital M could be months */
    [WEEKS] = {"w week weeks", 604800000},
    [DAYS] = {"d day days", 86400000},
    [HOURS] = {"h hr hrs hour hours", 3600000},
    [MINUTES] = {"m min mins minute minutes", 60000},
    [SECONDS] = {"s sec secs second seconds", 1000},
    [MILLISECONDS] = {"ms millisecond milliseconds", 1},
    {0},
};

const char duration_unreadable[] = "write a duration such as 30s, 5m, 2h, 7d or 2w";

const char *duration_parse(struct kstr text, int64_t *ms) {
    int64_t number;
    if (!number_parse(text, 0, INT64_MAX, &number)) {
        if (number) return "the unit is missing; write a duration such as 30s, 5m, 2h, 7d or 2w";
        *ms = 0;
        return NULL;
    }

    switch (quantity_parse(text, units, ms)) {
    case 0: return NULL;
    case OE_RANGE: return "the number is too large; write a duration such as 30s, 5m, 2h, 7d or 2w";
    case OE_UNSUPPORTED: return "months and years vary in length; write days as 30d, or minutes as 5m";
    default: return duration_unreadable;
    }
}

char *duration_exact(int64_t ms, char text[DURATION_EXACT_TEXT]) {
    const struct quantity_unit *unit = &units[ms ? DAYS : SECONDS];
    while (ms % unit->factor) unit++;

    int name_length = (int)strcspn(unit->names, " ");
    snprintf(text, DURATION_EXACT_TEXT, "%lld%.*s", (long long)(ms / unit->factor), name_length, unit->names);
    return text;
}
