/* Writes `_schemas` so that the partition's leader lets only one of several racing stores succeed.
 *
 * All stores write as the same idempotent producer, and a store continues the sequence of the last batch that
 * it has read. A leader accepts each sequence once, in order (KIP-98). So a batch is appended only if its
 * writer has seen all that stores wrote before it. The loser's batch is out of order, or is taken for a
 * repeat of the winner's; a writer therefore reads back what stands at the offset that it was told. Nobody
 * holds a lease, so a store that dies or freezes delays nobody. Transactions could fence, too, but they would
 * leave aborted records in the topic, and Confluent's registry would read those.
 *
 * If the last batch is not a store's, a NOOP goes first. It continues the sequence that the leader knows, or
 * else takes its offset as its sequence. So no sequence is above its offset, and none is used twice.
 *
 * A leader forgets a producer that has been idle for producer.id.expiration.ms, a day, and then accepts any
 * sequence. A batch is sent only within seconds of the read that it rests on, so only one that is held up on
 * its way for that long could pass. */
#include <string.h>

#include "api/create_topics.h"
#include "api/describe_cluster.h"
#include "api/describe_groups.h"
#include "api/describe_producers.h"
#include "client/admin/configs.h"
#include "client/producer/append.h"
#include "client/schemas/schema_topic.h"
#include "data/subjects/records.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

#define OTHER_REGISTRY "schema-registry" /* the group in which Confluent's and Karapace elect their writer */

enum {
    REPLICAS = 3,
    BATCH_MAX = 64 << 20,
    PLAIN_MAX = 900 << 10, /* a larger batch is compressed, to fit a topic with the default limit */
};

/* ---- the topic ---- */

int16_t schema_writer_create_topic(struct schema_client *c) {
    struct describe_cluster_request all;
    struct describe_cluster_response cluster;
    struct create_topics_response r;
    describe_cluster_request_init(&all);
    all.include_fenced_brokers = true;
    int16_t code = schema_call(c, -1, API_DESCRIBE_CLUSTER, &all, &cluster);
    if (code) return code;
    int16_t replicas = (int16_t)(cluster.brokers_n < REPLICAS ? cluster.brokers_n : REPLICAS);
    struct create_topics_request_creatable_topic_config configs[] = {
        {KSTR("cleanup.policy"), KSTR("compact")},
        {KSTR("max.message.bytes"), KSTR("33554432")},
        {KSTR("unclean.leader.election.enable"), KSTR("false")},
        {KSTR("min.insync.replicas"), replicas == REPLICAS ? KSTR("2") : KSTR("1")},
        {KSTR("flush.messages"),
         KSTR("1")}}; /* only where one replica is enough, which a power cut would set back */
    struct create_topics_request_creatable_topic topic = {
        .name = KSTR(SCHEMAS_TOPIC),
        .num_partitions = 1,
        .replication_factor = replicas,
        .configs = configs,
        .configs_n = (int32_t)(sizeof configs / sizeof *configs) - (replicas == REPLICAS)};
    struct create_topics_request q = {.topics = &topic, .topics_n = 1, .timeout_ms = c->admin.timeout_ms};
    if ((code = schema_call(c, -1, API_CREATE_TOPICS, &q, &r))) return code;
    code = r.topics_n == 1 ? r.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code == KERR_TOPIC_ALREADY_EXISTS) return 0;
    if (code && code != KERR_TOPIC_AUTHORIZATION_FAILED && r.topics_n == 1 && r.topics->error_message.len > 0)
        return schema_fail(c, code, "the topic " SCHEMAS_TOPIC " cannot be created: %.*s",
                           (int)r.topics->error_message.len, r.topics->error_message.s);
    return schema_refused(c, code);
}

/* A login that may not see the configuration is trusted to have a good one. */
int16_t schema_writer_check_topic(struct schema_client *c) {
    struct describe_configs_response r;
    if (config_try(&c->admin, CONFIG_TOPIC, &KSTR(SCHEMAS_TOPIC), 1, false, &r))
        return schema_refused(c, KERR_NETWORK_EXCEPTION);
    for (int32_t i = 0; r.results_n == 1 && i < r.results->configs_n; i++) {
        struct kstr value = r.results->configs[i].value;
        if (kstr_is(r.results->configs[i].name, "cleanup.policy") && value.len > 0 &&
            memmem(value.s, (size_t)value.len, "delete", 6))
            return schema_fail(
                c, KERR_INVALID_CONFIG,
                "the topic " SCHEMAS_TOPIC
                " has cleanup.policy=%.*s, so old schemas would be deleted; set cleanup.policy=compact",
                (int)value.len, value.s);
    }
    return 0;
}

static int16_t group_error(const void *response) {
    const struct describe_groups_response *r = response;
    return r->groups_n == 1 ? r->groups->error_code : KERR_UNKNOWN_SERVER_ERROR;
}

int16_t schema_writer_check_alone(struct schema_client *c) {
    struct describe_groups_request q = {&KSTR(OTHER_REGISTRY), 1};
    struct describe_groups_response r;
    struct metadata_response offsets;
    /* without that topic there is no group, and a question about one would create it */
    if (!schema_describe(c, -1, "__consumer_offsets", 0, &offsets) && offsets.topics->error_code) return 0;
    int err = client_do(c->admin.client, &(struct client_call){.key = API_DESCRIBE_GROUPS,
                                                               .target = CLIENT_GROUP,
                                                               .name = OTHER_REGISTRY,
                                                               .request = &q,
                                                               .response = &r,
                                                               .arena = &c->admin.arena,
                                                               .error = group_error});
    int16_t code = !err ? group_error(&r) : client_refusal(c->admin.client) ?: KERR_NETWORK_EXCEPTION;
    if (code == KERR_GROUP_AUTHORIZATION_FAILED || code == KERR_GROUP_ID_NOT_FOUND) return 0;
    if (code)
        return schema_fail(c, code,
                           "the group " OTHER_REGISTRY
                           " cannot be described, so another registry may be running: %s",
                           err ? client_why(c->admin.client) : kerr_name(code));
    if (r.groups->members_n <= 0) return 0;
    return schema_fail(c, KERR_NON_EMPTY_GROUP,
                       "Another registry still writes " SCHEMAS_TOPIC " (the group " OTHER_REGISTRY
                       " has members), so this one only "
                       "follows it. Send the change to that one, or stop it");
}

/* ---- batches ---- */

static int16_t send_records(struct schema_client *c, const struct schema_place *p,
                            const struct registry_record *records, int64_t *offset) {
    struct producer_records batch = {0};
    size_t size = 0;
    for (const struct registry_record *r = records; r; r = r->next) {
        producer_records_add_text(&batch, r->key, r->value);
        size += 2 * strlen(r->key) + (r->value ? strlen(r->value) : 0);
    }

    struct producer_append append = {.topic = KSTR(SCHEMAS_TOPIC),
                                     .topic_id = p->topic_id,
                                     .leader = p->leader,
                                     .options = BATCH_OPTIONS_NONE,
                                     .max_bytes = BATCH_MAX,
                                     .timeout_ms = c->admin.timeout_ms};
    append.options.producer_id = SCHEMA_PRODUCER_ID;
    append.options.producer_epoch = p->epoch;
    append.options.base_sequence = p->sequence;
    if (size > PLAIN_MAX) append.options.compression = COMPRESSION_ZSTD;

    int err = producer_append(c->admin.client, &append, &batch, &c->admin.arena);
    vec_free(&batch);
    if (err) return schema_call_failed(c, err);

    *offset = append.offset;
    if (append.error != KERR_MESSAGE_TOO_LARGE && append.error != KERR_RECORD_LIST_TOO_LARGE)
        return schema_refused(c, append.error);
    return schema_fail(c, KERR_MESSAGE_TOO_LARGE,
                       "The change is too large for the topic " SCHEMAS_TOPIC
                       ": it has %zu bytes; raise max.message.bytes",
                       size);
}

int16_t schema_writer_announce(struct schema_client *c, const struct schema_place *p, int64_t *offset) {
    struct describe_producers_request_topic_request topic = {KSTR(SCHEMAS_TOPIC), &(int32_t){0}, 1};
    struct describe_producers_response r;
    struct schema_place at = *p;
    int16_t code = schema_call(c, p->leader, API_DESCRIBE_PRODUCERS,
                               &(struct describe_producers_request){&topic, 1}, &r);
    if (code) return code;
    if (r.topics_n != 1 || r.topics->partitions_n != 1) return schema_refused(c, KERR_UNKNOWN_SERVER_ERROR);
    if (r.topics->partitions->error_code) return schema_refused(c, r.topics->partitions->error_code);
    at.sequence = (int32_t)(p->end & INT32_MAX);
    for (int32_t i = 0; i < r.topics->partitions->active_producers_n; i++) {
        const struct describe_producers_response_producer_state *known =
            &r.topics->partitions->active_producers[i];
        if (known->producer_id != SCHEMA_PRODUCER_ID) continue;
        at.sequence = known->last_sequence < 0 ? 0 : sequence_add(known->last_sequence, 1);
        at.epoch = (int16_t)known->producer_epoch;
    }
    return send_records(c, &at, &(struct registry_record){.key = NOOP_KEY}, offset);
}

struct comparison {
    const struct registry_record *next;
    bool differs;
};

static bool has_text(const uint8_t *bytes, int32_t len, const char *text) {
    return bytes && text ? kstr_is((struct kstr){(const char *)bytes, len}, text) : !bytes && !text;
}

static void compare(void *context, const struct record *r) {
    struct comparison *c = context;
    c->differs |= !c->next || !has_text(r->key, r->key_len, c->next->key) ||
                  !has_text(r->value, r->value_len, c->next->value);
    if (c->next) c->next = c->next->next;
}

int16_t schema_writer_append(struct schema_client *c, const struct schema_place *p,
                             const struct registry_record *records, int64_t *offset) {
    struct comparison found = {records};
    int16_t code = send_records(c, p, records, offset);
    /* an earlier attempt may have got through, too long ago for the leader to know it */
    if (code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER || code == KERR_DUPLICATE_SEQUENCE_NUMBER ||
        code == KERR_INVALID_PRODUCER_EPOCH)
        *offset = p->end;
    else if (code)
        return code;
    struct admin_fetch f = {.from = *offset, .to = *offset + 1, .bytes = 1, .each = compare, .ctx = &found};
    for (const struct registry_record *r = records->next; r; r = r->next) f.to++;
    int16_t unread = schema_fetch(c, p, &f);
    if (unread && unread != KERR_OFFSET_OUT_OF_RANGE) return unread;
    if (!found.differs && !found.next) return 0;
    if (!code && f.next == f.from) return schema_refused(c, KERR_OFFSET_NOT_AVAILABLE);
    return schema_fail(c, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER,
                       "other web processes keep writing " SCHEMAS_TOPIC " first");
}
