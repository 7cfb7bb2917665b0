/* The members of services/collect/event.h come from the fields that journalctl's short form uses. All other
 * fields go into `data`, as `journalctl -o json` writes them: a value that is not UTF-8 is an array of its
 * bytes, and a field that is repeated has an array of its values. */
#include "services/collect/journald/entry.h"

#include "base/charset.h"
#include "base/err.h"
#include "base/number.h"
#include "services/collect/event.h"

enum { FIELDS_MAX = 2048, JOURNALD_DEFAULT_SEVERITY = 6 };

#define TIME_MAX_US INT64_C(253402300799999999) /* the end of the year 9999 */

void journald_entry_init(struct journald_entry *entry) {
    *entry = (struct journald_entry){0};
    json_init(&entry->json);
    strbuf_init(&entry->bytes, JOURNALD_ENTRY_MAX);
}

void journald_entry_free(struct journald_entry *entry) {
    strbuf_free(&entry->json.out);
    strbuf_free(&entry->bytes);
    vec_free(&entry->fields);
}

/* ---- fields ---- */

static struct kstr name_of(const struct journald_entry *entry, const struct journald_field *field) {
    return (struct kstr){entry->bytes.s + field->at, field->name_len};
}

static struct kstr value_of(const struct journald_entry *entry, const struct journald_field *field) {
    return (struct kstr){entry->bytes.s + field->at + field->name_len + 1, field->value_len};
}

/* libsystemd's bytes last only until its next call. */
static void copy_field(struct journald_entry *entry, const char *data, size_t n) {
    size_t room = JOURNALD_ENTRY_MAX - entry->bytes.len,
           most = room < JOURNALD_FIELD_MAX ? room : JOURNALD_FIELD_MAX;

    if (n > most) {
        entry->is_truncated = true;
        n = most;
        for (int i = 0; i < 3 && n && (data[n] & 0xc0) == 0x80; i++) n--;
    }

    const char *equals = memchr(data, '=', n);
    if (!equals || entry->fields.n == FIELDS_MAX) {
        entry->is_truncated = true;
        return;
    }

    int32_t name_len = (int32_t)(equals - data);
    vec_push(&entry->fields,
             (struct journald_field){(int32_t)entry->bytes.len, name_len, (int32_t)n - name_len - 1});
    strbuf_add(&entry->bytes, data, n);
}

static void copy_fields(struct journald_entry *entry, const struct libsystemd *sd,
                        struct sd_journal *journal) {
    entry->is_truncated = false;
    entry->fields.n = 0;
    strbuf_reset(&entry->bytes);
    sd->restart_data(journal);

    for (;;) {
        const void *data;
        size_t n;

        int got = sd->enumerate_data(journal, &data, &n);
        if (got < 0) entry->is_truncated = true;
        if (got < 0 && sd->enumerate_available_data) got = sd->enumerate_available_data(journal, &data, &n);
        if (got <= 0) return;
        copy_field(entry, data, n);
    }
}

static struct journald_field *find_field(struct journald_entry *entry, const char *name) {
    struct kstr wanted = kstr_of(name);

    vec_each (field, &entry->fields)
        if (kstr_equal(name_of(entry, field), wanted)) return field;
    return NULL;
}

/* ---- the members in common with syslog ---- */

/* Null: there is none. A value that is not UTF-8 also stays in `data`, where its bytes are kept. */
static struct kstr take_text(struct journald_entry *entry, const char *name) {
    struct journald_field *field = find_field(entry, name);
    if (!field) return KSTR_NULL;

    struct kstr value = value_of(entry, field);
    field->is_written = charset_is_utf8(value.s, (size_t)value.len);
    return value;
}

static struct kstr take_either(struct journald_entry *entry, const char *name, const char *other) {
    struct kstr text = take_text(entry, name);
    return text.len >= 0 ? text : take_text(entry, other);
}

static int64_t take_number(struct journald_entry *entry, const char *name, int64_t most, int64_t otherwise) {
    struct journald_field *field = find_field(entry, name);
    int64_t number = otherwise;

    if (field) field->is_written = !number_parse(value_of(entry, field), 0, most, &number);
    return number;
}

static struct collect_event take_event(struct journald_entry *entry, int64_t received_us) {
    struct collect_event event;

    event.time_us = take_number(entry, "_SOURCE_REALTIME_TIMESTAMP", TIME_MAX_US, received_us);
    event.facility = (int)take_number(entry, "SYSLOG_FACILITY", EVENT_FACILITIES - 1, EVENT_DEFAULT_FACILITY);
    event.severity = (int)take_number(entry, "PRIORITY", EVENT_SEVERITIES - 1, JOURNALD_DEFAULT_SEVERITY);
    event.hostname = take_text(entry, "_HOSTNAME");
    event.appname = take_either(entry, "SYSLOG_IDENTIFIER", "_COMM");
    event.procid = take_either(entry, "_PID", "SYSLOG_PID");
    event.msgid = take_text(entry, "MESSAGE_ID");
    event.message = take_text(entry, "MESSAGE");
    return event;
}

/* ---- the other fields ---- */

static void write_value(struct json *json, struct kstr value) {
    if (charset_is_utf8(value.s, (size_t)value.len)) {
        json_str(json, NULL, value);
        return;
    }

    json_open(json, '[');
    for (int32_t i = 0; i < value.len; i++) json_int(json, NULL, (unsigned char)value.s[i]);
    json_close(json, ']');
}

/* The next field of the same name that is not written yet, or NULL. */
static struct journald_field *find_repeat(struct journald_entry *entry, struct journald_field *field) {
    struct kstr name = name_of(entry, field);

    while (++field < entry->fields.at + entry->fields.n)
        if (!field->is_written && kstr_equal(name_of(entry, field), name)) return field;
    return NULL;
}

static void write_member(struct journald_entry *entry, struct journald_field *field) {
    struct kstr name = name_of(entry, field);
    bool is_repeated = find_repeat(entry, field);

    json_key_bytes(&entry->json, name.s, (size_t)name.len);
    if (is_repeated) json_open(&entry->json, '[');
    for (; field; field = is_repeated ? find_repeat(entry, field) : NULL) {
        write_value(&entry->json, value_of(entry, field));
        field->is_written = true;
    }
    if (is_repeated) json_close(&entry->json, ']');
}

int journald_entry_read(struct journald_entry *entry, const struct libsystemd *sd,
                        struct sd_journal *journal) {
    struct json *json = &entry->json;
    uint64_t received_us = 0;

    copy_fields(entry, sd, journal);
    if (!strbuf_ok(&entry->bytes)) return OE_NOMEM;

    sd->get_realtime_usec(journal, &received_us);
    struct collect_event event =
        take_event(entry, received_us < TIME_MAX_US ? (int64_t)received_us : TIME_MAX_US);
    struct kstr unit = take_text(entry, "_SYSTEMD_UNIT");

    collect_event_open(&event, json);
    if (unit.len >= 0) collect_event_add_text(json, "unit", unit);

    json_open_member(json, "data", '{');
    vec_each (field, &entry->fields)
        if (!field->is_written) write_member(entry, field);
    json_close(json, '}');

    if (entry->is_truncated) json_bool(json, "truncated", true);
    json_close(json, '}');
    return strbuf_ok(&json->out) ? 0 : OE_NOMEM;
}
