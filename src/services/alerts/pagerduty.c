#include "services/alerts/pagerduty.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/time/date.h"
#include "base/utf8.h"

enum { SUMMARY_MAX = 1024, SOURCE_MAX = 255 }; /* bytes */

/* Never within a character. A byte that is not UTF-8 arrives as a character of two bytes. */
static struct kstr cut(const char *text, size_t most) {
    const unsigned char *bytes = (const unsigned char *)text;
    size_t len = strlen(text), at = 0;

    for (size_t arrived = 0; at < len;) {
        size_t width = bytes[at] < 0x80 ? 1 : utf8_sequence(bytes + at, len - at);
        arrived += width ? width : 2;
        if (arrived > most) break;
        at += width ? width : 1;
    }
    return (struct kstr){text, (int32_t)at};
}

static void add_payload(struct json *j, const struct note *n) {
    char date[DATE_TEXT],
        *summary = xasprintf("%s: %s (%s)", note_rule_name(n), n->alert.summary, n->cluster);

    json_open_member(j, "payload", '{');
    json_str(j, "summary", cut(summary, SUMMARY_MAX));
    json_str(j, "source", cut(*n->cluster ? n->cluster : "ottla", SOURCE_MAX));
    json_text(j, "severity", severity_names[n->alert.severity]); /* PagerDuty has the same names */
    json_text(j, "timestamp", date_utc(n->alert.starts_ms, date));
    json_text(j, "class", note_rule_name(n));

    json_open_member(j, "custom_details", '{');
    json_text(j, "description", n->alert.cause);
    json_text(j, "mend", n->alert.fix);
    subject_write(j, &n->alert.subject);
    json_close(j, '}');
    json_close(j, '}');
    free(summary);
}

void pagerduty_body(const char *key, const struct sending *s, const struct message_alerts *m,
                    struct json *j) {
    ASSERT(m->n == 1);
    char fingerprint[ALERT_ID];
    note_fingerprint(m->notes, fingerprint);

    json_open(j, '{');
    json_text(j, "routing_key", key);
    json_text(j, "event_action", m->resolved ? "resolve" : "trigger");
    json_text(j, "dedup_key", fingerprint);

    if (!m->resolved) {
        char *link = xasprintf("%s#/alerts", s->console);
        add_payload(j, m->notes);
        json_text(j, "client", "ottla");
        json_text(j, "client_url", link);
        free(link);
    }
    json_close(j, '}');
}
