#include "services/console/api/period.h"

#include "base/io/clock.h"
#include "base/io/date.h"

static bool read_time(struct web_request *q, const char *name, int64_t *ms) {
    struct kstr text = target_value(&q->target, name);
    if (text.len <= 0 || !target_number(&q->target, name, 0, INT64_MAX, 0, ms)) return true;
    if (!date_parse(text.s, clock_wall_ms(), ms)) return true;

    web_refuse(q, 400, 0, "\"%s\" must be a time such as 2h, 2026-01-31 or 2026-01-31T12:00:00Z", name);
    return false;
}

bool web_read_period(struct web_request *q, int64_t *from_ms, int64_t *to_ms) {
    *from_ms = 0;
    *to_ms = INT64_MAX;
    if (!read_time(q, "from", from_ms) || !read_time(q, "to", to_ms)) return false;

    if (*from_ms > *to_ms) web_refuse(q, 400, 0, "\"from\" is later than \"to\"");
    return *from_ms <= *to_ms;
}
