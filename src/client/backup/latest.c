#include "client/backup/latest.h"

#include <stdio.h>

#include "api/create_topics.h"
#include "base/io/clock.h"
#include "base/json/value.h"
#include "client/admin/send.h"
#include "client/fetch/replay.h"
#include "client/producer/append.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_MS = 20, NOTE_MS = 10000, NOTE_MAX = 8 << 10 };

static int16_t find_leader(struct admin *admin, int32_t *leader) {
    struct metadata_request request;
    struct metadata_response response;
    typeof(*request.topics) asked = {.name = KSTR(LATEST_BACKUP_TOPIC)};
    metadata_request_init(&request);
    request.allow_auto_topic_creation = false;
    request.topics = &asked;
    request.topics_n = 1;
    if (admin_send(admin, API_METADATA, &request, &response) || response.topics_n != 1)
        return KERR_NETWORK_EXCEPTION;

    *leader = -1;
    for (int i = 0; i < response.topics->partitions_n; i++)
        if (!response.topics->partitions[i].partition_index)
            *leader = response.topics->partitions[i].leader_id;
    if (response.topics->error_code) return response.topics->error_code;
    return *leader < 0 ? KERR_LEADER_NOT_AVAILABLE : 0;
}

/* ---- writing ---- */

static int16_t create_topic(struct admin *admin) {
    struct create_topics_request request = {.topics_n = 1, .timeout_ms = admin->timeout_ms};
    struct create_topics_response response;
    typeof(*request.topics->configs) compact = {KSTR("cleanup.policy"), KSTR("compact")};
    typeof(*request.topics) topic = {.name = KSTR(LATEST_BACKUP_TOPIC),
                                     .num_partitions = 1,
                                     .replication_factor = -1,
                                     .configs = &compact,
                                     .configs_n = 1};
    request.topics = &topic;
    if (admin_send_controller(admin, API_CREATE_TOPICS, &request, &response)) return KERR_NETWORK_EXCEPTION;

    int16_t code = admin_response_error(API_CREATE_TOPICS, &response);
    return code == KERR_TOPIC_ALREADY_EXISTS ? 0 : code;
}

static int16_t append_note(struct admin *admin, const struct producer_records *records) {
    struct producer_append append = {.topic = KSTR(LATEST_BACKUP_TOPIC),
                                     .options = BATCH_OPTIONS_NONE,
                                     .max_bytes = NOTE_MAX,
                                     .timeout_ms = admin->timeout_ms};
    int16_t code = find_leader(admin, &append.leader);
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION && !(code = create_topic(admin)))
        code = find_leader(admin, &append.leader);
    if (code) return code;

    return producer_append(admin->client, &append, records, &admin->arena) ? KERR_NETWORK_EXCEPTION
                                                                           : append.error;
}

/* value NULL: a tombstone. */
static const char *write_note(struct admin *admin, const char *key, const char *value) {
    struct producer_records records = {0};
    producer_records_add_text(&records, key, value);

    int64_t deadline_ms = clock_mono_ms() + (admin->timeout_ms < NOTE_MS ? admin->timeout_ms : NOTE_MS);
    int16_t code;
    while ((code = append_note(admin, &records)) && client_retriable(code) && clock_mono_ms() < deadline_ms)
        clock_sleep_ms(PAUSE_MS);

    vec_free(&records);
    return code ? kerr_name(code) : NULL;
}

/* Two spellings of one place would make one of them look old. */
static const char *key_of(struct admin *admin, const char *url) {
    struct kstr key = kstr_of(url);
    while (key.len > 1 && key.s[key.len - 1] == '/') key.len--;
    return admin_cstr(admin, key);
}

const char *latest_backup_note(struct admin *admin, const char *url, int64_t time_ms) {
    char value[48];
    snprintf(value, sizeof value, "{\"time_ms\":%lld}", (long long)time_ms);
    return write_note(admin, key_of(admin, url), value);
}

const char *latest_backup_forget(struct admin *admin, const char *url) {
    struct latest_backups backups;
    int16_t code = latest_backups_read(admin, &backups);
    if (code) return kerr_name(code);

    const char *key = key_of(admin, url), *known = "none";
    for (int i = 0; i < backups.n; i++) {
        const char *noted = backups.at[i].url;
        if (!strcmp(noted, url) || !strcmp(noted, key)) return write_note(admin, noted, NULL);
        known = i ? arena_printf(&admin->arena, "%s, %s", known, noted) : noted;
    }

    /* A full list may have left it out. */
    if (backups.n == LATEST_BACKUPS_MAX) return write_note(admin, key, NULL);
    return arena_printf(&admin->arena, "the cluster knows of no backup there; it knows of %s", known);
}

/* ---- reading ---- */

struct reading {
    struct admin *admin;
    struct latest_backups *backups;
};

static void read_note(void *ctx, const struct record *record) {
    struct reading *reading = ctx;
    struct latest_backups *backups = reading->backups;
    if (!record->key || record->key_len > NOTE_MAX) return;

    int64_t time_ms = -1;
    struct arena tree;
    struct jvalue value;
    arena_init(&tree, 1 << 20);
    if (record->value &&
        !jvalue_parse((const char *)record->value, (size_t)record->value_len, &tree, &value, NULL))
        jvalue_integer(jvalue_get(&value, "time_ms"), 0, INT64_MAX, &time_ms);
    arena_free(&tree);

    struct kstr url = {(const char *)record->key, record->key_len};
    int index = 0, oldest = 0;
    for (; index < backups->n && !kstr_is(url, backups->at[index].url); index++)
        if (backups->at[index].time_ms < backups->at[oldest].time_ms) oldest = index;

    if (index < backups->n && !record->value) {
        backups->at[index] = backups->at[--backups->n];
    } else if (index < backups->n) {
        if (time_ms > backups->at[index].time_ms) backups->at[index].time_ms = time_ms;
    } else if (time_ms >= 0) {
        index = backups->n < LATEST_BACKUPS_MAX ? backups->n++ : oldest;
        backups->at[index] = (struct latest_backup){admin_cstr(reading->admin, url), time_ms};
    }
}

static void forget_notes(void *ctx, int64_t offset) { ((struct reading *)ctx)->backups->n = 0; }
static bool read_on(void *ctx, const struct admin_fetch *fetch) { return true; }

int16_t latest_backups_read(struct admin *admin, struct latest_backups *backups) {
    struct reading reading = {admin, backups};
    struct replay replay = {.fetch = {.topic = KSTR(LATEST_BACKUP_TOPIC), .each = read_note, .ctx = &reading},
                            .restart = forget_notes,
                            .fetched = read_on};
    backups->n = 0;

    int16_t code = find_leader(admin, &replay.fetch.leader);
    if (code) return code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? 0 : code;
    return replay_to_end(admin, &replay);
}
