/* Produce: a list of records in the format that Content-Type names. If one of them cannot be encoded, none is
 * written; what the cluster refuses is reported for each record. */
#include "base/io/clock.h"
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"
#include "services/rest/produce.h"
#include "services/rest/routes.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v3/v3.h"

enum { CREATION_MS = 10000, PAUSE_MS = 50, KEY_SCHEMA_MISSING = 42201, VALUE_SCHEMA_MISSING = 42202 };
enum side { KEY, VALUE };

static const struct side_names {
    char data[8], schema[16], id[16], message[16];
} names[] = {{"key", "key_schema", "key_schema_id", "key_message"},
             {"value", "value_schema", "value_schema_id", "value_message"}};

struct production {
    enum web_format format;
    bool names_partition, has_waited;
    int64_t until_ms; /* for the topic to appear */
    struct web_choice schemas[2];
};

static bool refuse(struct web_request *q, int code, const char *what, const struct schema_problem *why) {
    web_refuse(q, registry_status(code), code, "%s: %s", what, why->text);
    return false;
}

static bool find_schema(struct web_request *q, struct production *p, const struct jvalue *body,
                        enum side side) {
    struct schema_selector selector = {.format = (int)p->format, .text = KSTR_NULL};
    struct schema_problem why;
    struct kstr message = KSTR_NULL;
    int64_t id = 0;
    if (!web_member_long_text(q, body, names[side].schema, &selector.text) ||
        !web_member_text(q, body, names[side].message, &message) ||
        !v2_number(q, body, names[side].id, 1, INT32_MAX, &id))
        return false;
    if (!web_format_has_schema(selector.format) || (!id && selector.text.len < 0)) return true;
    selector.message = message.s;
    selector.id = (int32_t)id;
    if (id) selector.text = KSTR_NULL;
    if (id) selector.format = FORMAT_NONE; /* a registered schema knows its own type */
    int code = web_schema_for(q, q->args[0], side == KEY, &selector, &p->schemas[side], &why);
    return !code || refuse(q, code, id ? names[side].id : names[side].schema, &why);
}

static bool encode(struct web_request *q, const struct production *p, size_t index,
                   const struct jvalue *record, enum side side, struct kbytes *out) {
    bool is_given = !jvalue_is_absent(jvalue_get(record, names[side].data));
    if (is_given && web_format_has_schema((int)p->format) && !p->schemas[side].schema.parsed) {
        web_refuse(q, 422, side == KEY ? KEY_SCHEMA_MISSING : VALUE_SCHEMA_MISSING,
                   "the records have a %s, so the request needs %s or %s", names[side].data,
                   names[side].schema, names[side].id);
        return false;
    }

    struct schema_problem why;
    struct web_data data = {q->body, record, names[side].data};
    int code = web_encode(q, p->format, &p->schemas[side], &data, out, &why);
    return !code ||
           refuse(q, code, arena_printf(&q->admin.arena, "records[%zu].%s", index, names[side].data), &why);
}

/* Checks their shape before any schema is registered. */
static bool read_partitions(struct web_request *q, const struct jvalue *list, int32_t standard,
                            struct producer_record *v) {
    int64_t now = clock_wall_ms();
    for (size_t i = 0; i < jvalue_count(list); i++) {
        const struct jvalue *record = jvalue_item(list, i);
        int64_t partition = standard;
        if (!v2_object(q, record, "key value partition") ||
            !v2_number(q, record, "partition", 0, INT32_MAX, &partition))
            return false;
        v[i] = (struct producer_record){.partition = (int32_t)partition, .timestamp = now};
    }
    return true;
}

static bool encode_all(struct web_request *q, const struct production *p, const struct jvalue *list,
                       struct producer_record *v) {
    for (size_t i = 0; i < list->len; i++)
        if (!encode(q, p, i, &list->items[i], KEY, &v[i].key) ||
            !encode(q, p, i, &list->items[i], VALUE, &v[i].value))
            return false;
    return true;
}

static int code_of(int16_t error) {
    if (error == KERR_TOPIC_AUTHORIZATION_FAILED) return 40301;
    if (producer_error_is_invalid_record(error)) return 40002;
    return client_retriable(error) ? 50003 : 50002;
}

static void add_result(struct web_request *q, const struct producer_record *r) {
    struct json *j = &q->json;
    json_open(j, '{');
    if (r->error) {
        if (r->error == KERR_TOPIC_AUTHORIZATION_FAILED) q->status = 403;
        json_nil(j, "partition");
        json_nil(j, "offset");
        json_int(j, "error_code", code_of(r->error));
        json_str(j, "error", r->message.len > 0 ? r->message : kstr_of(kerr_message(r->error)));
    } else {
        json_int(j, "partition", r->partition);
        json_int(j, "offset", r->offset);
        json_nil(j, "error_code");
        json_nil(j, "error");
    }
    json_close(j, '}');
}

static void add_results(struct web_request *q, const struct production *p, const struct producer_record *v,
                        int n) {
    json_open(&q->json, '{');
    json_open_member(&q->json, "offsets", '[');
    for (int i = 0; i < n; i++) add_result(q, &v[i]);
    json_close(&q->json, ']');
    for (enum side side = KEY; side <= VALUE; side++)
        if (p->schemas[side].schema.version)
            json_int(&q->json, names[side].id, p->schemas[side].schema.version->id);
        else
            json_nil(&q->json, names[side].id);
    json_close(&q->json, '}');
}

static const struct jvalue *list_of_body(struct web_request *q) {
    static const char members[] =
        "records key_schema key_schema_id key_message value_schema value_schema_id value_message";
    const struct jvalue *body = v2_body(q, members, false), *list = NULL;
    if (!body || !web_member_list(q, body, "records", &list)) return NULL;
    return jvalue_count(list) || v2_missing(q, "records") ? list : NULL;
}

static void encode_and_write(struct web_request *q, struct production *p, const struct jvalue *list,
                             const struct metadata_response *metadata, int32_t partition) {
    int n = (int)jvalue_count(list);
    if (!web_afford_or_refuse(q, (size_t)n * WEB_RECORD_BYTES)) return;
    struct producer_record *v = arena_calloc(&q->admin.arena, (size_t)n, sizeof *v);
    if (!v) {
        web_refuse(q, 413, 0, "too many records");
    } else if (read_partitions(q, list, partition, v) && find_schema(q, p, q->body_tree, KEY) &&
               find_schema(q, p, q->body_tree, VALUE) && encode_all(q, p, list, v)) {
        web_produce(q, q->args[0], metadata, v, n);
        add_results(q, p, v, n);
    }
    web_schema_release(&p->schemas[KEY].schema);
    web_schema_release(&p->schemas[VALUE].schema);
}

/* Metadata does not say whether the cluster has begun to create the topic. Its configuration does, to those
 * who may read it. */
static bool may_appear(struct web_request *q, struct production *p, const struct metadata_response *m) {
    struct describe_configs_response r;
    if (p->has_waited || m->brokers_n < 1) return clock_mono_ms() < p->until_ms;
    p->has_waited = true;
    struct kstr node = kstr_of(arena_printf(&q->admin.arena, "%d", m->brokers[0].node_id));
    if (config_try(&q->admin, CONFIG_BROKER, &node, 1, false, &r) || r.results_n != 1) return true;
    for (int32_t i = 0; i < r.results[0].configs_n; i++)
        if (kstr_is(r.results[0].configs[i].name, "auto.create.topics.enable"))
            return !kstr_is(r.results[0].configs[i].value, "false");
    return true;
}

/* As for any producer, the cluster may create the topic. */
static void produce(struct web_request *q) {
    struct production *p = q->state;
    struct metadata_request_metadata_request_topic topic;
    struct metadata_request m;
    struct metadata_response r;
    const struct jvalue *list = list_of_body(q);
    metadata_request_init(&m);
    metadata_request_metadata_request_topic_init(&topic);
    topic.name = q->args[0];
    m.topics = &topic;
    m.topics_n = 1;
    m.allow_auto_topic_creation = true;
    if (!list || !web_call_any(q, API_METADATA, &m, &r)) {
        web_forget_body(q);
        return;
    }
    int16_t code = r.topics_n == 1 ? r.topics[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    const struct metadata_response_metadata_response_partition *named = NULL;
    if (code && client_retriable(code) && may_appear(q, p, &r))
        web_pause(q, produce, &(struct wait){PAUSE_MS});
    else if (code)
        web_refuse_kafka(q, q->args[0].s, code, KSTR_NULL);
    else if (!p->names_partition || (named = v2_partition(q, &r)))
        encode_and_write(q, p, list, &r, named ? named->partition_index : -1);
    if (!q->again) web_forget_body(q);
}

static void begin(struct web_request *q, bool names_partition) {
    if (!v2_begin(q) || !v3_may_change(q, q->args[0])) return;
    int format = v2_body_format(q);
    struct production *p = q->state = arena_alloc(&q->admin.arena, sizeof *p);
    *p = (struct production){.format = format == FORMAT_NONE ? FORMAT_BINARY : (enum web_format)format,
                             .names_partition = names_partition,
                             .until_ms = clock_mono_ms() + CREATION_MS};
    produce(q);
}

void v2_produce(struct web_request *q) { begin(q, false); }
void v2_produce_to_partition(struct web_request *q) { begin(q, true); }
