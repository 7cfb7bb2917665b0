/* After the priority, which may be missing, a message is the first of these that fits:
 *
 *   1 TIME HOST APP PROCID MSGID DATA TEXT    RFC 5424; "-" stands for a field that is not known
 *   TIME [HOST] [TAG[PROCID]:] TEXT           RFC 3164; BusyBox and many devices have no HOST
 *   TEXT                                      everything else
 *
 * Without a time at the start there is no header, or the first words of a sentence would become a host and a
 * program. So Cisco's counters and Fortinet's key=value pairs stay whole. Where the message names no host or
 * time, it gets the sender's address and the time of its arrival. */
#include "services/collect/syslog/message.h"

#include "base/charset.h"
#include "services/collect/event.h"
#include "services/collect/syslog/scan.h"
#include "services/collect/syslog/structured.h"

enum { HOST_MAX = 255, TAG_MAX = 128 };

static bool read_priority(struct kstr *text, struct collect_event *event) {
    struct kstr rest = *text;
    int priority;

    if (!scan_char(&rest, '<') || !scan_number(&rest, 1, 3, &priority) || !scan_char(&rest, '>'))
        return false;
    if (priority >= EVENT_FACILITIES * EVENT_SEVERITIES) return false;

    event->facility = priority / EVENT_SEVERITIES;
    event->severity = priority % EVENT_SEVERITIES;
    *text = rest;
    return true;
}

/* ---- RFC 5424 ---- */

/* The RFC wants ASCII, but programs have other names too. */
static bool is_in_field(char c) { return (unsigned char)c > ' '; }

/* A blank and a word. *field stays as it is if that is "-". */
static bool read_field(struct kstr *text, struct kstr *field) {
    if (!scan_char(text, ' ')) return false;

    struct kstr word = scan_while(text, is_in_field);
    if (!kstr_is(word, "-")) *field = word;
    return word.len > 0;
}

/* Structured data that is missing (Heroku) or of another syntax (Check Point) stays in the text. */
static bool read_rfc5424(struct kstr text, const struct syslog_clock *clock, struct collect_event *event,
                         struct syslog_structured *data) {
    struct collect_event found = *event;

    if (!scan_literal(&text, KSTR("1 "))) return false;
    if (!scan_char(&text, '-') && !syslog_timestamp_read(&text, clock, &found.time_us)) return false;
    if (!read_field(&text, &found.hostname) || !read_field(&text, &found.appname) ||
        !read_field(&text, &found.procid) || !read_field(&text, &found.msgid) || !scan_is_at_gap(text))
        return false;
    scan_char(&text, ' ');

    struct kstr rest = text;
    if ((scan_char(&rest, '-') && scan_is_at_gap(rest)) || syslog_structured_read(&text, data)) {
        if (!data->n) text = rest;
        scan_char(&text, ' ');
    }

    scan_take(&text, (int32_t)charset_utf8_mark(text.s, (size_t)text.len));
    found.message = text;
    *event = found;
    return true;
}

/* ---- RFC 3164 ---- */

static bool is_letter(char c) { return (c | 0x20) >= 'a' && (c | 0x20) <= 'z'; }
static bool is_in_host(char c) {
    return is_letter(c) || scan_is_digit(c) || c == '.' || c == '-' || c == '_' || c == ':';
}
static bool is_in_tag(char c) { return scan_is_visible(c) && !strchr("[]:=,|\"%", c); }
static bool is_in_procid(char c) { return scan_is_visible(c) && c != ']'; }

/* A word with one colon is a tag, and an IPv6 address has several. */
static bool is_host(struct kstr word) {
    int colons = 0;

    for (int32_t i = 0; i < word.len; i++) colons += word.s[i] == ':';
    return word.len > 0 && word.len <= HOST_MAX && colons != 1 && word.s[word.len - 1] != ':';
}

/* A message does not end with its host, so a last word is text. */
static void read_host(struct kstr *text, struct collect_event *event) {
    struct kstr rest = *text, word = scan_while(&rest, is_in_host);

    if (!is_host(word) || !scan_char(&rest, ' ')) return;
    scan_literal(&rest, KSTR(": ")); /* Cisco ASA */
    event->hostname = word;
    *text = rest;
}

/* "sshd[12]: ", "sshd[12] " or "sshd: ". Digits alone are a counter. */
static void read_tag(struct kstr *text, struct collect_event *event) {
    struct kstr rest = *text, name = scan_while(&rest, is_in_tag), procid = KSTR_NULL;
    struct kstr after_digits = name;

    scan_while(&after_digits, scan_is_digit);
    if (!after_digits.len || name.len > TAG_MAX) return;

    if (scan_char(&rest, '[')) {
        procid = scan_while(&rest, is_in_procid);
        if (!procid.len || procid.len > TAG_MAX || !scan_char(&rest, ']')) return;
    }
    bool has_colon = scan_char(&rest, ':'), has_procid = procid.len > 0;
    bool has_end = scan_is_at_gap(rest) ? has_colon || has_procid : has_colon && has_procid;
    if (!has_end) return;

    scan_char(&rest, ' ');
    event->appname = name;
    event->procid = procid;
    *text = rest;
}

/* In Cisco's "TIME WORD: %SYS-5-CONFIG_I: …" the word is a zone or a host, and nothing shows which. */
static bool is_at_word_of_cisco(struct kstr text) {
    struct kstr word = scan_while(&text, is_in_tag);
    return word.len > 0 && scan_literal(&text, KSTR(": %"));
}

static void read_rfc3164(struct kstr text, const struct syslog_clock *clock, struct collect_event *event) {
    int64_t time_us;

    scan_blanks(&text);
    if (!syslog_timestamp_read(&text, clock, &time_us)) return;

    /* A colon after the time ends the header. */
    bool has_ended = scan_char(&text, ':');
    if (!scan_is_at_gap(text)) return;
    scan_blanks(&text);

    if (!has_ended) {
        if (is_at_word_of_cisco(text)) return;
        read_host(&text, event);
        read_tag(&text, event);
    }
    event->time_us = time_us;
    event->message = text;
}

void syslog_message_write(const struct syslog_frame *frame, struct kstr sender,
                          const struct syslog_clock *clock, struct json *json) {
    struct syslog_structured data;
    struct collect_event event = {
        .time_us = clock->now_ms * 1000,
        .facility = EVENT_DEFAULT_FACILITY,
        .severity = EVENT_DEFAULT_SEVERITY,
        .hostname = sender,
        .appname = KSTR_NULL,
        .procid = KSTR_NULL,
        .msgid = KSTR_NULL,
        .message = frame->text,
    };

    data.n = 0;
    if (frame->part <= 1) {
        bool has_priority = read_priority(&event.message, &event);
        if (!has_priority || !read_rfc5424(event.message, clock, &event, &data))
            read_rfc3164(event.message, clock, &event);
    }

    collect_event_open(&event, json);
    if (data.n) syslog_structured_write(&data, json, "data");
    json_str(json, "sender", sender);
    if (frame->part) json_int(json, "part", frame->part);
    json_close(json, '}');
}
