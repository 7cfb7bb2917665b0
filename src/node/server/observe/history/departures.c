#include "node/server/observe/history/departures.h"

#include "base/arena.h"
#include "node/cluster/image/image.h"
#include "node/server/observe/events/event_log.h"

/* The first end of service since the broker last began to serve. Without one, it was gone before this node
 * started. */
static int64_t departure_of(struct event_log *log, const struct event_log_entry *events, int32_t n,
                            int32_t broker) {
    int64_t time_ms = event_log_since_ms(log);
    for (int32_t i = n - 1; i >= 0; i--) {
        const struct event *e = &events[i].event;
        if (e->broker != broker || !strcmp(e->cause, "disk-failed")) continue;
        if (!strcmp(e->cause, "up")) break;
        time_ms = events[i].last_ms;
    }
    return time_ms;
}

bool departures_list(struct event_log *log, const struct image *image, struct arena *arena,
                     struct describe_history_response *out) {
    struct event_log_entry *events;
    int32_t n;
    if (!event_log_read(log, EVENTS_BROKER, KSTR_NULL, arena, &events, &n)) return false;
    out->departures =
        arena_calloc(arena, (size_t)image_brokers_n(image) + (size_t)n + 1, sizeof *out->departures);
    if (!out->departures) return false;

    for (int32_t i = 0; i < image_brokers_n(image); i++)
        if (image_broker_at(image, i)->fenced)
            out->departures[out->departures_n++].broker_id = image_broker_at(image, i)->id;
    for (int32_t i = 0; i < n; i++)
        if (!strcmp(events[i].event.cause, "unregistered") && !image_broker(image, events[i].event.broker))
            out->departures[out->departures_n++].broker_id = events[i].event.broker;

    for (int32_t i = 0; i < out->departures_n; i++)
        out->departures[i].time_ms = departure_of(log, events, n, out->departures[i].broker_id);
    return true;
}
