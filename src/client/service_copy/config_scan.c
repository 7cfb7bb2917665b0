#include "client/service_copy/config_scan.h"

#include "base/mem.h"
#include "client/fetch/fetch.h"

#define SESSION_KEY "session-key"
#define STAMP_KEY "ottla-workers" /* Kafka Connect passes over a key that it does not know */

enum { STAMP_BYTES = 64, FIRST_FETCH_BYTES = 64 << 10, FETCH_BYTES = 1 << 20 };

/* How the keys of KafkaConfigBackingStore begin, and a member that their values have. */
static const struct {
    const char *prefix, *member;
} kinds[] = {
    {"connector-", "\"properties\""}, {"task-", "\"properties\""}, {"commit-", "\"tasks\""},
    {"target-state-", "\"state\""},   {"restart-connector-", ""},  {"tasks-fencing-", ""},
    {"logger-cluster-", ""},          {SESSION_KEY, "\"key\""},    {STAMP_KEY, ""},
};

static bool contains(struct kstr text, const char *part) {
    return text.len > 0 && memmem(text.s, (size_t)text.len, part, strlen(part));
}

bool config_scan_is_needed(int32_t partitions, struct kstr key, struct kstr value) {
    return partitions == 1 && kstr_is(key, "cleanup.policy") && contains(value, "compact");
}

int32_t config_scan_fetch_bytes(const struct config_scan *scan) {
    return scan->has_format ? FETCH_BYTES : FIRST_FETCH_BYTES;
}

static bool has_format(struct kstr key, struct kstr value) {
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        int32_t len = (int32_t)strlen(kinds[i].prefix);
        if (key.len >= len && !memcmp(key.s, kinds[i].prefix, (size_t)len))
            return value.len < 0 || contains(value, kinds[i].member);
    }
    return false;
}

static void take_record(void *context, const struct record *record) {
    struct config_scan *scan = context;
    struct kstr key = {(const char *)record->key, record->key_len};
    if (scan->is_done) return;

    if (!has_format(key, (struct kstr){(const char *)record->value, record->value_len})) {
        scan->is_done = !scan->has_format;
        return;
    }
    scan->has_format |= record->value_len >= 0;
    if (kstr_is(key, SESSION_KEY)) scan->is_ottlas = false;
    if (state_record_note(record).len > 0) scan->is_ottlas = true;
}

bool config_scan_take(struct config_scan *scan, const struct fetch_response_partition_data *answer) {
    ASSERT(!scan->is_done && !answer->error_code);
    struct admin_fetch fetch = {.from = scan->next,
                                .to = answer->high_watermark,
                                .each = take_record,
                                .ctx = scan,
                                .passes_holes = true};
    admin_fetch_read(&fetch, answer);

    scan->next = fetch.next;
    scan->is_done |= answer->high_watermark >= 0 && scan->next >= answer->high_watermark;
    return scan->is_done || fetch.next > fetch.from;
}

static void write_empty_object(struct json *json) {
    strbuf_init(&json->out, STAMP_BYTES);
    json_open(json, '{');
    json_close(json, '}');
}

bool config_scan_add_stamp(void *unused, const struct state_table *configs, struct state_batch *batch) {
    const struct state_entry *stamp = state_table_get(configs, "", STAMP_KEY);
    const struct state_entry *session = state_table_get(configs, "", SESSION_KEY);
    if (!configs->exists || (stamp && (!session || session->offset < stamp->offset))) return true;

    struct json value = {0}, note = {0};
    write_empty_object(&value);
    write_empty_object(&note);
    state_batch_add(batch, xstrdup(STAMP_KEY), &value, &note);
    return true;
}
