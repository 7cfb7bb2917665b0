#include "services/collect/event.h"

#include <stdio.h>

#include "base/charset.h"
#include "base/time/date.h"
#include "base/utf8.h"

#define REPLACEMENT "\xef\xbf\xbd"

static const char *const severities[EVENT_SEVERITIES] = {"emerg",   "alert",  "crit", "err",
                                                         "warning", "notice", "info", "debug"};

static const char *const facilities[EVENT_FACILITIES] = {
    "kern",   "user",   "mail",     "daemon", "auth",   "syslog", "lpr",    "news",
    "uucp",   "cron",   "authpriv", "ftp",    "ntp",    "audit",  "alert",  "clockd",
    "local0", "local1", "local2",   "local3", "local4", "local5", "local6", "local7"};

static void replace_invalid(struct kstr text, struct strbuf *valid) {
    const unsigned char *bytes = (const unsigned char *)text.s;

    for (size_t i = 0, n = (size_t)text.len; i < n;) {
        size_t len = bytes[i] < 0x80 ? 1 : utf8_sequence(bytes + i, n - i);
        if (len)
            strbuf_add(valid, bytes + i, len);
        else
            strbuf_adds(valid, REPLACEMENT);
        i += len ? len : 1;
    }
}

void collect_event_add_text(struct json *json, const char *key, struct kstr text) {
    struct strbuf valid;

    if (text.len <= 0 || charset_is_utf8(text.s, (size_t)text.len)) {
        json_str(json, key, text);
        return;
    }

    strbuf_init(&valid, INT32_MAX);
    replace_invalid(text, &valid);
    json_str(json, key, (struct kstr){valid.s, (int32_t)valid.len});
    json->out.failed |= valid.failed;
    strbuf_free(&valid);
}

/* In UTC, with 0, 3 or 6 digits after the seconds. */
static void add_timestamp(struct json *json, int64_t time_us) {
    char text[DATE_TEXT + sizeof "000"];
    int us = (int)((time_us % 1000 + 1000) % 1000);
    int64_t ms = (time_us - us) / 1000;

    char *zone = strchr(date_utc(ms, text), 'Z');
    if (us)
        snprintf(zone, sizeof "000Z", "%03uZ", (unsigned)us % 1000);
    else if (ms % 1000 == 0)
        memcpy(zone - strlen(".000"), "Z", sizeof "Z");
    json_text(json, "timestamp", text);
}

void collect_event_open(const struct collect_event *event, struct json *json) {
    strbuf_reset(&json->out);
    json->comma = false;

    json_open(json, '{');
    add_timestamp(json, event->time_us);
    collect_event_add_text(json, "hostname", event->hostname);
    collect_event_add_text(json, "appname", event->appname);
    if (event->procid.len >= 0) collect_event_add_text(json, "procid", event->procid);
    if (event->msgid.len >= 0) collect_event_add_text(json, "msgid", event->msgid);
    json_text(json, "facility", facilities[event->facility]);
    json_text(json, "severity", severities[event->severity]);
    collect_event_add_text(json, "message", event->message);
}
