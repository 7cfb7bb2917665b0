#include "services/sql/tables/commit.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "services/sql/stored/queries.h"

enum {
    MEMORY_MAX = 1 << 30,
    /* How long to wait until the records can be read. Another producer's open transaction holds them back for
     * as long as it likes, so then the wait covers only one that is just ending. */
    VISIBLE_MS = 10000,
    HELD_BACK_MS = 500,
    POLL_MS_MAX = 20,
};

/* The rows for one topic, in their order. */
struct topic_write {
    const char *topic;
    struct producer_record *records;
    int records_n;
    struct metadata_response metadata;
};

struct commit {
    struct sql_committer *committer;
    struct pooled_client *pooled; /* its arena has the topics' metadata */
    struct topic_write *writes;
    int writes_n;
    struct arena arena;
    const struct client *writer; /* the client of the producer in use */
    struct sql_error *error;
    bool has_error; /* a callback of the transaction has filled it in */
};

/* ---- producers ---- */

static struct producer *create_producer(struct sql_committer *committer, const char *transactional_id) {
    if (!committer->client) {
        int err = client_create(&committer->cluster->options, &committer->client);
        ASSERT(!err); /* the service has checked the addresses */
    }
    return producer_create(committer->client,
                           &(struct producer_options){transactional_id, SQL_TRANSACTION_TIMEOUT_MS});
}

void sql_committer_free(struct sql_committer *committer) {
    producer_destroy(committer->idempotent);
    producer_destroy(committer->transactional);
    client_destroy(committer->client);
}

/* Reports an error of a request that is about the whole transaction. */
static int fail_transaction(const struct client *writer, int16_t code, struct sql_error *error) {
    const char *why = code == KERR_NETWORK_EXCEPTION ? client_why(writer) : kerr_message(code);
    sql_fail(error, sql_state_of_code(code), "could not commit: %s (%s)", why, kerr_name(code));
    if (code != KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED) return OE_INVALID;
    return sql_add_hint(error,
                        "Rows for several partitions need the right Write on the transactional ids with the "
                        "prefix " SQL_TRANSACTIONAL_PREFIX ".");
}

int sql_claim_partition(struct processor *processor, int32_t partition, struct sql_error *error) {
    int16_t code = processor_claim(processor, partition);
    return code ? fail_transaction(processor->admin.client, code, error) : 0;
}

/* ---- from rows to writes ---- */

static int compare_rows(const void *a, const void *b) {
    const struct sql_pending_row *x = *(const struct sql_pending_row *const *)a;
    const struct sql_pending_row *y = *(const struct sql_pending_row *const *)b;
    if (x->sample != y->sample) return strcmp(x->sample->topic, y->sample->topic);
    return (x->number > y->number) - (x->number < y->number);
}

static bool convert_row(const struct sql_pending_row *row, struct arena *arena, struct producer_record *out) {
    const struct record *record = &row->record;
    *out = (struct producer_record){.key = {record->key, record->key_len},
                                    .value = {record->value, record->value_len},
                                    .partition = row->partition,
                                    .timestamp = record->timestamp};
    if (!record->header_count) return true;

    out->headers = arena_calloc(arena, (size_t)record->header_count, sizeof *out->headers);
    if (!out->headers) return false;
    const uint8_t *at = record->headers, *end = at + record->headers_len;
    for (int32_t left = record->header_count; left;)
        record_next_header(&at, end, &left, &out->headers[out->headers_n++]);
    return true;
}

/* false: there is no memory. */
static bool group_rows(struct commit *commit, const struct sql_pending_row *newest) {
    size_t n = newest ? (size_t)newest->number : 0, topics = 0;
    const struct sql_pending_row **rows = arena_calloc(&commit->arena, n, sizeof(struct sql_pending_row *));
    struct producer_record *records = arena_calloc(&commit->arena, n, sizeof *records);
    if (!rows || !records) return false;

    for (const struct sql_pending_row *row = newest; row; row = row->earlier) rows[row->number - 1] = row;
    qsort(rows, n, sizeof(struct sql_pending_row *), compare_rows);
    for (size_t i = 0; i < n; i++) topics += !i || rows[i]->sample != rows[i - 1]->sample;
    commit->writes = arena_calloc(&commit->arena, topics, sizeof *commit->writes);
    if (!commit->writes) return false;

    for (size_t i = 0; i < n; i++) {
        if (!i || rows[i]->sample != rows[i - 1]->sample)
            commit->writes[commit->writes_n++] = (struct topic_write){rows[i]->sample->topic, &records[i]};
        commit->writes[commit->writes_n - 1].records_n++;
        if (!convert_row(rows[i], &commit->arena, &records[i])) return false;
    }
    return true;
}

/* What a producer remembers may lack partitions that the rows are for. */
static int describe_topics(struct commit *commit) {
    for (int i = 0; i < commit->writes_n; i++) {
        struct topic_write *write = &commit->writes[i];
        if (admin_metadata(&commit->pooled->admin, (char *const *)&write->topic, 1, &write->metadata))
            return sql_fail_client(commit->pooled, commit->error);

        int16_t code =
            write->metadata.topics_n == 1 ? write->metadata.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
        if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION)
            return sql_fail(commit->error, "42P01", "topic \"%s\" has been deleted", write->topic);
        if (code) return sql_fail_topic(commit->error, code, write->topic, commit->pooled->admin.client);
    }
    return 0;
}

/* ---- writing ---- */

/* Returns Kafka's error code, and fills in the error if there is one. */
static int16_t write_topic(struct commit *commit, struct producer *producer,
                           const struct topic_write *write) {
    const struct sql_committer *committer = commit->committer;
    int timeout_ms = committer->cluster->options.timeout_ms;
    int16_t code = producer_write(
        producer, &(struct producer_write){.topic = kstr_of(write->topic),
                                           .records = write->records,
                                           .records_n = write->records_n,
                                           .arena = &commit->arena,
                                           .request_timeout_ms = timeout_ms,
                                           .retry_ms = timeout_ms,
                                           .keeps_batches_whole = producer == committer->idempotent,
                                           .metadata = &write->metadata});
    if (!code) return 0;

    if (code == KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
        fail_transaction(commit->writer, code, commit->error);
    else if (code == KERR_NETWORK_EXCEPTION && write->records->message.len > 0)
        sql_fail(commit->error, sql_state_of_code(code), "could not reach topic \"%s\": %.*s", write->topic,
                 write->records->message.len, write->records->message.s);
    else
        sql_fail_topic(commit->error, code, write->topic, commit->writer);

    for (int i = 0; i < write->records_n; i++) {
        struct kstr message = write->records[i].message;
        if (message.len <= 0) continue;
        sql_add_detail(commit->error, "%.*s", message.len, message.s);
        break;
    }
    return code;
}

static int fail_unknown_outcome(struct sql_error *error) {
    struct sql_error cause = *error;
    sql_fail(error, "08007", "it is not known whether the rows were stored");
    return sql_add_detail(error, "%s", cause.message);
}

static bool is_one_batch(const struct commit *commit) {
    if (commit->writes_n != 1) return false;

    const struct topic_write *write = commit->writes;
    size_t bytes = 0;
    for (int i = 0; i < write->records_n; i++) {
        if (write->records[i].partition != write->records->partition) return false;
        bytes += producer_record_bytes(&write->records[i]);
    }
    return write->records_n == 1 || bytes <= PRODUCER_BATCH_BYTES;
}

/* OE_LIMIT: the topic takes only smaller batches, and has stored nothing. */
static int store_one_batch(struct commit *commit) {
    struct sql_committer *committer = commit->committer;
    if (!committer->idempotent) committer->idempotent = create_producer(committer, NULL);
    commit->writer = committer->client;

    int16_t code = write_topic(commit, committer->idempotent, commit->writes);
    if (!code) return 0;

    producer_destroy(committer->idempotent);
    committer->idempotent = NULL;
    if (code == KERR_MESSAGE_TOO_LARGE && commit->writes->records_n > 1) return OE_LIMIT;

    /* Records that a leader rejects for what they are, it has rejected in each earlier attempt, too. */
    bool is_rejected = code == KERR_MESSAGE_TOO_LARGE || producer_error_is_invalid_record(code);
    if (commit->writes->records->is_in_doubt && !is_rejected) return fail_unknown_outcome(commit->error);
    return OE_INVALID;
}

static int16_t write_topics(void *context, struct producer *producer) {
    struct commit *commit = context;
    int16_t code = 0;
    for (int i = 0; i < commit->writes_n && !code; i++)
        code = write_topic(commit, producer, &commit->writes[i]);
    commit->has_error = code != 0;
    return code;
}

static bool is_cancelled(void *context) {
    struct commit *commit = context;
    commit->has_error = sql_check_cancelled(commit->committer->cluster->is_cancelled, commit->error);
    return commit->has_error;
}

/* progress NULL: the transaction has an id of the session's own. */
static int store_in_transaction(struct commit *commit, const struct sql_progress *progress) {
    struct sql_committer *committer = commit->committer;
    if (!progress && !committer->transactional) {
        char id[64];
        snprintf(id, sizeof id, SQL_TRANSACTIONAL_PREFIX "%016llx%llx", (unsigned long long)clock_entropy(),
                 (unsigned long long)clock_wall_ms());
        committer->transactional = create_producer(committer, id);
    }
    commit->writer = progress ? progress->processor->admin.client : committer->client;

    struct producer_transaction transaction = {write_topics, is_cancelled, commit};
    int16_t code;
    if (progress)
        code = processor_commit(progress->processor, &transaction, progress->offsets, progress->offsets_n);
    else
        code = producer_transact(&committer->transactional, &transaction, NULL);
    if (!code) return 0;

    if (!commit->has_error) fail_transaction(commit->writer, code, commit->error);
    return transaction.is_in_doubt ? fail_unknown_outcome(commit->error) : OE_INVALID;
}

/* ---- waiting until the rows can be read ---- */

static void warn_not_visible(struct commit *commit, const char *topic, int32_t partition, const char *cause) {
    snprintf(
        commit->committer->warning, sizeof commit->committer->warning,
        "the rows are stored, but those in partition %d of topic \"%.249s\" may not be visible yet: %.150s",
        partition, topic, cause);
}

/* A transaction is committed before its markers are written, and only they move the last stable offset. The
 * rows are stored whatever happens here, so it cannot fail. */
static void wait_until_stable(struct commit *commit, const struct topic_write *write) {
    const struct metadata_response_metadata_response_topic *topic = write->metadata.topics;
    struct sql_range *stored = xcalloc((size_t)topic->partitions_n + 1, sizeof *stored);
    for (const struct producer_record *r = write->records; r < write->records + write->records_n; r++) {
        if (r->offset < 0 || r->partition >= topic->partitions_n) continue;
        if (!stored[r->partition].to) stored[r->partition].from = r->offset;
        stored[r->partition].to = r->offset + 1;
    }

    struct offset_at *ends = xcalloc((size_t)topic->partitions_n + 1, sizeof *ends);
    int n = 0;
    for (int32_t i = 0; i < topic->partitions_n; i++) {
        int32_t partition = topic->partitions[i].partition_index;
        if (partition >= 0 && partition < topic->partitions_n && stored[partition].to)
            ends[n++] = (struct offset_at){kstr_of(write->topic), partition, topic->partitions[i].leader_id,
                                           OFFSET_LATEST};
    }

    struct sql_topic known = {write->topic, topic->topic_id};
    struct sql_retry retry = {commit->committer->cluster, &known, commit->committer->cluster->is_cancelled};
    struct sql_error failure;
    int64_t began = clock_mono_ms();
    for (int pause = 0; n; pause += pause < POLL_MS_MAX) {
        if (pause) clock_sleep_ms(pause);
        if (sql_check_cancelled(retry.is_cancelled, &failure) ||
            sql_topic_ask_offsets(&retry, ends, n, &failure)) {
            warn_not_visible(commit, write->topic, ends->partition, failure.message);
            break;
        }

        int left = 0;
        for (int i = 0; i < n; i++) {
            const struct sql_range *ours = &stored[ends[i].partition];
            if (ends[i].offset >= ours->to) continue;

            bool is_held_back = ends[i].offset < ours->from;
            if (clock_mono_ms() - began < (is_held_back ? HELD_BACK_MS : VISIBLE_MS))
                ends[left++] = ends[i];
            else
                warn_not_visible(commit, write->topic, ends[i].partition,
                                 is_held_back ? "another producer has an open transaction there"
                                              : "a transaction there has not ended");
        }
        n = left;
    }
    free(ends);
    free(stored);
}

static int store_writes(struct commit *commit, const struct sql_progress *progress) {
    if (progress) return store_in_transaction(commit, progress);

    int err = is_one_batch(commit) ? store_one_batch(commit) : OE_LIMIT;
    if (err == OE_LIMIT) err = store_in_transaction(commit, NULL);
    for (int i = 0; i < commit->writes_n && !err; i++) wait_until_stable(commit, &commit->writes[i]);
    return err;
}

int sql_committer_store(struct sql_committer *committer, const struct sql_pending_row *newest,
                        const struct sql_progress *progress, struct sql_error *error) {
    struct commit commit = {committer, pooled_client_take(&committer->cluster->pool), .error = error};
    arena_init(&commit.arena, MEMORY_MAX);
    int err = group_rows(&commit, newest) ? describe_topics(&commit) : sql_fail_memory(error);
    if (!err) err = sql_check_cancelled(committer->cluster->is_cancelled, error);
    if (!err) err = store_writes(&commit, progress);

    arena_free(&commit.arena);
    pooled_client_return(commit.pooled);
    return err;
}
