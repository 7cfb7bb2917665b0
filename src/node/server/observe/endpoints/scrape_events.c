/* The node's event log (node/server/observe/events/event_log.h): a sample for each entry, and totals by
 * cause. The event log is bounded, and so are these families; a sample ends when its entry is pushed out. */
#include <stdio.h>

#include "base/io/clock.h"
#include "kafka/wire/acl.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/observe/events/event_log.h"

enum { MEMORY_MAX = 64 << 20, NUMBER_TEXT = 16 };

static struct kstr number(char text[NUMBER_TEXT], int32_t n) {
    return n < 0 ? KSTR("") : (struct kstr){text, snprintf(text, NUMBER_TEXT, "%d", n)};
}

static void add_entry(struct scrape *s, enum metric_id id, const struct event_log_entry *j) {
    const struct event *e = &j->event;
    if (id == METRIC_ISR_CHANGES && e->broker < 0) return; /* an election's outcome changes no ISR */

    char partition[NUMBER_TEXT], broker[NUMBER_TEXT];
    const struct metric_label client = {"client", e->client}, user = {"user", e->user},
                              address = {"address", e->host};
    const struct metric_label cause = {"cause", kstr_of(e->cause)},
                              of_broker = {"broker", number(broker, e->broker)};
    const struct metric_label in = {"partition", number(partition, e->partition)};
    const struct metric_label request = {"request", kstr_of(e->request ? e->request : "")};
    const struct metric_label type = {"resource_type",
                                      kstr_of(e->resource_type ? acl_resource_name(e->resource_type) : "")};
    if (id == METRIC_ISR_CHANGES)
        metric_int(&s->out, id, (struct metric_label[]){{"topic", e->resource}, in, of_broker, cause, {0}},
                   e->amount);
    else if (id == METRIC_CLIENT_REFUSALS)
        metric_int(&s->out, id,
                   (struct metric_label[]){
                       client, user, address, cause, request, type, {"resource", e->resource}, in, {0}},
                   j->count);
    else if (id == METRIC_CLIENT_THROTTLED)
        metric_sample(&s->out, id, (struct metric_label[]){client, user, address, cause, {0}},
                      (double)e->amount / 1000);
    else if (j->last_ms > clock_wall_ms() - EVENT_RECENT_MS)
        metric_int(&s->out, id,
                   (struct metric_label[]){{"listener", e->resource}, of_broker, client, address, {0}}, 1);
}

static void add_totals(struct scrape *s) {
    struct event_log_total totals[EVENT_LOG_CAUSES];
    metric_head(&s->out, METRIC_EVENTS);
    for (int c = 0; c < EVENT_CHAPTERS; c++)
        for (int i = 0, n = event_log_totals(s->node->event_log, (enum event_chapter)c, totals); i < n; i++) {
            const struct metric_label labels[] = {
                {"kind", kstr_of(event_chapter_name(c))}, {"cause", kstr_of(totals[i].cause)}, {0}};
            metric_int(&s->out, METRIC_EVENTS, labels, totals[i].count);
        }
}

bool scrape_events(struct scrape *s) {
    static const struct {
        enum event_chapter chapter;
        enum metric_id id;
    } parts[] = {{EVENTS_REPLICA, METRIC_ISR_CHANGES},
                 {EVENTS_CONNECTION, METRIC_CLIENT_REFUSALS},
                 {EVENTS_REFUSAL, METRIC_CLIENT_REFUSALS},
                 {EVENTS_THROTTLE, METRIC_CLIENT_THROTTLED},
                 {EVENTS_ADDRESS, METRIC_CLIENT_NEVER_ARRIVED}};
    struct event_log_entry *v;
    struct arena memory;
    int32_t n;
    int i = s->family++;
    if (i == sizeof parts / sizeof *parts) {
        add_totals(s);
        return false;
    }
    if (!i || parts[i].id != parts[i - 1].id) metric_head(&s->out, parts[i].id);
    arena_init(&memory, MEMORY_MAX);
    s->missing += !event_log_read(s->node->event_log, parts[i].chapter, KSTR_NULL, &memory, &v, &n);
    for (int32_t k = 0; k < n; k++) add_entry(s, parts[i].id, &v[k]);
    arena_free(&memory);
    return true;
}
