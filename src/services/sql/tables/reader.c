#include "services/sql/tables/reader.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "client/fetch/divergence.h"
#include "client/fetch/fetch.h"
#include "kafka/wire/kerr.h"
#include "services/sql/tables/members.h"

enum {
    FIRST_FETCH_BYTES = 32 << 10,
    LAST_FETCH_BYTES = 2 << 20,
    /* A fetch may decompress to much more than its size. What lies beyond these is fetched again. */
    KEPT_BYTES_ENOUGH = 32 << 20,
    KEPT_RECORDS_ENOUGH = 1 << 18,
    KEPT_BYTES_MAX = 512 << 20,
    THROTTLED_PAUSE_MS = 20,
};

struct attempt {
    struct sql_reader *reader;
    struct admin_fetch fetch;
    bool lacks_memory;
};

void sql_reader_free(struct sql_reader *reader) {
    arena_free(&reader->arena);
    free(reader->memory);
    free(reader->records);
    reader->memory = NULL;
    reader->records = NULL;
    reader->memory_bytes = 0;
    reader->records_n = reader->records_cap = 0;
}

int sql_fail_overtaken(struct sql_error *error, const char *topic, int32_t partition, int64_t offset) {
    sql_fail(error, "72000", "records of topic \"%s\" were deleted before they could be read", topic);
    return sql_add_detail(error, "Partition %d no longer has offset %lld.", partition, (long long)offset);
}

/* ---- keeping records ---- */

/* The arena's first block grows to what fetches have needed, so that a long scan allocates nothing. */
static void forget_records(struct sql_reader *reader) {
    size_t overflow = reader->arena.used;
    arena_free(&reader->arena);

    if (overflow && reader->memory_bytes + overflow <= KEPT_BYTES_ENOUGH) {
        free(reader->memory);
        reader->memory_bytes += overflow;
        reader->memory = malloc(reader->memory_bytes);
    }
    arena_init_with(&reader->arena, reader->memory, reader->memory_bytes, KEPT_BYTES_MAX);
    reader->records_n = 0;
}

static bool make_room(struct sql_reader *reader) {
    if (reader->records_n < reader->records_cap) return true;

    int cap = reader->records_cap ? 2 * reader->records_cap : 64;
    struct record *records = realloc(reader->records, (size_t)cap * sizeof *records);
    if (!records) return false;
    reader->records = records;
    reader->records_cap = cap;
    return true;
}

static bool copy_record(struct sql_reader *reader, const struct record *record) {
    struct record *copy = &reader->records[reader->records_n];
    *copy = *record;
    copy->key = copy->value = copy->headers = NULL;
    copy->header_count = 0;

    if (reader->keeps & SQL_KEEP_KEY && record->key) {
        copy->key = arena_memdup(&reader->arena, record->key, (size_t)record->key_len);
        if (!copy->key) return false;
    }
    if (reader->keeps & SQL_KEEP_VALUE && record->value) {
        copy->value =
            (const uint8_t *)sql_copy_padded(&reader->arena, record->value, (size_t)record->value_len);
        if (!copy->value) return false;
    }
    if (reader->keeps & SQL_KEEP_HEADERS && record->header_count) {
        copy->headers = arena_memdup(&reader->arena, record->headers, record->headers_len);
        copy->header_count = record->header_count;
        if (!copy->headers) return false;
    }
    reader->records_n++;
    return true;
}

static void keep_record(void *context, const struct record *record) {
    struct attempt *attempt = context;
    struct sql_reader *reader = attempt->reader;
    if (reader->wants && !reader->wants(reader->context, record)) return;

    if (!make_room(reader) || !copy_record(reader, record)) attempt->lacks_memory = true;
    if (attempt->lacks_memory || reader->arena.used > KEPT_BYTES_ENOUGH ||
        reader->records_n >= KEPT_RECORDS_ENOUGH)
        attempt->fetch.to = record->offset + 1;
}

/* ---- fetching ---- */

/* Takes over a broker's answer. 0; or a retriable code of Kafka's, if it has brought nothing. */
static int16_t advance(struct sql_reader *reader, const struct admin_fetch *fetch) {
    if (fetch->next > fetch->from) {
        reader->next = fetch->next < fetch->to ? fetch->next : fetch->to;
        if (reader->next < reader->to && reader->fetch_bytes < LAST_FETCH_BYTES) reader->fetch_bytes *= 4;
        if (reader->next == reader->to && reader->fetch_bytes > FIRST_FETCH_BYTES) reader->fetch_bytes /= 4;
        return 0;
    }

    if (fetch->throttled) {
        clock_sleep_ms(THROTTLED_PAUSE_MS);
        return 0;
    }

    /* A new leader does not know at once how much is committed. */
    if (fetch->last_stable < reader->to) return KERR_OFFSET_NOT_AVAILABLE;

    reader->next = reader->to; /* compaction has left no later batch (admin_fetch) */
    return 0;
}

/* The first offset on the leader's disk. -1: the leader does not say, or knows no remote storage. */
static int64_t ask_local_start(const struct sql_reader *reader, struct pooled_client *pooled) {
    struct offset_at local = {kstr_of(reader->topic->name), reader->partition, reader->leader.node,
                              OFFSET_EARLIEST_LOCAL};
    return offsets_try(&pooled->admin, &local, 1) || local.error ? -1 : local.offset;
}

/* Could a remote store be the cause? Apache Kafka reports its failures as unknown errors. */
static bool is_storage_failure(int16_t code) {
    return code == KERR_KAFKA_STORAGE_ERROR || code == KERR_REQUEST_TIMED_OUT ||
           code == KERR_REPLICA_NOT_AVAILABLE || code == KERR_UNKNOWN_SERVER_ERROR;
}

/* false: the reader needs all records, or its next one is local. */
static bool skip_remote_records(struct sql_reader *reader, struct pooled_client *pooled) {
    int64_t start = reader->lacks_remote ? ask_local_start(reader, pooled) : -1;
    if (start <= reader->next) return false;

    reader->next = start < reader->to ? start : reader->to;
    *reader->lacks_remote = true;
    return true;
}

static int fail_fetch(const struct sql_reader *reader, struct pooled_client *pooled,
                      const struct leaders *leaders, int16_t code, struct sql_error *error) {
    sql_fail_at_leader(leaders, code, error);
    int64_t start = is_storage_failure(code) ? ask_local_start(reader, pooled) : -1;
    if (start <= reader->next) return OE_INVALID;

    sql_add_detail(error, "Partition %d has its records before offset %lld only in the remote store.",
                   reader->partition, (long long)start);
    return sql_add_hint(error,
                        "With a lower bound on _timestamp or _offset, a query reads only newer records.");
}

static int fail_cut(const struct sql_reader *reader, struct sql_error *error) {
    char text[DIVERGENCE_TEXT_MAX];
    sql_fail(error, "72000", "topic \"%s\" has lost records that the query has read", reader->topic->name);
    return sql_add_detail(error, "The %s.",
                          divergence_describe(text, kstr_of(reader->topic->name), reader->partition,
                                              reader->position->offset, &reader->check));
}

static int fail_missed_tombstones(const struct sql_reader *reader, struct sql_error *error) {
    sql_fail(error, "72000", "the query may have missed deletes of topic \"%s\"", reader->topic->name);
    return sql_add_detail(error, "The " TOMBSTONES_MISSED ".", reader->partition, reader->topic->name,
                          (long long)reader->next);
}

static int fetch_with(struct sql_reader *reader, struct pooled_client *pooled, struct sql_error *error) {
    const struct sql_topic *topic = reader->topic;
    struct leaders leaders = sql_leaders(reader->cluster, pooled, reader->is_cancelled, &reader->leader, 1);

    /* A store that hangs would cost seconds for each partition of each topic in the catalog. */
    if (clock_mono_ms() < reader->cluster->store_retry_ms && skip_remote_records(reader, pooled)) return 0;

    for (;;) {
        struct attempt attempt = {.reader = reader};
        attempt.fetch = (struct admin_fetch){.topic = kstr_of(topic->name),
                                             .partition = reader->partition,
                                             .leader = reader->leader.node,
                                             .from = reader->next,
                                             .to = reader->to,
                                             .bytes = reader->fetch_bytes,
                                             .each = keep_record,
                                             .ctx = &attempt,
                                             .topic_id = topic->id,
                                             .leader_epoch = NO_LEADER_EPOCH};
        if (reader->position && reader->position->offset == reader->next)
            attempt.fetch.position = reader->position;
        attempt.fetch.watch = reader->watch;
        attempt.fetch.near = reader->near;
        const struct admin_fetch *fetch = &attempt.fetch;
        int16_t code = KERR_LEADER_NOT_AVAILABLE;
        if (reader->leader.node >= 0) code = admin_fetch(&pooled->admin, &attempt.fetch);

        if (attempt.lacks_memory) return sql_fail_memory(error);
        reader->check = fetch->check;
        if (reader->check.verdict != POSITION_SAME) return fail_cut(reader, error);
        if (code == KERR_OFFSET_OUT_OF_RANGE)
            return sql_fail_overtaken(error, topic->name, reader->partition, reader->next);
        if (!code && fetch->unreadable)
            return sql_fail(error, "XX001", ADMIN_DAMAGED, topic->name, reader->partition,
                            (long long)fetch->damaged_offset);

        bool has_missed = false, stands_at_gap = !code && fetch->doubts_gap && fetch->next == fetch->from;
        if (stands_at_gap)
            code = tombstone_watch_judge(reader->watch, &pooled->admin, kstr_of(topic->name), &has_missed);
        else if (!code && reader->next < reader->to)
            code = advance(reader, fetch);
        if (has_missed) return fail_missed_tombstones(reader, error);
        if (!code) return 0;

        if (is_storage_failure(code) && skip_remote_records(reader, pooled)) {
            reader->cluster->store_retry_ms = clock_mono_ms() + SQL_STORE_RETRY_MS;
            return 0;
        }
        if (leaders_retry(&leaders, code)) return fail_fetch(reader, pooled, &leaders, code, error);
    }
}

int sql_reader_fetch(struct sql_reader *reader, struct sql_error *error) {
    if (!reader->fetch_bytes) {
        reader->fetch_bytes = FIRST_FETCH_BYTES;
        reader->leader = reader->topic->leaders[reader->partition];
    }
    forget_records(reader);
    if (sql_check_cancelled(reader->is_cancelled, error)) return OE_INVALID;

    struct pooled_client *pooled = pooled_client_take(&reader->cluster->pool);
    int err = fetch_with(reader, pooled, error);
    pooled_client_return(pooled);
    return err;
}

int sql_reader_check(struct sql_reader *reader, struct sql_error *error) {
    int64_t offset = reader->position->offset;
    struct sql_reader probe = {
        reader->cluster, reader->topic, reader->partition, reader->is_cancelled, .position = reader->position,
        .next = offset,  .to = offset};
    int err = sql_reader_fetch(&probe, error);
    reader->check = probe.check;
    sql_reader_free(&probe);
    return err;
}
