/* Reads `_schemas` into a registry. */
#include "base/err.h"
#include "base/log.h"
#include "client/schemas/schema_topic.h"
#include "data/subjects/records.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

int16_t schema_explain(struct schema_client *c, int16_t code) {
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED)
        state_say(&c->why, code,
                  "the registry's login needs the rights Read, Write and Create on the topic " SCHEMAS_TOPIC);
    return code;
}

static void start_over(void *context) {
    struct schema_reader *r = context;
    registry_release(r->registry);
    r->registry = registry_create();
    r->changes++;
    r->place.ends_in_noop = false;
}

static void take_batch(void *context, const uint8_t *batch) {
    struct schema_reader *r = context;
    r->place.ends_in_noop = false;
    if (!batch_is_hole(batch)) return;

    /* No replica had an intact copy of these records. They will not come back, so the registry continues
     * without them. */
    LOG_LIMITED(LOG_ERROR, "schemas",
                "offsets %lld to %lld of " SCHEMAS_TOPIC " are lost: schemas may be missing, and their "
                "versions may be given out again. Import the missing ones from a backup",
                (long long)batch_base_offset(batch), (long long)batch_last_offset(batch));
    registry_replay_loss(r->registry, (int64_t)batch_last_offset_delta(batch) + 1);
    r->changes++;
}

static bool take_record(void *context, const struct record *record) {
    struct schema_reader *r = context;
    bool is_of_a_store = r->topic.chain.producer_id == STATE_ONE_PRODUCER_ID;
    r->place.ends_in_noop = is_of_a_store && record->key &&
                            kstr_is((struct kstr){(const char *)record->key, record->key_len}, NOOP_KEY);
    if (r->place.ends_in_noop) return true;

    int err = registry_replay(r->registry, record);
    r->changes++;
    if (err && err != OE_NOMEM)
        LOG_LIMITED(LOG_WARN, "schemas", "the record at offset %lld of " SCHEMAS_TOPIC " is skipped: %s",
                    (long long)record->offset,
                    err == OE_EXISTS ? "another schema has its id" : "it cannot be read");
    return err != OE_NOMEM;
}

int16_t schema_reader_catch_up(struct schema_reader *r) {
    struct state_reader *topic = &r->topic;
    if (!topic->topic) /* what an unconfirmed leader has is better than nothing */
        *topic = (struct state_reader){&state_topics[STATE_SCHEMAS],
                                       take_record,
                                       start_over,
                                       take_batch,
                                       .ctx = r,
                                       .trusts_leader = true,
                                       .logs_denial = topic->logs_denial};

    int16_t code = state_reader_catch_up(topic, &r->client.admin, &r->client.why);
    arena_reset(&r->client.admin.arena);
    if (code == KERR_RECORD_LIST_TOO_LARGE) start_over(r); /* to give the memory back */
    if (topic->exists && topic->leaders.n > 1)
        return state_say(&r->client.why, KERR_INVALID_PARTITIONS,
                         "the topic " SCHEMAS_TOPIC " has %d partitions, but a registry needs exactly one; "
                         "if it holds nothing, delete it",
                         topic->leaders.n);
    if (code) return schema_explain(&r->client, code);

    r->is_unconfirmed = topic->unconfirmed && !r->trusts_leader;
    struct state_place at = topic->exists ? state_reader_place(topic) : (struct state_place){0};
    bool is_same_topic = topic->exists && uuid_equal(&at.leader.topic_id, &r->place.at.leader.topic_id);
    if (!is_same_topic || topic->deleted_below > r->place.deleted_below) r->place.lost_id = r->highest_id;
    if (registry_highest_id(r->registry) > r->highest_id) r->highest_id = registry_highest_id(r->registry);

    r->place.exists = topic->exists;
    r->place.at = at;
    r->place.deleted_below = topic->deleted_below;
    r->place.is_damaged = topic->is_damaged;
    r->place.damaged_offset = topic->damaged_offset;
    return 0;
}
