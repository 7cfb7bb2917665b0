#include "services/connect/runtime/dead_letters.h"

#include <inttypes.h>

#include "base/io/clock.h"
#include "services/connect/runtime/topics.h"

#define CONTEXT "__connect.errors."
/* There is no exception here. This is the one that Kafka Connect names for bad data. */
#define EXCEPTION "org.apache.kafka.connect.errors.DataException"

enum { MEMORY_MAX = 256 << 20, CONTEXT_HEADERS = 10 };

void connect_dead_letters_init(struct connect_dead_letters *letters, struct connect_run *run) {
    const struct connect_config *common = &run->connector->common;
    const char *topic = connect_config_text(common, "errors.deadletterqueue.topic.name");
    *letters = (struct connect_dead_letters){
        .run = run,
        .topic = topic && *topic ? topic : NULL,
        .has_context = connect_config_bool(common, "errors.deadletterqueue.context.headers.enable")};
    arena_init(&letters->memory, MEMORY_MAX);
}

void connect_dead_letters_free(struct connect_dead_letters *letters) {
    vec_free(&letters->pending);
    arena_free(&letters->memory);
}

int connect_dead_letters_prepare(struct connect_dead_letters *letters, struct connect_error *error) {
    if (!letters->topic || letters->exists) return 0;
    if (connect_topic_check_name(letters->run->worker, letters->topic, error)) return OE_INVALID;

    int64_t replicas = connect_config_number(&letters->run->connector->common,
                                             "errors.deadletterqueue.topic.replication.factor");
    struct connect_new_topic how = {.partitions = 1, .replication_factor = (int32_t)replicas};
    int err = connect_topic_ensure(letters->run, letters->topic, &how, error);
    letters->exists = !err;
    return err;
}

/* In the order of Kafka Connect's DeadLetterQueueReporter. false: the arena is full. */
static bool add_context(struct connect_dead_letters *letters, const struct connect_input *input,
                        const struct connect_fault *fault, struct producer_record *letter) {
    struct arena *arena = &letters->memory;
    const struct connect_task *task = &letters->run->offered.task;
    const char *const headers[CONTEXT_HEADERS][2] = {
        {CONTEXT "topic", input->topic},
        {CONTEXT "partition", arena_printf(arena, "%" PRId32, input->partition)},
        {CONTEXT "offset", arena_printf(arena, "%" PRId64, input->record.offset)},
        {CONTEXT "connector.name", task->connector},
        {CONTEXT "task.id", arena_printf(arena, "%d", task->number)},
        {CONTEXT "stage", fault->stage},
        {CONTEXT "class.name", fault->class_name},
        {CONTEXT "exception.class.name", EXCEPTION},
        {CONTEXT "exception.message", arena_printf(arena, "%s", fault->error.message)},
        {CONTEXT "exception.stacktrace", arena_printf(arena, EXCEPTION ": %s\n", fault->error.message)},
    };

    for (int i = 0; i < CONTEXT_HEADERS; i++) {
        struct kstr name = kstr_of(headers[i][0]), value = kstr_of(headers[i][1]);
        if (!value.s) return false;
        letter->headers[letter->headers_n++] = (struct record_header){name.s, value.s, name.len, value.len};
    }
    return true;
}

int connect_dead_letters_add(struct connect_dead_letters *letters, const struct connect_input *input,
                             const struct connect_fault *fault, struct connect_error *error) {
    if (!letters->topic) return 0;

    const struct record *raw = &input->record;
    struct producer_record letter = {.key = {raw->key, raw->key_len},
                                     .value = {raw->value, raw->value_len},
                                     .headers = arena_calloc(&letters->memory,
                                                             (size_t)raw->header_count + CONTEXT_HEADERS,
                                                             sizeof *letter.headers),
                                     .partition = -1,
                                     .timestamp = raw->timestamp < 0 ? clock_wall_ms() : raw->timestamp};

    const uint8_t *at = raw->headers;
    for (int32_t left = letter.headers ? raw->header_count : 0; left > 0; letter.headers_n++)
        if (!record_next_header(&at, raw->headers + raw->headers_len, &left,
                                &letter.headers[letter.headers_n]))
            break;
    if (!letter.headers || (letters->has_context && !add_context(letters, input, fault, &letter)))
        return connect_fail(error, OE_INVALID, "The headers of a dead letter take too much memory");

    vec_push(&letters->pending, letter);
    return 0;
}

/* Keeps those that are not stored. */
static int write_pending(struct connect_dead_letters *letters, struct connect_error *error) {
    struct connect_run *run = letters->run;
    int16_t code = producer_write(producer_of_client(run->admin.client),
                                  &(struct producer_write){.topic = kstr_of(letters->topic),
                                                           .records = letters->pending.at,
                                                           .records_n = letters->pending.n,
                                                           .arena = &run->admin.arena,
                                                           .request_timeout_ms = CONNECT_CALL_MS,
                                                           .retry_ms = CONNECT_CALL_MS});
    if (!code) return 0;

    int kept = 0;
    for (int i = 0; i < letters->pending.n; i++) {
        struct connect_error why;
        if (connect_topic_rejects(&letters->pending.at[i], &why))
            return connect_fail(error, OE_INVALID, "The topic %s rejects a dead letter: %s", letters->topic,
                                why.message);
        if (letters->pending.at[i].error) letters->pending.at[kept++] = letters->pending.at[i];
    }
    letters->pending.n = kept;
    letters->exists = false; /* it may have been deleted */
    return connect_run_fail_cluster(run, code, "write to the topic", letters->topic, error);
}

int connect_dead_letters_flush(struct connect_dead_letters *letters, struct connect_error *error) {
    int err = 0;
    while (letters->pending.n) {
        err = connect_dead_letters_prepare(letters, error);
        if (!err) err = write_pending(letters, error);
        arena_reset(&letters->run->admin.arena);
        if (err != OE_AGAIN) break;

        err = OE_CLOSED;
        if (!connect_run_wait(letters->run, error)) break;
    }

    letters->pending.n = 0;
    arena_reset(&letters->memory);
    return err;
}
