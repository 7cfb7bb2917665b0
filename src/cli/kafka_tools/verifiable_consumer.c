/* kafka-verifiable-consumer: org.apache.kafka.tools.VerifiableConsumer, with librdkafka. Records that are
 * available at the same time become one event, at most as many as one poll of the Java client returns. Then
 * their offsets are committed. */

#include "cli/kafka_tools/console.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/verifiable.h"
#include "cli/records/kafka.h"

enum { POLL_MS = 100, POLL_RECORDS = 500 };

/* Records of one partition that were read together. */
struct part {
    const char *topic; /* borrowed from the handle */
    int32_t partition;
    int64_t count, first, last;
};

struct consumer {
    struct tool_run *r;
    rd_kafka_t *rk;
    int64_t most, consumed; /* most -1: no limit */
    struct part parts[POLL_RECORDS];
    int parts_n;
};

/* ---- events ---- */

static void put_partitions(const char *name, const rd_kafka_topic_partition_list_t *list) {
    struct json j;
    verifiable_begin(&j, name);
    json_open_member(&j, "partitions", '[');
    for (int i = 0; i < list->cnt; i++) {
        verifiable_place(&j, kstr_of(list->elems[i].topic), list->elems[i].partition);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    verifiable_end(&j);
}

static void on_assigned(void *ctx, const rd_kafka_topic_partition_list_t *list) {
    put_partitions("partitions_assigned", list);
}

static void on_revoked(void *ctx, const rd_kafka_topic_partition_list_t *list) {
    put_partitions("partitions_revoked", list);
}

static void put_text(struct json *j, const char *key, const void *bytes, size_t n) {
    json_str(j, key, bytes ? (struct kstr){bytes, (int32_t)n} : KSTR_NULL);
}

static void put_record(const rd_kafka_message_t *m) {
    struct json j;
    verifiable_begin(&j, "record_data");
    put_text(&j, "key", m->key, m->key_len);
    put_text(&j, "value", m->payload, m->len);
    json_text(&j, "topic", rdk()->topic_name(m->rkt));
    json_int(&j, "partition", m->partition);
    json_int(&j, "offset", m->offset);
    verifiable_end(&j);
}

static void put_consumed(const struct consumer *c, int64_t count) {
    struct json j;
    verifiable_begin(&j, "records_consumed");
    json_int(&j, "count", count);
    json_open_member(&j, "partitions", '[');
    for (int i = 0; i < c->parts_n; i++) {
        const struct part *p = &c->parts[i];
        verifiable_place(&j, kstr_of(p->topic), p->partition);
        json_int(&j, "count", p->count);
        json_int(&j, "minOffset", p->first);
        json_int(&j, "maxOffset", p->last);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    verifiable_end(&j);
}

/* ---- reading ---- */

static struct part *part_of(struct consumer *c, const rd_kafka_message_t *m) {
    const char *topic = rdk()->topic_name(m->rkt);
    for (int i = 0; i < c->parts_n; i++)
        if (c->parts[i].partition == m->partition && !strcmp(c->parts[i].topic, topic)) return &c->parts[i];
    c->parts[c->parts_n] = (struct part){topic, m->partition, 0, m->offset, m->offset};
    return &c->parts[c->parts_n++];
}

/* Takes the record, unless the limit is reached. */
static void consume_record(struct consumer *c, const rd_kafka_message_t *m) {
    if (c->most >= 0 && c->consumed >= c->most) return;
    struct part *p = part_of(c, m);
    p->count++;
    p->last = m->offset;
    c->consumed++;
    if (tool_has(c->r, "verbose")) put_record(m);
}

static void commit(struct consumer *c) {
    rd_kafka_topic_partition_list_t *list = rdk()->topic_partition_list_new(c->parts_n);
    struct json j;
    for (int i = 0; i < c->parts_n; i++)
        rdk()->topic_partition_list_add(list, c->parts[i].topic, c->parts[i].partition)->offset =
            c->parts[i].last + 1;
    rd_kafka_resp_err_t err = rdk()->commit(c->rk, list, 0);
    verifiable_begin(&j, "offsets_committed");
    json_open_member(&j, "offsets", '[');
    for (int i = 0; i < list->cnt; i++) {
        verifiable_place(&j, kstr_of(list->elems[i].topic), list->elems[i].partition);
        json_int(&j, "offset", list->elems[i].offset);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    if (err) json_text(&j, "error", rdk()->err2str(err));
    json_bool(&j, "success", !err);
    verifiable_end(&j);
    rdk()->topic_partition_list_destroy(list);
}

/* false: a batch is damaged; r->why. */
static bool consume(struct consumer *c) {
    bool is_damage = false;
    while (!is_damage && (c->most < 0 || c->consumed < c->most) && !kafka_interrupted()) {
        rd_kafka_message_t *m = rdk()->consumer_poll(c->rk, POLL_MS);
        int64_t count = 0;
        c->parts_n = 0;
        for (; m; m = count < POLL_RECORDS && !is_damage ? rdk()->consumer_poll(c->rk, 0) : NULL) {
            if (!m->err) {
                consume_record(c, m);
                count++;
            }
            is_damage = kafka_is_damage(m, c->r->why, sizeof c->r->why);
            rdk()->message_destroy(m);
        }
        if (!count) continue;
        put_consumed(c, count);
        if (!tool_has(c->r, "enable-autocommit")) commit(c);
    }
    return !is_damage;
}

/* ---- the tool ---- */

/* Converts the name of a Java class to that of an assignor; other names stay as they are. */
static const char *assignor(const char *class) {
    static const char *const known[][2] = {
        {"org.apache.kafka.clients.consumer.RangeAssignor", "range"},
        {"org.apache.kafka.clients.consumer.RoundRobinAssignor", "roundrobin"},
        {"org.apache.kafka.clients.consumer.CooperativeStickyAssignor", "cooperative-sticky"}};
    for (int i = 0; i < 3; i++)
        if (!strcmp(class, known[i][0])) return known[i][1];
    return class;
}

static bool configure(struct tool_run *r, rd_kafka_conf_t *conf) {
    const char *strategy = tool_get(r, "assignment-strategy"), *session = tool_get(r, "session-timeout"),
               *instance = tool_get(r, "group-instance-id"), *reset = tool_get(r, "reset-policy");
    return console_set(r, conf, "log_level", "0") &&
           console_set(r, conf, "isolation.level", "read_uncommitted") &&
           console_configure(r, conf, NULL, "consumer.config") &&
           console_set(r, conf, "partition.assignment.strategy", strategy ? assignor(strategy) : "range") &&
           (!session || console_set(r, conf, "session.timeout.ms", session)) &&
           (!instance || console_set(r, conf, "group.instance.id", instance)) &&
           console_set(r, conf, "group.id", tool_get(r, "group-id")) &&
           console_set(r, conf, "bootstrap.servers", tool_get(r, "bootstrap-server")) &&
           console_set(r, conf, "enable.auto.commit", tool_has(r, "enable-autocommit") ? "true" : "false") &&
           console_set(r, conf, "auto.offset.reset",
                       !reset                   ? "earliest"
                       : !strcmp(reset, "none") ? "error"
                                                : reset);
}

static bool run(struct tool_run *r) {
    struct consumer *c = tool_array(r, 1, sizeof *c);
    struct console_rebalance callbacks = {on_assigned, on_revoked, NULL};
    const char *protocol = tool_get(r, "group-protocol");
    if (!tool_required(r, "bootstrap-server topic group-id")) return false;
    if (protocol && strcasecmp(protocol, "classic") != 0)
        return tool_fail(r, "--group-protocol %s: only classic is supported", protocol);
    if (!verifiable_old(r, "consumer.config")) return false;
    rd_kafka_conf_t *conf = rdk()->conf_new();
    console_rebalances(conf, &callbacks);
    *c = (struct consumer){.r = r, .most = tool_number(r, "max-messages", -1)};
    if (!(c->rk = console_open(r, RD_KAFKA_CONSUMER, conf, configure(r, conf)))) return false;
    kafka_catch_signals();
    verifiable_event("startup_complete");
    struct console_topics topics;
    bool ok = console_subscribe(r, &topics, c->rk, tool_get(r, "topic"), NULL);
    console_unsubscribe(&topics);
    if (ok) ok = consume(c);
    bool asked = kafka_interrupted();
    if (asked) verifiable_event("shutdown_requested");
    kafka_close_consumer(c->rk);
    verifiable_event("shutdown_complete");
    if (!asked) verifiable_event("shutdown_requested");
    kafka_destroy_consumer(c->rk);
    return ok;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"topic", TOOL_TEXT, "topic", "the topic"},
    {"group-protocol", TOOL_TEXT, "protocol", "classic"},
    {"group-remote-assignor", TOOL_TEXT, "assignor", "accepted, not used"},
    {"group-id", TOOL_TEXT, "group", "the group"},
    {"group-instance-id", TOOL_TEXT, "instance", "a static member"},
    {"max-messages", TOOL_INT, "number", "how many records; -1: until it is stopped"},
    {"session-timeout", TOOL_INT, "ms", "of the member"},
    {"verbose", TOOL_FLAG, NULL, "a line for each record"},
    {"enable-autocommit", TOOL_FLAG, NULL, "let the client commit"},
    {"reset-policy", TOOL_TEXT, "policy", "earliest, latest or none"},
    {"assignment-strategy", TOOL_TEXT, "class", "org.apache.kafka.clients.consumer.RangeAssignor"},
    {"consumer.config", TOOL_TEXT, "file", "the old name of --command-config"},
    {0},
};
static const struct tool tool = {"verifiable-consumer",
                                 "This tool consumes messages from a specific topic and emits consumer "
                                 "events (e.g. group rebalances, received "
                                 "messages, and offsets committed) as JSON objects to STDOUT.",
                                 options, .argparse = true};

int kafka_verifiable_consumer_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
