#include "services/collect/syslog/structured.h"

#include "services/collect/event.h"
#include "services/collect/syslog/scan.h"

static bool is_id(const struct syslog_item *item) { return item->value.len < 0; }

/* ---- reading ---- */

static bool is_in_name(char c) { return scan_is_visible(c) && c != '=' && c != ']' && c != '"'; }

/* A "]" should be escaped too, but senders forget that, and between quotes it is not ambiguous. */
static bool read_value(struct kstr *text, struct kstr *value) {
    int32_t n = 0;

    if (!scan_literal(text, KSTR("=\""))) return false;
    while (n < text->len && text->s[n] != '"') n += text->s[n] == '\\' ? 2 : 1;
    if (n >= text->len) return false;

    *value = scan_take(text, n);
    return scan_char(text, '"');
}

static bool add_item(struct syslog_structured *data, struct syslog_item item) {
    if (!item.name.len || data->n == SYSLOG_ITEMS_MAX) return false;
    data->items[data->n++] = item;
    return true;
}

/* The text is after the opening bracket. */
static bool read_element(struct kstr *text, struct syslog_structured *data) {
    struct syslog_item item = {scan_while(text, is_in_name), KSTR_NULL};

    for (int i = 0; i < data->n; i++)
        if (is_id(&data->items[i]) && kstr_equal(data->items[i].name, item.name)) return false;
    if (!add_item(data, item)) return false;

    while (scan_blanks(text) && !scan_is_at(*text, ']')) {
        item.name = scan_while(text, is_in_name);
        if (!read_value(text, &item.value) || !add_item(data, item)) return false;
    }
    return scan_char(text, ']');
}

bool syslog_structured_read(struct kstr *text, struct syslog_structured *data) {
    struct kstr rest = *text;
    bool is_valid = true;

    data->n = 0;
    while (is_valid && scan_char(&rest, '[')) is_valid = read_element(&rest, data);

    if (!is_valid || !scan_is_at_gap(rest)) data->n = 0;
    if (data->n) *text = rest;
    return data->n > 0;
}

/* ---- writing ---- */

/* Before any other character than these three, a backslash stands for itself. */
static void write_value(struct kstr value, struct json *json) {
    struct strbuf plain;

    if (!memchr(value.s, '\\', (size_t)value.len)) {
        collect_event_add_text(json, NULL, value);
        return;
    }

    strbuf_init(&plain, (size_t)value.len);
    while (value.len) {
        bool is_escape = value.len > 1 && value.s[0] == '\\' &&
                         (value.s[1] == '"' || value.s[1] == '\\' || value.s[1] == ']');
        if (is_escape) scan_take(&value, 1);
        strbuf_add(&plain, scan_take(&value, 1).s, 1);
    }
    collect_event_add_text(json, NULL, (struct kstr){plain.s, (int32_t)plain.len});
    json->out.failed |= plain.failed;
    strbuf_free(&plain);
}

static int count_named(const struct syslog_item *items, int n, struct kstr name) {
    int count = 0;

    for (int i = 0; i < n; i++) count += kstr_equal(items[i].name, name);
    return count;
}

static void write_parameters(const struct syslog_item *items, int n, struct json *json) {
    for (int i = 0; i < n; i++) {
        struct kstr name = items[i].name;
        if (count_named(items, i, name)) continue;

        bool is_repeated = count_named(items + i, n - i, name) > 1;
        json_key_bytes(json, name.s, (size_t)name.len);
        if (!is_repeated) {
            write_value(items[i].value, json);
            continue;
        }

        json_open(json, '[');
        for (int k = i; k < n; k++)
            if (kstr_equal(items[k].name, name)) write_value(items[k].value, json);
        json_close(json, ']');
    }
}

void syslog_structured_write(const struct syslog_structured *data, struct json *json, const char *key) {
    json_open_member(json, key, '{');
    for (int id = 0, end; id < data->n; id = end) {
        for (end = id + 1; end < data->n && !is_id(&data->items[end]);) end++;

        json_key_bytes(json, data->items[id].name.s, (size_t)data->items[id].name.len);
        json_open(json, '{');
        write_parameters(data->items + id + 1, end - id - 1, json);
        json_close(json, '}');
    }
    json_close(json, '}');
}
