/* kafka-verifiable-producer: org.apache.kafka.tools.VerifiableProducer, with librdkafka. Prints a line of
 * JSON for each record, whether it was acknowledged or not. */
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/perf.h"
#include "cli/kafka_tools/verifiable.h"
#include "cli/records/kafka.h"

enum { FLUSH_MS = 100 };

struct producer {
    struct tool_run *r;
    rd_kafka_t *rk;
    const char *topic;
    int64_t sent, acked, start_ms, created_ms; /* created_ms -1: use the time of sending */
    int64_t keys, key;                         /* for --repeating-keys; keys -1: no keys */
};

/* A record that waits for its acknowledgement. */
struct sent {
    char *key; /* NULL: none */
    char value[];
};

static void put_result(struct producer *p, const struct sent *s, const rd_kafka_message_t *m, int err) {
    struct json j;
    verifiable_begin(&j, err ? "producer_send_error" : "producer_send_success");
    json_text(&j, "key", s->key);
    json_text(&j, "value", s->value);
    json_text(&j, "topic", p->topic);
    if (err) {
        json_text(&j, "exception", "class org.apache.kafka.common.KafkaException");
        json_text(&j, "message", rdk()->err2str((rd_kafka_resp_err_t)err));
    } else {
        json_int(&j, "partition", m->partition);
        json_int(&j, "offset", m->offset);
        p->acked++;
    }
    verifiable_end(&j);
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    struct sent *s = m->_private;
    put_result(opaque, s, m, m->err);
    free(s->key);
    free(s);
}

static bool send_one(struct producer *p, int64_t i) {
    char value[50];
    const char *prefix = tool_get(p->r, "value-prefix");
    size_t n = (size_t)snprintf(value, sizeof value, "%s%s%lld", prefix ? prefix : "", prefix ? "." : "",
                                (long long)i);
    struct sent *s = xmalloc(sizeof *s + n + 1);
    memcpy(s->value, value, n + 1);
    s->key = p->keys < 0 ? NULL : xasprintf("%lld", (long long)p->key++);
    if (p->key == p->keys) p->key = 0;
    rd_kafka_vu_t v[] = {{.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = p->topic},
                         {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
                         {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {s->key, s->key ? strlen(s->key) : 0}},
                         {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {s->value, n}},
                         {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = s},
                         {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = p->created_ms}};
    if (p->created_ms >= 0) p->created_ms += clock_wall_ms() - p->start_ms;
    p->sent++;
    if (console_send(p->r, p->rk, v, p->created_ms < 0 ? 5 : 6)) return true;
    free(s->key);
    free(s);
    return false;
}

static void put_summary(const struct producer *p) {
    struct json j;
    int64_t ms = clock_wall_ms() - p->start_ms;
    verifiable_begin(&j, "tool_data");
    json_int(&j, "sent", p->sent);
    json_int(&j, "acked", p->acked);
    json_int(&j, "target_throughput", tool_number(p->r, "throughput", -1));
    json_double(&j, "avg_throughput", 1000 * (double)p->acked / (double)(ms > 0 ? ms : 1));
    verifiable_end(&j);
}

static bool produce(struct producer *p) {
    int64_t most = tool_number(p->r, "max-messages", -1);
    bool ok = true;
    p->start_ms = clock_wall_ms();
    struct perf_pace pace = {(double)tool_number(p->r, "throughput", -1), p->start_ms};
    verifiable_event("startup_complete");
    for (int64_t i = 0; ok && (most < 0 || i < most) && !kafka_interrupted(); i++) {
        perf_wait(&pace, p->rk, i);
        if (!kafka_interrupted()) ok = send_one(p, i);
    }
    while (rdk()->flush(p->rk, FLUSH_MS) == RD_KAFKA_RESP_ERR__TIMED_OUT) continue;
    verifiable_event("shutdown_complete");
    put_summary(p);
    return ok;
}

static bool configure(struct producer *p, rd_kafka_conf_t *conf) {
    struct tool_run *r = p->r;
    const char *acks = tool_get(r, "acks");
    rdk()->conf_set_dr_msg_cb(conf, on_delivery);
    rdk()->conf_set_opaque(conf, p);
    return console_set(r, conf, "log_level", "0") && console_set(r, conf, "partitioner", "murmur2_random") &&
           console_set(r, conf, "acks", acks ? acks : "-1") && console_set(r, conf, "retries", "0") &&
           console_set(r, conf, "bootstrap.servers", tool_get(r, "bootstrap-server")) &&
           console_configure(r, conf, NULL, "producer.config");
}

static bool run(struct tool_run *r) {
    struct producer p = {.r = r,
                         .topic = tool_get(r, "topic"),
                         .created_ms = tool_number(r, "message-create-time", -1),
                         .keys = tool_number(r, "repeating-keys", -1)};
    int64_t acks = tool_number(r, "acks", -1);
    if (!tool_required(r, "topic bootstrap-server")) return false;
    if (acks < -1 || acks > 1)
        return tool_usage(r, "argument --acks: invalid choice: '%lld'", (long long)acks);
    if (!verifiable_old(r, "producer.config")) return false;
    rd_kafka_conf_t *conf = rdk()->conf_new();
    if (!(p.rk = console_open(r, RD_KAFKA_PRODUCER, conf, configure(&p, conf)))) return false;
    kafka_catch_signals();
    bool ok = produce(&p);
    rdk()->destroy(p.rk);
    return ok;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"topic", TOOL_TEXT, "topic", "the topic"},
    {"max-messages", TOOL_INT, "number", "how many records; -1: until it is stopped"},
    {"throughput", TOOL_INT, "number", "at most this many records per second"},
    {"acks", TOOL_INT, "acks", "0, 1 or -1"},
    {"producer.config", TOOL_TEXT, "file", "the old name of --command-config"},
    {"message-create-time", TOOL_LONG, "ms", "timestamp of the first record"},
    {"value-prefix", TOOL_INT, "number", "in front of each value, with a dot"},
    {"repeating-keys", TOOL_INT, "number", "keys from 0 up to this, repeating"},
    {0},
};
static const struct tool tool = {
    "verifiable-producer",
    "This tool produces increasing integers to the specified topic and prints JSON metadata to stdout on "
    "each "
    "\"send\" request, making externally visible which messages have been acked and which have not.",
    options, .argparse = true};

int kafka_verifiable_producer_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
