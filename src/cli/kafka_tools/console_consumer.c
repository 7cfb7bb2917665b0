/* kafka-console-consumer: org.apache.kafka.tools.consumer.ConsoleConsumer on librdkafka. */
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/random.h"
#include "cli/kafka_tools/console_format.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/records/kafka.h"

enum { POLL_MS = 100, HEADERS_MAX = 1000 };

static const struct console_properties consumer = {"command-property", "consumer-property"};

/* Prints one record with the formatter. */
static bool print_message(struct tool_run *r, const struct console_format *f, const rd_kafka_message_t *m) {
    struct record_header headers[HEADERS_MAX];
    rd_kafka_headers_t *list;
    rd_kafka_timestamp_type_t type;
    const char *name;
    const void *value;
    size_t n;
    struct console_record c = {.offset = m->offset,
                               .partition = m->partition,
                               .delivery = -1,
                               .key = m->key,
                               .key_len = m->key_len,
                               .value = m->payload,
                               .value_len = m->len,
                               .headers = headers};
    c.timestamp = rdk()->message_timestamp(m, &type);
    if (type != RD_KAFKA_TIMESTAMP_NOT_AVAILABLE)
        c.time_type = type == RD_KAFKA_TIMESTAMP_CREATE_TIME ? "CreateTime" : "LogAppendTime";
    if (rdk()->message_headers(m, &list)) list = NULL;
    while (list && c.headers_n < HEADERS_MAX &&
           !rdk()->header_get_all(list, (size_t)c.headers_n, &name, &value, &n))
        headers[c.headers_n++] = (struct record_header){
            .key = name, .key_len = (int32_t)strlen(name), .value = value, .value_len = (int32_t)n};
    return console_format_print(r, f, &c);
}

/* ---- reading ---- */

/* How long to wait for the next record, in ms; -1: forever. */
static int64_t timeout_of(const struct tool_run *r) {
    int64_t ms = tool_number(r, "timeout-ms", -1);
    return ms < 0 ? -1 : ms;
}

/* Returns how many records were read. *ok false: a record cannot be read or printed; r->why. */
static long consume(struct tool_run *r, struct console_topics *t, const struct console_format *f, bool *ok) {
    int64_t most = tool_number(r, "max-messages", -1), timeout = timeout_of(r), last = clock_mono_ms();
    long n = 0;
    while (*ok && (most < 0 || n < most) && !kafka_interrupted()) {
        rd_kafka_message_t *m = console_poll(t, POLL_MS);
        if (m && !m->err) {
            *ok = print_message(r, f, m) || tool_has(r, "skip-message-on-error");
            n++;
            last = clock_mono_ms();
        } else if (m && kafka_is_damage(m, r->why, sizeof r->why)) {
            *ok = false;
        } else if (timeout >= 0 && clock_mono_ms() - last > timeout) {
            fputs("org.apache.kafka.common.errors.TimeoutException\n", stderr);
            if (m) rdk()->message_destroy(m);
            break;
        } else
            fflush(stdout);
        if (m) rdk()->message_destroy(m);
        if (ferror(stdout)) {
            fputs("Unable to write to standard out, closing consumer.\n", stderr);
            break;
        }
    }
    return n;
}

static bool start_offset(struct tool_run *r, int64_t *offset) {
    const char *text = tool_get(r, "offset");
    *offset = tool_has(r, "from-beginning") ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
    if (!text) return true;
    if (!strcasecmp(text, "earliest") || !strcasecmp(text, "latest")) {
        *offset = text[0] == 'e' || text[0] == 'E' ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
        return true;
    }
    return !cli_parse_number(text, 0, INT64_MAX, offset) ||
           tool_usage(
               r,
               "The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a "
               "non-negative long.",
               text);
}

/* Subscribes to topics, or assigns partitions. */
static bool choose(struct tool_run *r, rd_kafka_t *rk, struct console_topics *t) {
    const char *topic = tool_get(r, "topic");
    int64_t offset;
    t->rk = rk;
    if (!start_offset(r, &offset)) return false;
    if (!tool_has(r, "partition")) return console_subscribe(r, t, rk, topic, tool_get(r, "include"));
    rd_kafka_topic_partition_list_t *list = rdk()->topic_partition_list_new(1);
    rdk()->topic_partition_list_add(list, topic, (int32_t)tool_number(r, "partition", 0))->offset = offset;
    rd_kafka_resp_err_t err = rdk()->assign(rk, list);
    rdk()->topic_partition_list_destroy(list);
    return !err || tool_fail(r, "%s", rdk()->err2str(err));
}

static bool configure(struct tool_run *r, rd_kafka_conf_t *conf, rd_kafka_topic_partition_list_t *positions) {
    struct random random;
    const char *group = tool_get(r, "group"), *given = console_property(r, &consumer, "group.id");
    const char *reset = console_property(r, &consumer, "auto.offset.reset");
    if (group && given && strcmp(group, given) != 0)
        return tool_usage(
            r, "The group ids provided in different places do not match. Detected group ids: '%s', '%s'",
            group, given);
    if ((group || given) && tool_has(r, "partition"))
        return tool_usage(r, "Options group and partition cannot be specified together.");
    if (tool_has(r, "from-beginning") && reset && strcmp(reset, "earliest") != 0) {
        fprintf(stderr,
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove one "
                "option\n",
                reset);
        r->status = 1;
        return false;
    }
    random_seed(&random, clock_entropy());
    if (!group) group = given;
    const char *isolation = tool_get(r, "isolation-level");
    bool ok =
        console_set(r, conf, "client.id", "console-consumer") && console_set(r, conf, "log_level", "0") &&
        console_set(r, conf, "enable.auto.commit", group ? "true" : "false") &&
        console_set(r, conf, "isolation.level", "read_uncommitted") &&
        console_set(r, conf, "auto.offset.reset", tool_has(r, "from-beginning") ? "earliest" : "latest") &&
        console_configure(r, conf, "consumer-property", "consumer.config") &&
        console_set(r, conf, "bootstrap.servers", tool_get(r, "bootstrap-server"));
    if (ok && isolation) ok = console_set(r, conf, "isolation.level", isolation);
    if (!group) {
        group =
            arena_printf(&r->admin.arena, "console-consumer-%u", (unsigned)(random_u64(&random) % 100000));
        console_keep_positions(conf, positions);
    }
    return ok && console_set(r, conf, "group.id", group);
}

static bool read_all(struct tool_run *r, const struct console_format *f,
                     rd_kafka_topic_partition_list_t *positions) {
    rd_kafka_conf_t *conf = rdk()->conf_new();
    rd_kafka_t *rk = console_open(r, RD_KAFKA_CONSUMER, conf, configure(r, conf, positions));
    if (!rk) return false;
    kafka_catch_signals();
    struct console_topics topics = {0};
    bool ok = choose(r, rk, &topics);
    bool chosen = ok;
    long n = ok ? consume(r, &topics, f, &ok) : 0;
    console_unsubscribe(&topics);
    kafka_close_consumer(rk);
    kafka_destroy_consumer(rk);
    fflush(stdout);
    if (chosen) fprintf(stderr, "Processed a total of %ld messages\n", n);
    return ok;
}

/* ---- the tool ---- */

static bool check(struct tool_run *r) {
    if (tool_has(r, "topic") == tool_has(r, "include"))
        return tool_usage(r, "Exactly one of the following arguments is required: [topic], [include]");
    if (tool_has(r, "partition")) {
        if (!tool_has(r, "topic")) return tool_usage(r, "The topic is required when partition is specified.");
        if (tool_has(r, "from-beginning") && tool_has(r, "offset"))
            return tool_usage(r, "Options from-beginning and offset cannot be specified together.");
    } else if (tool_has(r, "offset"))
        return tool_usage(r, "The partition is required when offset is specified.");
    if (!tool_required(r, "bootstrap-server")) return false;
    return console_old(r, "command-property", "consumer-property") &&
           console_old(r, "command-config", "consumer.config");
}

static bool run(struct tool_run *r) {
    struct console_format f = {0};
    if (!check(r)) return false;
    rd_kafka_topic_partition_list_t *positions = rdk()->topic_partition_list_new(1);
    bool ok = console_format_begin(r, &f) && read_all(r, &f, positions);
    rdk()->topic_partition_list_destroy(positions);
    console_format_end(&f);
    if (tool_has(r, "enable-systest-events")) puts("shutdown_complete");
    return ok;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"topic", TOOL_TEXT, "topic", "the topic"},
    {"include", TOOL_TEXT, "regex", "topics by a regular expression"},
    {"partition", TOOL_INT, "partition", "one partition"},
    {"offset", TOOL_TEXT, "offset", "where to start in the partition: an offset, earliest or latest"},
    {"consumer-property", TOOL_TEXT, "key=value", "the old name of --command-property"},
    {"command-property", TOOL_TEXT, "key=value", "a property of the consumer; may be repeated"},
    {"consumer.config", TOOL_TEXT, "file", "the old name of --command-config"},
    CONSOLE_FORMAT_OPTIONS,
    {"from-beginning", TOOL_FLAG, NULL, "start with the first record"},
    {"max-messages", TOOL_INT, "number", "stop after this many records"},
    {"timeout-ms", TOOL_LONG, "ms", "stop when no record has arrived for this long"},
    {"skip-message-on-error", TOOL_FLAG, NULL, "continue after a record that cannot be printed"},
    {"isolation-level", TOOL_TEXT, "level", "read_uncommitted or read_committed"},
    {"group", TOOL_TEXT, "group", "the group"},
    {"enable-systest-events", TOOL_FLAG, NULL, "print shutdown_complete at the end"},
    {0},
};
static const struct tool tool = {
    "kafka-console-consumer",
    "This tool helps to read data from Kafka topics and outputs it to standard output.", options};

int kafka_console_consumer_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
