#include "client/fetch/tombstones.h"

#include "base/number.h"
#include "client/admin/configs.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

enum {
    ABSENCE_MIN_MS = 1000,   /* a fetch may wait that long */
    BEHIND_MIN_MS = 3600000, /* so that a first reading can finish, however short the retention */
    DEFAULT_RETENTION_MS = 86400000,
};

void tombstone_watch_note(struct tombstone_watch *watch, int64_t next, int64_t start, int64_t end,
                          int64_t absence_ms, int64_t behind_ms) {
    /* Before its first record, a reader has nothing that a tombstone would delete. */
    if (next <= start || next >= watch->suspect_end)
        watch->suspect_end = watch->absence_ms = watch->allowed_ms = 0;

    if (behind_ms > BEHIND_MIN_MS && behind_ms > absence_ms) absence_ms = behind_ms;
    if (next <= start || absence_ms <= ABSENCE_MIN_MS) return;

    if (end > watch->suspect_end) watch->suspect_end = end;
    if (absence_ms > watch->absence_ms) watch->absence_ms = absence_ms;
}

void tombstone_watch_touch(struct tombstone_watch *watch, int64_t next, int64_t start, int64_t end,
                           int64_t now_ms) {
    if (next <= start || next >= watch->behind_end) {
        watch->behind_ms = now_ms;
        watch->behind_end = end;
    }

    int64_t absence_ms = watch->touched_ms ? now_ms - watch->touched_ms : 0;
    tombstone_watch_note(watch, next, start, end, absence_ms, now_ms - watch->behind_ms);
    watch->touched_ms = now_ms;
}

bool tombstone_watch_doubts(const struct tombstone_watch *watch, int64_t next, const uint8_t *batch) {
    if (next >= watch->suspect_end || watch->absence_ms <= watch->allowed_ms || batch_magic(batch) < 2)
        return false;
    if (batch_base_offset(batch) > next) return true;
    return batch_count(batch) <= batch_last_offset_delta(batch) && !batch_is_hole(batch);
}

/* A reader without the right to ask takes a topic with gaps for a compacted one, with the default
 * retention. */
int16_t tombstone_watch_judge(struct tombstone_watch *watch, struct admin *admin, struct kstr topic,
                              bool *has_missed) {
    struct describe_configs_response response;
    if (config_try(admin, CONFIG_TOPIC, &topic, 1, false, &response)) return KERR_NETWORK_EXCEPTION;
    if (response.results_n != 1) return KERR_UNKNOWN_SERVER_ERROR;
    if (client_retriable(response.results->error_code)) return response.results->error_code;

    int64_t retention_ms = DEFAULT_RETENTION_MS;
    for (int32_t i = 0; i < response.results->configs_n; i++)
        if (kstr_is(response.results->configs[i].name, "delete.retention.ms"))
            number_parse(response.results->configs[i].value, 0, INT64_MAX, &retention_ms);

    *has_missed = watch->absence_ms > retention_ms;
    watch->allowed_ms = retention_ms;
    return 0;
}

int64_t tombstone_watch_time(const struct tombstone_watch *watch, int64_t offset) {
    return offset < watch->suspect_end ? watch->touched_ms - watch->absence_ms : watch->touched_ms;
}
