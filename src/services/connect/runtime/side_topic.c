#include "services/connect/runtime/side_topic.h"

#include "services/connect/runtime/topics.h"

enum { MEMORY_MAX = 256 << 20 };

void connect_side_topic_init(struct connect_side_topic *topic, struct connect_run *run, const char *name,
                             const char *record_noun, struct connect_new_topic how) {
    *topic = (struct connect_side_topic){run, name && *name ? name : NULL, record_noun, how};
    arena_init(&topic->memory, MEMORY_MAX);
}

void connect_side_topic_free(struct connect_side_topic *topic) {
    vec_free(&topic->pending);
    arena_free(&topic->memory);
}

int connect_side_topic_prepare(struct connect_side_topic *topic, struct connect_error *error) {
    if (!topic->name || topic->exists) return 0;
    if (connect_topic_check_name(topic->run->worker, topic->name, error)) return OE_INVALID;

    int err = connect_topic_ensure(topic->run, topic->name, &topic->how, error);
    topic->exists = !err;
    return err;
}

/* Keeps those that are not stored. */
static int write_pending(struct connect_side_topic *topic, struct connect_error *error) {
    struct connect_run *run = topic->run;
    int16_t code = producer_write(producer_of_client(run->admin.client),
                                  &(struct producer_write){.topic = kstr_of(topic->name),
                                                           .records = topic->pending.at,
                                                           .records_n = topic->pending.n,
                                                           .arena = &run->admin.arena,
                                                           .request_timeout_ms = CONNECT_CALL_MS,
                                                           .retry_ms = CONNECT_CALL_MS,
                                                           .compression = connect_topic_compression(run),
                                                           .is_durable = topic->is_durable});
    if (!code) return 0;

    int kept = 0;
    for (int i = 0; i < topic->pending.n; i++) {
        struct connect_error why;
        if (connect_topic_rejects(run, topic->name, &topic->pending.at[i], &why))
            return connect_fail(error, OE_INVALID, "The topic %s rejects %s: %s", topic->name,
                                topic->record_noun, why.message);
        if (topic->pending.at[i].error) topic->pending.at[kept++] = topic->pending.at[i];
    }
    topic->pending.n = kept;
    topic->exists = false; /* it may have been deleted */
    return connect_run_fail_cluster(run, code, "write to the topic", topic->name, error);
}

int connect_side_topic_flush(struct connect_side_topic *topic, struct connect_error *error) {
    int err = 0;
    while (topic->pending.n) {
        err = connect_side_topic_prepare(topic, error);
        if (!err) err = write_pending(topic, error);
        arena_reset(&topic->run->admin.arena);
        if (err != OE_AGAIN) break;

        err = OE_CLOSED;
        if (!connect_run_wait(topic->run, error)) break;
    }

    topic->pending.n = 0;
    arena_reset(&topic->memory);
    return err;
}
