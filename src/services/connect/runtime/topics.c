#include "services/connect/runtime/topics.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

enum { NAME_LEN_MAX = 249, RETRY_MS = 20 };

int connect_topic_check_name(const struct connect_worker *worker, const char *topic,
                             struct connect_error *error) {
    size_t len = strlen(topic);
    bool is_dots = !strcmp(topic, ".") || !strcmp(topic, "..");
    if (!len || len > NAME_LEN_MAX || strspn(topic, NAME_CHARACTERS) != len || is_dots)
        return connect_fail(
            error, OE_MALFORMED,
            "A topic's name must have 1 to 249 letters, digits, dots, dashes and underscores");
    if (!connect_policy_may_write(worker->policy, topic))
        return connect_fail(error, OE_MALFORMED,
                            "No connector may write to %s, which holds the cluster's state", topic);
    return 0;
}

/* 0 or Kafka's error code. It is a probe, because a missing topic is then created. */
static int16_t find_topic(struct admin *admin, const char *topic) {
    struct metadata_response metadata;
    bool was_probing = client_set_probing(admin->client, true);
    int16_t code = ask_topics(admin, (struct kstr[]){kstr_of(topic)}, 1, &metadata);
    client_set_probing(admin->client, was_probing);

    if (code) return code;
    return metadata.topics_n == 1 ? metadata.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
}

static int create_topic(struct admin *admin, const char *name, const struct connect_new_topic *how,
                        struct connect_error *error) {
    struct create_topics_request_creatable_topic topic = {
        .name = kstr_of(name),
        .num_partitions = how->partitions,
        .replication_factor = (int16_t)how->replication_factor,
        .configs = xcalloc((size_t)how->configs_n + 1, sizeof *topic.configs),
        .configs_n = how->configs_n};
    for (int i = 0; i < how->configs_n; i++)
        topic.configs[i] =
            (typeof(*topic.configs)){kstr_of(how->configs[i].name), kstr_of(how->configs[i].value)};

    int err = connect_cluster_create_topic(admin, &topic, error);
    free(topic.configs);
    return err;
}

int connect_topic_ensure(struct connect_run *run, const char *topic, const struct connect_new_topic *how,
                         struct connect_error *error) {
    int16_t code = find_topic(&run->admin, topic);
    if (code == KERR_UNKNOWN_TOPIC_OR_PARTITION) {
        int err = create_topic(&run->admin, topic, how, error);
        if (err) return err;

        int64_t until_ms = clock_mono_ms() + CONNECT_CALL_MS;
        while ((code = find_topic(&run->admin, topic)) && client_retriable(code) &&
               clock_mono_ms() < until_ms)
            if (!connect_run_sleep(run, RETRY_MS)) return OE_CLOSED;
    }
    return code ? connect_run_fail_cluster(run, code, "find the topic", topic, error) : 0;
}

/* The key's choices are in the order of the enum. */
int connect_topic_count_partitions(struct connect_run *run, const char *topic, int *n,
                                   struct connect_error *error) {
    struct metadata_response metadata;
    int16_t code = ask_topics(&run->admin, (struct kstr[]){kstr_of(topic)}, 1, &metadata);
    if (!code) code = metadata.topics_n == 1 ? metadata.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code) return connect_run_fail_cluster(run, code, "describe the topic", topic, error);

    *n = metadata.topics->partitions_n;
    return 0;
}

enum compression connect_topic_compression(const struct connect_run *run) {
    return (enum compression)connect_config_choice(&run->connector->common,
                                                   "producer.override.compression.type");
}

bool connect_topic_rejects(const struct connect_run *run, const char *topic,
                           const struct producer_record *record, struct connect_error *error) {
    if (record->error == KERR_MESSAGE_TOO_LARGE) {
        size_t bytes = producer_record_bytes(record);
        bool is_compressed = connect_topic_compression(run) != COMPRESSION_NONE;
        connect_fail(error, OE_MALFORMED,
                     "It has about %zu bytes, and is larger than the topic's max.message.bytes%s. Run `ottla "
                     "config set topic %s max.message.bytes=%zu` and restart the task%s",
                     bytes, is_compressed ? " in spite of compression" : "", topic, 2 * bytes,
                     is_compressed ? ""
                                   : ", or try producer.override.compression.type=zstd in the connector");
        return true;
    }
    if (!producer_error_is_invalid_record(record->error)) return false;

    struct kstr message = record->message.len > 0 ? record->message : kstr_of(kerr_message(record->error));
    connect_fail(error, OE_MALFORMED, "%.*s (%s)", message.len, message.s, kerr_name(record->error));
    return true;
}
