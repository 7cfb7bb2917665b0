/* What has happened on this node that explains a symptom (kafka/diagnosis/event.h), in memory, since its
 * start. Any thread; its locks are the last that a thread takes.
 *
 * It is bounded twice, so that a flood pushes out only its own kind: each chapter has a limit, and within a
 * chapter each subject (a group, a topic, a client) has one. An event that repeats is counted, not added;
 * only those of groups are all kept apart, because their order matters. An empty event log holds no
 * memory. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_EVENTS_EVENT_LOG_H
#define OTTLA_NODE_SERVER_OBSERVE_EVENTS_EVENT_LOG_H

#include "kafka/diagnosis/event.h"

struct arena;
struct event_log;

struct event_log_entry {
    struct event event;        /* the latest; `amount` is the sum of all */
    int64_t first_ms, last_ms; /* wall clock */
    int64_t count;
};

/* How many events had a cause, including those that were pushed out. */
struct event_log_total {
    const char *cause;
    int64_t count;
};
enum { EVENT_LOG_CAUSES = 64 }; /* the most causes per chapter; further ones are not counted */

struct event_log *event_log_create(uint64_t seed);
void event_log_free(struct event_log *j); /* NULL is allowed */
int64_t event_log_since_ms(const struct event_log *j);
struct event_sink event_log_sink(struct event_log *j);

/* Copies the event. Long strings are cut, but not a resource: ACLs apply to its whole name, so a name that is
 * too long is left out. j may be NULL. */
void event_log_note(struct event_log *j, const struct event *e);
/* Removes the entries of a chapter with this host and resource. */
void event_log_forget(struct event_log *j, enum event_chapter chapter, struct kstr host,
                      struct kstr resource);

/* Copies a chapter's entries to the arena, the oldest first. name: only those with this resource, client,
 * user or host; null: all. False: the arena is full. */
bool event_log_read(struct event_log *j, enum event_chapter chapter, struct kstr name, struct arena *a,
                    struct event_log_entry **v, int32_t *n);
/* Returns how many there are. */
int event_log_totals(struct event_log *j, enum event_chapter chapter,
                     struct event_log_total to[EVENT_LOG_CAUSES]);

#endif
