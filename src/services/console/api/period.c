#include "services/console/api/period.h"

#include "base/io/clock.h"
#include "base/io/local_zone.h"
#include "base/time/parse.h"

bool web_query_time(struct web_request *q, const char *name, int64_t now_ms, int64_t *ms) {
    struct kstr text = target_value(&q->target, name);
    if (text.len < 0) return true;

    const char *wrong = time_parse(text.s, now_ms, local_zone_offset, ms);
    if (wrong) {
        web_refuse(q, 400, 0, "\"%s\" must be a time, and '%.64s' is not: %s", name, text.s, wrong);
        return false;
    }
    *ms = time_from_1970(*ms);
    return true;
}

/* A form sends its empty fields too. */
static bool read_time(struct web_request *q, const char *name, int64_t *ms) {
    return !target_value(&q->target, name).len || web_query_time(q, name, clock_wall_ms(), ms);
}

bool web_read_period(struct web_request *q, int64_t *from_ms, int64_t *to_ms) {
    *from_ms = 0;
    *to_ms = INT64_MAX;
    if (!read_time(q, "from", from_ms) || !read_time(q, "to", to_ms)) return false;

    if (*from_ms > *to_ms) web_refuse(q, 400, 0, "\"from\" is later than \"to\"");
    return *from_ms <= *to_ms;
}
