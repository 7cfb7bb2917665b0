/* Reads `_schemas` into a registry. It reads only when it is asked, so much may have happened in between. It
 * begins again with an empty registry if
 *
 *   - the topic has another id: it was deleted and created again;
 *   - the batch that it read last is gone or different: a leader has lost records;
 *   - offsets are missing among the new records: compaction has passed, and may have dropped tombstones.
 *
 * A fetch names the leader's epoch, so a change of leaders is noticed. A new leader may not know yet how much
 * is committed; it refuses ListOffsets until it does (KIP-207). */
#include <stdarg.h>
#include <stdio.h>

#include "admin/offsets.h"
#include "admin/schema_topic.h"
#include "base/err.h"
#include "base/kerr.h"
#include "base/log.h"
#include "record/batch.h"
#include "registry/records.h"

enum { FETCH_BYTES = 1 << 20 };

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
    /* a broker may hear of a topic, or of its end, later than the one that was asked for the leader */
    bool is_late = code == KERR_UNKNOWN_TOPIC_OR_PARTITION || code == KERR_UNKNOWN_TOPIC_ID ||
                   code == KERR_INCONSISTENT_TOPIC_ID;
    return schema_fail(c, is_late ? KERR_NOT_LEADER_OR_FOLLOWER : code, "topic " SCHEMAS_TOPIC ": %s (%s)",
                       kerr_message(code), kerr_name(code));
}

int16_t schema_call(struct schema_client *c, int32_t node, int16_t key, const void *request, void *response) {
    int err = client_do(c->admin.client, &(struct client_call){.key = key,
                                                               .target = node < 0 ? CLIENT_ANY : CLIENT_NODE,
                                                               .node = node,
                                                               .request = request,
                                                               .response = response,
                                                               .arena = &c->admin.arena});
    int16_t code = err == OE_INVALID       ? KERR_INVALID_REQUEST
                   : err == OE_UNSUPPORTED ? KERR_UNSUPPORTED_VERSION
                                           : KERR_NETWORK_EXCEPTION;
    return err ? schema_fail(c, code, "%s", client_why(c->admin.client)) : 0;
}

int16_t schema_describe(struct schema_client *c, int32_t node, const char *topic,
                        struct metadata_response *r) {
    struct metadata_request_metadata_request_topic name = {.name = kstr_of(topic)};
    int16_t code =
        schema_call(c, node, API_METADATA, &(struct metadata_request){.topics = &name, .topics_n = 1}, r);
    if (code) return code;
    code = r->topics_n == 1 ? r->topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    return code == KERR_UNKNOWN_TOPIC_OR_PARTITION ? 0 : schema_refused(c, code);
}

int16_t schema_fetch(struct schema_client *c, const struct schema_place *p, struct admin_fetch *f) {
    f->topic = KSTR(SCHEMAS_TOPIC);
    f->topic_id = p->topic_id;
    f->leader = p->leader;
    f->leader_epoch = p->leader_epoch;
    int16_t code = admin_fetch(&c->admin, f);
    bool is_held_back = !code && f->next == f->from && f->from < f->last_stable && f->throttled;
    return schema_refused(c, is_held_back ? KERR_THROTTLING_QUOTA_EXCEEDED : code);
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

/* The topic is missing only if no broker knows it, because one may lag behind. */
static int16_t describe(struct schema_client *c, struct metadata_response *r) {
    int16_t code = schema_describe(c, -1, SCHEMAS_TOPIC, r);
    for (int32_t i = 0; !code && r->topics->error_code && r->brokers_n > 1 && i < r->brokers_n; i++) {
        struct metadata_response other;
        if (!schema_describe(c, r->brokers[i].node_id, SCHEMAS_TOPIC, &other) && !other.topics->error_code)
            *r = other;
    }
    return code;
}

static int16_t ask_offset(struct schema_reader *r, int64_t which, int64_t *offset) {
    struct offset_at at = {KSTR(SCHEMAS_TOPIC), 0, r->place.leader, which};
    int16_t code = offsets_ask(&r->client.admin, &at, 1, false) ? KERR_NETWORK_EXCEPTION : at.error;
    *offset = at.offset;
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
    int64_t end;
    int16_t code = describe(&r->client, &m);
    if (code) return code;
    const struct metadata_response_metadata_response_topic *t = m.topics;
    if (!r->registry || p->exists == !!t->error_code || !uuid_equal(&p->topic_id, &t->topic_id))
        begin_again(r, 0);
    p->exists = !t->error_code;
    p->topic_id = t->topic_id;
    if (!p->exists) return 0;
    if (t->partitions_n != 1)
        return schema_fail(
            &r->client, KERR_INVALID_PARTITIONS,
            "the topic " SCHEMAS_TOPIC
            " has %d partitions, but a registry needs exactly one; if it holds nothing, delete it",
            t->partitions_n);
    p->leader = t->partitions->leader_id;
    p->leader_epoch = t->partitions->leader_epoch;
    code = p->leader < 0 ? schema_refused(&r->client, KERR_LEADER_NOT_AVAILABLE)
                         : ask_offset(r, OFFSET_LATEST, &end);
    return code ? code : check_last_batch(r);
}

/* ---- the records ---- */

static void take_batch(void *context, const uint8_t *batch) {
    struct schema_reader *r = context;
    struct schema_place *p = &r->place;
    bool is_modern = batch_magic(batch) >= 2,
         is_ours = is_modern && batch_producer_id(batch) == SCHEMA_PRODUCER_ID;
    if (r->is_whole && is_modern)
        r->has_gap |=
            batch_base_offset(batch) != p->end || batch_count(batch) != batch_last_offset_delta(batch) + 1;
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

static int16_t read_on(struct schema_reader *r) {
    for (int64_t end = INT64_MAX; r->place.end < end || r->has_gap;) {
        if (r->has_gap) begin_again(r, 0);
        struct admin_fetch f = {.from = r->place.end,
                                .to = INT64_MAX,
                                .bytes = FETCH_BYTES,
                                .each = take_record,
                                .ctx = r,
                                .each_batch = take_batch};
        int64_t start;
        int16_t code = schema_fetch(&r->client, &r->place, &f);
        if (code == KERR_OFFSET_OUT_OF_RANGE && !(code = ask_offset(r, OFFSET_EARLIEST, &start))) {
            if (start == f.from) return schema_refused(&r->client, KERR_OFFSET_NOT_AVAILABLE);
            begin_again(r, start);
            continue;
        }
        if (code) return code;
        r->place.is_damaged |= f.unreadable;
        if (f.unreadable)
            LOG_LIMITED(LOG_ERROR, "schemas", "a damaged batch of " SCHEMAS_TOPIC " is skipped");
        if (r->lacks_memory) {
            begin_again(r, 0);
            return schema_fail(&r->client, KERR_UNKNOWN_SERVER_ERROR,
                               "there is not enough memory for the schemas");
        }
        if (end == INT64_MAX) end = f.last_stable;
        if (f.next == f.from) break;
    }
    r->is_whole = true;
    return 0;
}

int16_t schema_reader_catch_up(struct schema_reader *r) {
    int16_t code = r->is_located ? 0 : locate(r);
    if (!code && r->place.exists) code = read_on(r);
    r->is_located = !code && r->place.exists;
    arena_reset(&r->client.admin.arena);
    return code;
}
