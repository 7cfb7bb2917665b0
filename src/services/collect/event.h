/* A message of syslog or of the journal, as JSON. Both have the same members, so one query serves both.
 * Pure. */
#ifndef OTTLA_SERVICES_COLLECT_EVENT_H
#define OTTLA_SERVICES_COLLECT_EVENT_H

#include "base/json/json.h"

enum {
    EVENT_SEVERITIES = 8,
    EVENT_FACILITIES = 24,
    /* For a message without a priority: user.notice (RFC 3164, 4.3.3). */
    EVENT_DEFAULT_FACILITY = 1,
    EVENT_DEFAULT_SEVERITY = 5,
};

/* The texts are borrowed, and may be null or invalid UTF-8. */
struct collect_event {
    int64_t time_us; /* since 1970 */
    int facility, severity;
    struct kstr hostname, appname, message;
    struct kstr procid, msgid; /* left out if they are null */
};

/* Empties the writer, and writes the event's members into an object. The caller may add more, and closes
 * it. */
void collect_event_open(const struct collect_event *event, struct json *json);
/* As json_str, but each byte that is not UTF-8 becomes U+FFFD. */
void collect_event_add_text(struct json *json, const char *key, struct kstr text);

#endif
