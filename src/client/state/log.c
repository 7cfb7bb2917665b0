#include "client/state/log.h"

#include <string.h>

#include "base/io/clock.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_MS = 50 };

void state_log_free(struct state_log *log) { state_reader_free(&log->reader); }

const char *state_log_why(struct admin *admin, int16_t code) {
    if (code == STATE_UNCONFIRMED) return "no other replica confirms its leader (ottla cluster health)";
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED)
        return "TOPIC_AUTHORIZATION_FAILED; it takes an ACL that names the topic, and * is not enough";
    if (code == KERR_POLICY_VIOLATION) return "POLICY_VIOLATION; it is a mirror, or read-only";
    if (code != KERR_NETWORK_EXCEPTION) return kerr_name(code);
    return admin_cstr(admin, kstr_of(client_why(admin->client)));
}

/* ---- reading ---- */

static bool make_room(struct state_log *log) {
    struct state_news *news = &log->news;
    if (news->n < log->capacity) return true;

    int capacity = 2 * log->capacity + 16;
    struct state_record *more = arena_calloc(log->arena, (size_t)capacity, sizeof *more);
    if (!more) return false;

    if (news->n) memcpy(more, news->records, sizeof *more * (size_t)news->n);
    news->records = more;
    log->capacity = capacity;
    return true;
}

static bool keep_record(void *context, const struct record *record) {
    struct state_log *log = context;
    if (record->key_len <= 0) return true;

    struct state_record copy = {arena_strndup(log->arena, (const char *)record->key, (size_t)record->key_len),
                                .timestamp = record->timestamp};
    if (record->value)
        copy.value = arena_strndup(log->arena, (const char *)record->value, (size_t)record->value_len);

    if (!copy.key || (record->value && !copy.value) || !make_room(log)) return false;
    log->news.records[log->news.n++] = copy;
    return true;
}

static void start_over(void *context) {
    struct state_log *log = context;
    log->news.n = 0;
    log->news.starts_over = true;
}

static bool is_broker_silent(void *context, int32_t broker) {
    const struct state_log *log = context;
    return log->is_silent && log->is_silent(log->ctx, broker);
}

int16_t state_log_read(struct state_log *log, struct admin *admin, int max_wait_ms, struct state_news *news) {
    struct state_reader *reader = &log->reader;
    reader->topic = log->topic;
    reader->each = keep_record;
    reader->start_over = start_over;
    reader->is_silent = is_broker_silent;
    reader->ctx = log;

    /* starts_over stays set until a read has succeeded. */
    log->news = (struct state_news){.starts_over = log->news.starts_over};
    log->arena = &admin->arena;
    log->capacity = 0;

    int16_t code;
    struct state_message ignored;
    for (int64_t until_ms = clock_mono_ms() + max_wait_ms;; clock_sleep_ms(PAUSE_MS)) {
        code = state_reader_catch_up(reader, admin, &ignored);
        if (!state_is_retriable(code) || clock_mono_ms() >= until_ms) break;
    }

    *news = (struct state_news){0};
    if (code && log->news.n) state_reader_rewind(reader); /* the owner has not got those records */
    if (code || !reader->exists) return code;

    *news = log->news;
    news->has_topic = true;
    log->news.starts_over = false;
    return 0;
}

int16_t state_log_read_once(struct state_log log, struct admin *admin, int max_wait_ms,
                            struct state_news *news) {
    int16_t code = state_log_read(&log, admin, max_wait_ms, news);
    state_log_free(&log);
    return code;
}

/* ---- writing ---- */

static int16_t append_texts(struct admin *admin, const struct leader *leader,
                            const struct state_record *records, int n) {
    struct producer_records batch = {0};
    for (int i = 0; i < n; i++) producer_records_add_text(&batch, records[i].key, records[i].value);

    int16_t code = state_append(admin, leader, &batch);
    vec_free(&batch);
    return code;
}

int16_t state_log_append(const struct state_log *log, struct admin *admin, const struct state_record *records,
                         int n) {
    ASSERT(log->reader.exists);
    return append_texts(admin, log->reader.leaders.at, records, n);
}

static int16_t find_leader_and_append(const struct state_topic *topic, struct admin *admin,
                                      const struct state_record *records, int n) {
    struct leader leader = leader_unknown(kstr_of(topic->name), (struct uuid){0}, 0);
    int16_t code = leaders_find(&(struct leaders){admin, &leader, 1});
    return code ? code : append_texts(admin, &leader, records, n);
}

int16_t state_log_write(const struct state_topic *topic, struct admin *admin,
                        const struct state_record *records, int n, int max_wait_ms,
                        struct state_message *message) {
    for (int64_t until_ms = clock_mono_ms() + max_wait_ms;; clock_sleep_ms(PAUSE_MS)) {
        int16_t code = state_topic_prepare(topic, admin, message);
        if (!code && (code = find_leader_and_append(topic, admin, records, n)))
            state_fail(message, admin, code, "write to", topic->name);
        if (!state_is_retriable(code) || clock_mono_ms() >= until_ms) return code;
    }
}
