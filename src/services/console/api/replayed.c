#include "services/console/api/replayed.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/number.h"
#include "base/search.h"
#include "base/sort.h"
#include "client/admin/send.h"
#include "client/state/log.h"
#include "kafka/wire/kerr.h"
#include "services/console/api/message_query.h"
#include "services/console/api/rights.h"
#include "services/console/routes.h"

enum {
    RANGES_PER_RECORD = 500, /* at most 20 kB */
    RECORDS_PER_BATCH = 40,
    TIMEOUT_MS = 5000,
    TOMBSTONES_MAX = 500, /* for one portion */
    TOPICS_ASKED = 1000,
};

static const char NO_MEMORY[] = REPLAYS_TOPIC " takes too much memory";

static const char *describe_failure(struct replayed *replayed, int16_t code) {
    const char *why = state_log_why(replayed->admin, code);
    const char *text = arena_printf(&replayed->admin->arena, "%s: %s", REPLAYS_TOPIC, why);
    return text ? text : NO_MEMORY;
}

/* ---- reading ---- */

/* Parses the number before the separator or the end of the text, and moves *at behind both. */
static bool take_number(const char **at, const char *separator, int64_t min, int64_t max, int64_t *out) {
    struct kstr digits = {*at, (int32_t)strcspn(*at, separator)};
    *at += digits.len + (digits.s[digits.len] != 0);
    return !number_parse(digits, min, max, out);
}

static bool is_of_topic(const struct replayed *replayed, const char *key) {
    return !strncmp(key, replayed->topic_id, UUID_TEXT - 1) && key[UUID_TEXT - 1] == '/';
}

/* A record that is not understood to its end marks no letter: a newer release may have written it. */
static void parse_record(struct replayed *replayed, const struct state_record *record) {
    const char *key = record->key + UUID_TEXT, *at = record->value;
    int64_t partition, epoch, newest_ms;
    if (!take_number(&key, "/", 0, INT32_MAX, &partition) || !take_number(&key, "/", -1, INT32_MAX, &epoch) ||
        !take_number(&at, " ", 0, INT64_MAX, &newest_ms))
        return;

    int n = replayed->ranges_n;
    while (*at) {
        int64_t first, last;
        if (!take_number(&at, "-", 0, INT64_MAX, &first) || !take_number(&at, " ", first, INT64_MAX, &last))
            return;

        replayed->ranges[n++] = (struct replayed_range){.partition = (int32_t)partition,
                                                        .leader_epoch = (int32_t)epoch,
                                                        .first = first,
                                                        .last = last,
                                                        .newest_ms = newest_ms,
                                                        .reach = last,
                                                        .key = *at ? NULL : record->key};
    }
    replayed->ranges_n = n;
}

/* Keeps the topic's records that no tombstone has deleted, and returns their number. Notes the keys of the
 * others. */
static int keep_live_records(struct replayed *replayed, struct state_record *records, int n) {
    int kept = 0;
    sort_by(records, n, key);
    replayed->other_keys = arena_calloc(&replayed->admin->arena, (size_t)n + 1, sizeof *replayed->other_keys);
    replayed->other_keys_n = 0;

    for (int i = 0, next; i < n; i = next) {
        bool is_deleted = false;
        for (next = i; next < n && !strcmp(records[next].key, records[i].key); next++)
            is_deleted |= !records[next].value;
        if (is_deleted || strstr(records[i].key, replayed->signature)) continue;

        if (is_of_topic(replayed, records[i].key))
            records[kept++] = records[i];
        else if (replayed->other_keys)
            replayed->other_keys[replayed->other_keys_n++] = records[i].key;
    }
    return kept;
}

/* Returns NULL, or why it has failed. */
static const char *read_ranges(struct replayed *replayed, bool *has_topic) {
    struct state_news saved;
    struct state_log log = {&state_topics[STATE_REPLAYS]};
    int16_t code = state_log_read_once(log, replayed->admin, TIMEOUT_MS, &saved);
    *has_topic = saved.has_topic;
    if (code) return describe_failure(replayed, code);

    struct state_record *records = saved.records;
    size_t dashes = 0; /* each range has one */
    int n = keep_live_records(replayed, records, saved.n);
    for (int i = 0; i < n; i++)
        for (const char *at = records[i].value; *at; at++) dashes += *at == '-';
    replayed->ranges = arena_calloc(&replayed->admin->arena, dashes + 1, sizeof *replayed->ranges);
    if (!replayed->ranges) return NO_MEMORY;

    for (int i = 0; i < n; i++) parse_record(replayed, &records[i]);
    sort_by_two(replayed->ranges, replayed->ranges_n, partition, first);
    for (int i = 1; i < replayed->ranges_n; i++) {
        struct replayed_range *range = &replayed->ranges[i], *previous = range - 1;
        if (previous->partition == range->partition && previous->reach > range->reach)
            range->reach = previous->reach;
    }
    return NULL;
}

void replayed_load(struct replayed *out, struct web_request *q, const struct uuid *topic_id) {
    *out = (struct replayed){&q->admin};
    uuid_format(topic_id, out->topic_id);
    snprintf(out->signature, sizeof out->signature, "/%016" PRIx64, clock_entropy());
    if (uuid_is_zero(topic_id)) {
        out->unreadable = out->unwritable = "that needs topic ids, which Kafka has from 2.8 on";
        return;
    }

    int32_t allowed = allowed_operations(&q->admin, ACL_TOPIC, KSTR(REPLAYS_TOPIC));
    if (!(allowed & 1 << ACL_WRITE)) out->unwritable = "you need the Write permission on " REPLAYS_TOPIC;
    if (!(allowed & 1 << ACL_READ)) {
        out->unreadable = "you need the Read permission on " REPLAYS_TOPIC;
        return;
    }

    bool has_topic;
    out->unreadable = read_ranges(out, &has_topic);
    out->has_failed = out->unreadable != NULL;

    bool is_missing = !out->has_failed && !has_topic;
    if (is_missing && !out->unwritable && !(allowed & 1 << ACL_CREATE))
        out->unwritable = "you need the Create permission on " REPLAYS_TOPIC;
}

bool replayed_has(const struct replayed *replayed, struct replayed_range letter) {
    const struct replayed_range *ranges = replayed->ranges;
    int32_t partition = letter.partition;
    int64_t offset = letter.first;

    /* Finds the first range that begins after the letter. */
    int after = lower_bound(i, replayed->ranges_n,
                            ranges[i].partition < partition ||
                                (ranges[i].partition == partition && ranges[i].first <= offset));

    for (int i = after - 1; i >= 0 && ranges[i].partition == partition && ranges[i].reach >= offset; i--)
        if (ranges[i].last >= offset && ranges[i].leader_epoch == letter.leader_epoch &&
            ranges[i].newest_ms >= letter.newest_ms)
            return true;
    return false;
}

/* ---- writing ---- */

static bool may_share_record(const struct replayed_range *a, const struct replayed_range *b) {
    return a->partition == b->partition && a->leader_epoch == b->leader_epoch;
}

/* Sorts the ranges, joins neighbours, and returns how many are left. */
static int join_ranges(struct replayed_range *ranges, int n) {
    int kept = 0;
    sort_by_two(ranges, n, partition, first);

    for (int i = 0; i < n; i++) {
        struct replayed_range *previous = kept ? &ranges[kept - 1] : NULL;
        if (!previous || !may_share_record(previous, &ranges[i]) || previous->last + 1 != ranges[i].first) {
            ranges[kept++] = ranges[i];
            continue;
        }
        previous->last = ranges[i].last;
        if (ranges[i].newest_ms > previous->newest_ms) previous->newest_ms = ranges[i].newest_ms;
    }
    return kept;
}

/* Makes a record of the first ranges, and returns how many it has taken. 0: the arena is full. */
static int format_record(struct replayed *replayed, const struct replayed_range *ranges, int n,
                         struct state_record *out) {
    struct arena *arena = &replayed->admin->arena;
    struct strbuf offsets;
    int64_t newest_ms = 0;
    int taken = 0;

    strbuf_init(&offsets, INT32_MAX);
    for (; taken < n && taken < RANGES_PER_RECORD && may_share_record(ranges, &ranges[taken]); taken++) {
        strbuf_addf(&offsets, " %" PRId64 "-%" PRId64, ranges[taken].first, ranges[taken].last);
        if (ranges[taken].newest_ms > newest_ms) newest_ms = ranges[taken].newest_ms;
    }

    out->key =
        arena_printf(arena, "%s/%d/%d/%" PRId64 "/%" PRId64 "%s", replayed->topic_id, ranges->partition,
                     ranges->leader_epoch, ranges->first, clock_wall_ms(), replayed->signature);
    out->value = arena_printf(arena, "%" PRId64 "%s", newest_ms, strbuf_str(&offsets));
    bool is_complete = out->key && out->value && strbuf_ok(&offsets);
    strbuf_free(&offsets);
    return is_complete ? taken : 0;
}

static int16_t save_records(const struct replayed *replayed, const struct state_record *records, int n,
                            int max_wait_ms) {
    struct state_message warning;
    int16_t code =
        state_log_write(&state_topics[STATE_REPLAYS], replayed->admin, records, n, max_wait_ms, &warning);
    if (!code && *warning.text) LOG_LIMITED(LOG_WARN, "web", "%s", warning.text);
    return code;
}

/* Returns NULL, or why it has failed. */
static const char *write_ranges(struct replayed *replayed, const struct replayed_range *ranges, int n) {
    for (int done = 0; done < n;) {
        struct state_record batch[RECORDS_PER_BATCH];
        int batch_n = 0;
        while (done < n && batch_n < RECORDS_PER_BATCH) {
            int taken = format_record(replayed, ranges + done, n - done, &batch[batch_n++]);
            if (!taken) return NO_MEMORY;
            done += taken;
        }

        int16_t code = save_records(replayed, batch, batch_n, replayed->admin->timeout_ms);
        if (code) return describe_failure(replayed, code);
    }
    return NULL;
}

/* ---- deleted topics ---- */

static bool read_topic_id(const char *key, struct uuid *id) {
    char text[UUID_TEXT];
    snprintf(text, sizeof text, "%.*s", UUID_TEXT - 1, key);
    return !uuid_parse(text, id) && key[strlen(text)] == '/';
}

/* Keeps those of the topics that the broker says do not exist, and returns how many that are. One that the
 * user may not describe has another error. */
static int keep_unknown_topics(struct admin *admin, int32_t broker,
                               struct metadata_request_metadata_request_topic *topics, int n) {
    struct metadata_request request = {.topics = topics, .topics_n = n};
    struct metadata_response response;
    if (admin_send_node(admin, broker, TIMEOUT_MS, API_METADATA, &request, &response)) return 0;

    int kept = 0;
    for (int32_t i = 0; i < response.topics_n && kept < n; i++)
        if (response.topics[i].error_code == KERR_UNKNOWN_TOPIC_ID)
            topics[kept++].topic_id = response.topics[i].topic_id;
    return kept;
}

/* Fills `topics` with up to TOPICS_ASKED of the other topics that have been deleted, and returns how many.
 * Every broker must say so, because one that lags may not know a new topic. */
static int find_deleted_topics(const struct replayed *replayed,
                               struct metadata_request_metadata_request_topic *topics) {
    int n = 0;
    for (int i = 0; i < replayed->other_keys_n && n < TOPICS_ASKED; i++) {
        struct uuid id;
        if (read_topic_id(replayed->other_keys[i], &id) && (!n || !uuid_equal(&id, &topics[n - 1].topic_id)))
            topics[n++] = (typeof(*topics)){.topic_id = id, .name = KSTR_NULL};
    }

    const int32_t *brokers;
    int brokers_n;
    if (!n || admin_try_nodes(replayed->admin, &brokers, &brokers_n) || !brokers_n) return 0;
    for (int i = 0; n && i < brokers_n; i++) n = keep_unknown_topics(replayed->admin, brokers[i], topics, n);
    return n;
}

/* Returns how many tombstones it has put into `out`. */
static int delete_other_topics(const struct replayed *replayed, struct state_record *out, int most) {
    struct metadata_request_metadata_request_topic deleted[TOPICS_ASKED];
    int deleted_n = find_deleted_topics(replayed, deleted), n = 0;

    for (int i = 0; deleted_n && i < replayed->other_keys_n && n < most; i++) {
        struct uuid id;
        if (!read_topic_id(replayed->other_keys[i], &id)) continue;

        int k = 0;
        while (k < deleted_n && !uuid_equal(&id, &deleted[k].topic_id)) k++;
        if (k < deleted_n) out[n++] = (struct state_record){replayed->other_keys[i]};
    }
    return n;
}

/* ---- saving ---- */

void replayed_save(struct replayed *replayed, struct replayed_range *letters, int n,
                   int64_t (*log_start)(const void *ctx, int32_t partition), const void *ctx) {
    if (!n || replayed->unwritable) return;

    replayed->unwritable = write_ranges(replayed, letters, join_ranges(letters, n));
    if (replayed->unwritable) return;

    /* The next replay deletes what this one leaves, or fails to delete. */
    struct state_record tombstones[TOMBSTONES_MAX];
    int tombstones_n = 0;
    for (int i = 0; i < replayed->ranges_n && tombstones_n < TOMBSTONES_MAX; i++) {
        const struct replayed_range *range = &replayed->ranges[i];
        if (range->key && range->last < log_start(ctx, range->partition))
            tombstones[tombstones_n++] = (struct state_record){range->key};
    }

    /* Once for each replay, which may have many portions. */
    tombstones_n += delete_other_topics(replayed, tombstones + tombstones_n, TOMBSTONES_MAX - tombstones_n);
    replayed->other_keys_n = 0;
    if (tombstones_n) (void)save_records(replayed, tombstones, tombstones_n, 0);
}

void replayed_load_others(struct replayed *out, const struct replayed *own) {
    *out = *own;
    out->ranges_n = 0;

    bool has_topic;
    if (!own->unreadable) out->unreadable = read_ranges(out, &has_topic);
}

/* ---- the route ---- */

static int64_t offset_at(struct search_position position, int32_t partition) {
    return partition < position.n ? position.offsets[partition] : 0;
}

/* The ranges between the positions `after` and `before`, by which a page marks its letters. */
void api_replayed(struct web_request *q) {
    struct message_query query;
    struct replayed replayed;
    struct json *j = &q->json;
    if (!message_query_read(&query, q)) goto out;

    replayed_load(&replayed, q, &query.topic->topic_id);
    json_open(j, '{');
    json_text(j, "replays_unknown", replayed.unreadable);
    json_open_member(j, "ranges", '[');
    for (int i = 0; i < replayed.ranges_n; i++) {
        const struct replayed_range *range = &replayed.ranges[i];
        if (range->last < offset_at(query.options.after, range->partition)) continue;
        if (query.options.before.offsets && range->first >= offset_at(query.options.before, range->partition))
            continue;

        json_open(j, '{');
        json_int(j, "partition", range->partition);
        json_int(j, "leader_epoch", range->leader_epoch);
        strbuf_addf(json_begin_value(j, "first"), "\"%" PRId64 "\"", range->first);
        strbuf_addf(json_begin_value(j, "last"), "\"%" PRId64 "\"", range->last);
        json_int(j, "newest_timestamp", range->newest_ms);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');

out:
    message_query_free(&query);
}
