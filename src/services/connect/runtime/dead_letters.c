#include "services/connect/runtime/dead_letters.h"

#include <inttypes.h>

#include "base/io/clock.h"

#define CONTEXT "__connect.errors."
/* There is no exception here. This is the one that Kafka Connect names for bad data. */
#define EXCEPTION "org.apache.kafka.connect.errors.DataException"

enum { CONTEXT_HEADERS = 10 };

void connect_dead_letters_init(struct connect_dead_letters *letters, struct connect_run *run) {
    const struct connect_config *common = &run->connector->common;
    const char *topic = connect_config_text(common, "errors.deadletterqueue.topic.name");
    int64_t replicas = connect_config_number(common, "errors.deadletterqueue.topic.replication.factor");
    connect_side_topic_init(&letters->topic, run, topic, "a dead letter",
                            (struct connect_new_topic){1, (int32_t)replicas});
    letters->topic.is_durable = true;
    letters->has_context = connect_config_bool(common, "errors.deadletterqueue.context.headers.enable");
}

/* In the order of Kafka Connect's DeadLetterQueueReporter. false: the arena is full. */
static bool add_context(struct connect_dead_letters *letters, const struct connect_input *input,
                        const struct connect_fault *fault, struct producer_record *letter) {
    struct arena *arena = &letters->topic.memory;
    const struct connect_task *task = &letters->topic.run->offered.task;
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
    if (!letters->topic.name) return 0;

    const struct record *raw = &input->record;
    struct producer_record letter = {.key = {raw->key, raw->key_len},
                                     .value = {raw->value, raw->value_len},
                                     .headers = arena_calloc(&letters->topic.memory,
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

    vec_push(&letters->topic.pending, letter);
    return 0;
}
