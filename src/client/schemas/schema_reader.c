/* Reads `_schemas` into a registry. It reads only when it is asked, so much may have happened in between. It
 * begins again with an empty registry if
 *
 *   - the topic has another id: it was deleted and created again;
 *   - the batch that it read last is gone or different: a leader has lost records;
 *   - offsets are missing among the new records: compaction has passed, and may have dropped tombstones.
 *
 * A fetch names the leader's epoch, so a change of leaders is noticed. A new leader may not know yet how much
 * is committed; it refuses ListOffsets until it does (KIP-207).
 *
 * A leader that is cut off from the cluster keeps answering, although it has been replaced. So each read
 * first asks another replica, the witness, who leads. If two of three replicas must have a record, a new
 * leader can commit nothing that neither the old one nor the witness has heard of. For other topics, all
 * replicas are asked every few seconds. */
#include <stdarg.h>
#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "client/admin/offsets.h"
#include "client/fetch/replay.h"
#include "client/schemas/schema_topic.h"
#include "data/subjects/records.h"
#include "kafka/record/batch.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

enum {
    GLANCE_MS = 1000, /* for a replica that others can stand in for */
    SURVEY_MS = 5000,
    STAY_MS = 1000,
};

typedef struct metadata_response_metadata_response_partition partition;

/* ---- requests ---- */

int16_t schema_fail(struct schema_client *c, int16_t code, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(c->why, sizeof c->why, format, args);
    va_end(args);
    return code;
}

int16_t schema_refused(struct schema_client *c, int16_t code) {
    if (!code) return 0;
    if (code == KERR_NETWORK_EXCEPTION) return schema_fail(c, code, "%s", client_why(c->admin.client));
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED)
        return schema_fail(
            c, code,
            "the registry's login needs the rights Read, Write and Create on the topic " SCHEMAS_TOPIC);
    if (code == KERR_POLICY_VIOLATION)
        return schema_fail(c, code,
                           "the topic " SCHEMAS_TOPIC
                           " is a read-only mirror; change schemas at the link's source");
    /* a broker may hear of a topic, or of its end, later than the one that was asked for the leader */
    bool is_late = code == KERR_UNKNOWN_TOPIC_OR_PARTITION || code == KERR_UNKNOWN_TOPIC_ID ||
                   code == KERR_INCONSISTENT_TOPIC_ID;
    return schema_fail(c, is_late ? KERR_NOT_LEADER_OR_FOLLOWER : code, "topic " SCHEMAS_TOPIC ": %s (%s)",
                       kerr_message(code), kerr_name(code));
}

int16_t schema_call_failed(struct schema_client *c, int err) {
    int16_t code = KERR_NETWORK_EXCEPTION;
    if (err == OE_INVALID) code = KERR_INVALID_REQUEST;
    if (err == OE_UNSUPPORTED) code = KERR_UNSUPPORTED_VERSION;
    return schema_fail(c, code, "%s", client_why(c->admin.client));
}

static int16_t call_within(struct schema_client *c, int32_t node, int16_t key, const void *request,
                           void *response, int timeout_ms) {
    int err = client_do(c->admin.client, &(struct client_call){.key = key,
                                                               .target = node < 0 ? CLIENT_ANY : CLIENT_NODE,
                                                               .node = node,
                                                               .request = request,
                                                               .response = response,
                                                               .timeout_ms = timeout_ms,
                                                               .arena = &c->admin.arena});
    return err ? schema_call_failed(c, err) : 0;
}

int16_t schema_call(struct schema_client *c, int32_t node, int16_t key, const void *request, void *response) {
    return call_within(c, node, key, request, response, 0);
}

void schema_doubt(struct schema_client *c) {
    if (clock_mono_ms() < c->stays_ms) return;
    c->stays_ms = clock_mono_ms() + STAY_MS;
    client_move_on(c->admin.client);
}

int16_t schema_describe(struct schema_client *c, int32_t node, const char *topic, int timeout_ms,
                        struct metadata_response *r) {
    struct metadata_request_metadata_request_topic name = {.name = kstr_of(topic)};
    int16_t code = call_within(c, node, API_METADATA,
                               &(struct metadata_request){.topics = &name, .topics_n = 1}, r, timeout_ms);
    if (code) return code;
    code = r->topics_n == 1 ? r->topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    return code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? 0 : schema_refused(c, code);
}

static void aim_fetch(struct admin_fetch *f, const struct schema_place *p) {
    f->topic = KSTR(SCHEMAS_TOPIC);
    f->topic_id = p->topic_id;
    f->leader = p->leader;
    f->leader_epoch = p->leader_epoch;
}

static int16_t explain_fetch(struct schema_client *c, const struct admin_fetch *f, int16_t code) {
    if (!f->withheld) return schema_refused(c, code);
    return schema_fail(c, code, ADMIN_DAMAGED ", and waits for a repair", SCHEMAS_TOPIC, 0,
                       (long long)f->damaged_offset);
}

int16_t schema_fetch(struct schema_client *c, const struct schema_place *p, struct admin_fetch *f) {
    aim_fetch(f, p);
    return explain_fetch(c, f, replay_fetch(&c->admin, f));
}

/* ---- the leader ---- */

static void begin_again(struct schema_reader *r, int64_t offset) {
    registry_release(r->registry);
    r->registry = registry_create();
    r->changes++;
    r->place.end = offset;
    r->place.sequence = -1;
    r->place.ends_in_noop = r->place.is_damaged = r->is_whole = r->has_gap = r->lacks_memory = false;
    r->last_batch = -1;
}

/* The topic is missing only if no broker knows it, because one may lag behind. What has been read is not
 * given up while one of them is silent. */
static int16_t describe(struct schema_reader *r, struct metadata_response *m) {
    struct schema_client *c = &r->client;
    int16_t code = schema_describe(c, r->is_located ? r->place.leader : -1, SCHEMAS_TOPIC, 0, m), silent = 0;
    for (int32_t i = 0; !code && m->topics->error_code && m->brokers_n > 1 && i < m->brokers_n; i++) {
        struct metadata_response other;
        int16_t unheard = schema_describe(c, m->brokers[i].node_id, SCHEMAS_TOPIC, 0, &other);
        if (!unheard && !other.topics->error_code) *m = other;
        if (unheard) silent = unheard;
    }
    return !code && m->topics->error_code && r->place.exists ? silent : code;
}

/* What a replica knows of the partition; NULL: it does not answer, or has no topic with that id. */
static const partition *ask_replica(struct schema_reader *r, int32_t node, struct metadata_response *m) {
    bool is_hasty = !r->is_unconfirmed && GLANCE_MS < r->client.admin.timeout_ms;
    if (schema_describe(&r->client, node, SCHEMAS_TOPIC, is_hasty ? GLANCE_MS : 0, m)) return NULL;
    bool knows = m->topics->partitions_n == 1 && uuid_equal(&m->topics->topic_id, &r->place.topic_id);
    return knows ? m->topics->partitions : NULL;
}

static bool is_running(const struct metadata_response *m, int32_t node) {
    for (int32_t i = 0; i < m->brokers_n; i++)
        if (m->brokers[i].node_id == node) return true;
    return false;
}

/* Replaces *m by the answer with the newest leader that the followers give, and chooses the witness. */
static void survey(struct schema_reader *r, struct metadata_response *m) {
    const partition *p = m->topics->partitions;
    int64_t deadline = clock_mono_ms() + r->client.admin.timeout_ms;
    bool has_followers = false;
    r->witness = -1;
    for (int32_t i = 0; i < p->replica_nodes_n && (r->witness < 0 || clock_mono_ms() < deadline); i++) {
        struct metadata_response other;
        int32_t node = p->replica_nodes[i];
        if (node == p->leader_id || !is_running(m, node)) continue;
        has_followers = true;
        const partition *theirs = ask_replica(r, node, &other);
        if (theirs) r->witness = node;
        if (!theirs || theirs->leader_epoch <= p->leader_epoch) continue;
        *m = other;
        p = theirs;
        i = r->witness = -1;
        has_followers = false;
        if (clock_mono_ms() >= deadline) break; /* a cluster could name ever newer ones */
    }
    r->is_unconfirmed = has_followers && r->witness < 0 && !r->trusts_leader;
    r->surveyed_ms = clock_mono_ms();
}

static int16_t tell_unconfirmed(struct schema_reader *r, int32_t leader) {
    return schema_fail(&r->client, KERR_NETWORK_EXCEPTION,
                       "no other replica confirms that broker %d still leads " SCHEMAS_TOPIC, leader);
}

static bool still_leads(struct schema_reader *r) {
    struct metadata_response m;
    if (!r->is_located || r->is_unconfirmed || clock_mono_ms() > r->surveyed_ms + SURVEY_MS) return false;
    if (r->witness < 0) return true;
    const partition *p = ask_replica(r, r->witness, &m);
    if (p && p->leader_epoch > r->place.leader_epoch) r->is_located = false;
    return p && r->is_located;
}

/* A new leader refuses this until it knows how much is committed. */
static int16_t check_end_is_known(struct schema_reader *r) {
    struct offset_at end = {KSTR(SCHEMAS_TOPIC), 0, r->place.leader, OFFSET_LATEST};
    int16_t code = offsets_ask(&r->client.admin, &end, 1, false) ? KERR_NETWORK_EXCEPTION : end.error;
    return schema_refused(&r->client, code);
}

static void compare_last(void *context, const uint8_t *batch) {
    struct schema_reader *r = context;
    if (batch_base_offset(batch) == r->last_batch && batch_crc(batch) == r->last_crc) r->has_gap = false;
}

static void skip_record(void *context, const struct record *record) {}

/* Is what has been read still the beginning of the log? */
static int16_t check_last_batch(struct schema_reader *r) {
    struct admin_fetch f = {.from = r->last_batch,
                            .to = r->last_batch + 1,
                            .bytes = 1,
                            .each = skip_record,
                            .ctx = r,
                            .each_batch = compare_last};
    if (r->last_batch < 0 || r->has_gap) return 0;
    r->has_gap = true;
    int16_t code = schema_fetch(&r->client, &r->place, &f);
    if (code == KERR_OFFSET_OUT_OF_RANGE) return 0;
    if (code) r->has_gap = false;
    return code;
}

static int16_t locate(struct schema_reader *r) {
    struct schema_place *p = &r->place;
    struct metadata_response m;
    int16_t code = describe(r, &m);
    if (code) return code;
    const struct metadata_response_metadata_response_topic *t = m.topics;
    if (!r->registry || p->exists == !!t->error_code || !uuid_equal(&p->topic_id, &t->topic_id)) {
        begin_again(r, 0);
        r->is_located = r->is_unconfirmed = false;
    }
    p->exists = !t->error_code;
    p->topic_id = t->topic_id;
    if (!p->exists) return 0;
    if (t->partitions_n != 1)
        return schema_fail(
            &r->client, KERR_INVALID_PARTITIONS,
            "the topic " SCHEMAS_TOPIC
            " has %d partitions, but a registry needs exactly one; if it holds nothing, delete it",
            t->partitions_n);
    survey(r, &m);
    const partition *newest = m.topics->partitions;
    if (r->is_located && newest->leader_epoch == p->leader_epoch) return 0;
    /* an earlier leader lacks some of what has been read */
    if (r->is_unconfirmed && newest->leader_epoch < p->leader_epoch)
        return tell_unconfirmed(r, newest->leader_id);
    p->leader = newest->leader_id;
    p->leader_epoch = newest->leader_epoch;
    code = p->leader < 0 ? schema_refused(&r->client, KERR_LEADER_NOT_AVAILABLE) : check_end_is_known(r);
    return code ? code : check_last_batch(r);
}

/* ---- the records ---- */

/* No replica had these records whole. They will not come back, so the registry goes on without them. */
static void pass_hole(struct schema_reader *r, const uint8_t *hole) {
    LOG_LIMITED(LOG_ERROR, "schemas",
                "offsets %lld to %lld of " SCHEMAS_TOPIC " are lost: schemas may be missing",
                (long long)batch_base_offset(hole), (long long)batch_last_offset(hole));
    registry_replay_loss(r->registry, (int64_t)batch_last_offset_delta(hole) + 1);
    r->changes++;
}

static void take_batch(void *context, const uint8_t *batch) {
    struct schema_reader *r = context;
    struct schema_place *p = &r->place;
    bool is_modern = batch_magic(batch) >= 2,
         is_ours = is_modern && batch_producer_id(batch) == SCHEMA_PRODUCER_ID;
    if (r->is_whole && is_modern)
        r->has_gap |=
            batch_base_offset(batch) != p->end || batch_count(batch) != batch_last_offset_delta(batch) + 1;
    if (batch_is_hole(batch)) pass_hole(r, batch);
    r->last_batch = batch_base_offset(batch);
    r->last_crc = batch_crc(batch);
    p->end = batch_last_offset(batch) + 1;
    p->sequence = is_ours ? sequence_add(batch_last_sequence(batch), 1) : -1;
    p->epoch = is_ours ? batch_producer_epoch(batch) : 0;
    p->ends_in_noop = false;
}

static void take_record(void *context, const struct record *record) {
    struct schema_reader *r = context;
    r->place.ends_in_noop = r->place.sequence >= 0 && record->key &&
                            kstr_is((struct kstr){(const char *)record->key, record->key_len}, NOOP_KEY);
    if (r->place.ends_in_noop) return;
    int err = registry_replay(r->registry, record);
    r->changes++;
    r->lacks_memory |= err == OE_NOMEM;
    if (err && err != OE_NOMEM)
        LOG_LIMITED(LOG_WARN, "schemas", "the record at offset %lld of " SCHEMAS_TOPIC " is skipped: %s",
                    (long long)record->offset,
                    err == OE_EXISTS ? "another schema has its id" : "it cannot be read");
}

static void pass_damage(struct schema_reader *r, const struct admin_fetch *f) {
    struct schema_place *p = &r->place;
    if (!p->is_damaged) {
        p->damaged_offset = f->damaged_offset;
        LOG_LIMITED(LOG_ERROR, "schemas", ADMIN_DAMAGED, SCHEMAS_TOPIC, 0, (long long)p->damaged_offset);
    }
    p->is_damaged = true;
    p->end = f->next;
}

static void restart_at(void *context, int64_t offset) { begin_again(context, offset); }

static bool check_fetch(void *context, const struct admin_fetch *f) {
    struct schema_reader *r = context;
    if (f->unreadable) pass_damage(r, f);
    return !r->has_gap && !r->lacks_memory;
}

static int16_t read_on(struct schema_reader *r) {
    do {
        if (r->has_gap) begin_again(r, 0);
        struct replay replay = {.fetch = {.from = r->place.end,
                                          .each = take_record,
                                          .ctx = r,
                                          .each_batch = take_batch,
                                          .passes_holes = true},
                                .restart = restart_at,
                                .fetched = check_fetch};
        aim_fetch(&replay.fetch, &r->place);

        int16_t code = replay_to_end(&r->client.admin, &replay);
        if (code) return explain_fetch(&r->client, &replay.fetch, code);
        if (r->lacks_memory) {
            begin_again(r, 0);
            return schema_fail(&r->client, KERR_UNKNOWN_SERVER_ERROR,
                               "there is not enough memory for the schemas");
        }
    } while (r->has_gap);

    r->is_whole = true;
    return 0;
}

int16_t schema_reader_catch_up(struct schema_reader *r) {
    int16_t code = still_leads(r) ? 0 : locate(r);
    if (!code && r->place.exists) code = read_on(r);
    r->is_located = !code && r->place.exists;
    if (client_retriable(code)) schema_doubt(&r->client);
    if (!code && r->is_unconfirmed) tell_unconfirmed(r, r->place.leader);
    arena_reset(&r->client.admin.arena);
    return code;
}
