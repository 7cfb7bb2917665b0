/* kafka-console-share-consumer: org.apache.kafka.tools.consumer.ConsoleShareConsumer, with ottla's own
 * client. Acknowledges each record after printing it. Records beyond --max-messages are released. */
#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "cli/kafka_tools/console_format.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/share_tool.h"
#include "cli/records/kafka.h"
#include "cli/records/share_consumer.h"

enum { POLL_MS = 500, HEADERS_MAX = 1000 };

static const struct console_properties consumer = {"command-property", "consumer-property"};

static bool print_record(struct tool_run *r, const struct console_format *f, const struct share_record *s) {
    struct record_header headers[HEADERS_MAX];
    const struct record *m = &s->record;
    const uint8_t *at = m->headers;
    int32_t left = m->header_count;
    struct console_record c = {.offset = m->offset,
                               .timestamp = m->timestamp,
                               .partition = s->partition,
                               .delivery = s->deliveries,
                               .time_type = s->time_type,
                               .key = m->key,
                               .key_len = (size_t)(m->key ? m->key_len : 0),
                               .value = m->value,
                               .value_len = (size_t)(m->value ? m->value_len : 0),
                               .headers = headers};
    while (c.headers_n < HEADERS_MAX &&
           record_next_header(&at, m->headers + m->headers_len, &left, &headers[c.headers_n]))
        c.headers_n++;
    return console_format_print(r, f, &c);
}

/* Prints at most `most` of the records that were read; returns how many. *ok false: r->why. */
static int64_t print_some(struct tool_run *r, const struct console_format *f, struct share_consumer *c,
                          int64_t most, bool *ok) {
    int8_t decision = tool_has(r, "reject")    ? SHARE_REJECT
                      : tool_has(r, "release") ? SHARE_RELEASE
                                               : SHARE_ACCEPT;
    int64_t n = 0;
    for (int i = 0; i < c->records.n && *ok && (most < 0 || n < most); i++, n++) {
        bool printed = print_record(r, f, &c->records.at[i]);
        *ok = printed || tool_has(r, "reject-message-on-error");
        if (*ok) *c->records.at[i].decision = printed ? decision : SHARE_REJECT;
    }
    fflush(stdout);
    return n;
}

static int64_t consume(struct tool_run *r, const struct console_format *f, struct share_consumer *c,
                       bool *ok) {
    int64_t most = tool_number(r, "max-messages", -1), timeout = tool_number(r, "timeout-ms", -1), n = 0;
    int64_t last = clock_mono_ms();
    while (*ok && (most < 0 || n < most) && !kafka_interrupted() && !ferror(stdout)) {
        int64_t left = timeout < 0 ? POLL_MS : last + timeout - clock_mono_ms();
        int got = share_poll(c, left < 0 ? 0 : left < POLL_MS ? left : POLL_MS);
        if (got < 0) {
            if (got == OE_CORRUPT)
                *ok = tool_fail(r, "%s", c->why);
            else
                fprintf(stderr, "%s\n", c->why);
            break;
        }
        if (got) {
            n += print_some(r, f, c, most < 0 ? -1 : most - n, ok);
            if (share_commit(c)) fprintf(stderr, "%s\n", c->why);
            last = clock_mono_ms();
        } else if (timeout >= 0 && clock_mono_ms() - last > timeout) {
            fputs("org.apache.kafka.common.errors.TimeoutException\n", stderr);
            break;
        }
    }
    if (ferror(stdout)) fputs("Unable to write to standard out, closing consumer.\n", stderr);
    return n;
}

static bool check(struct tool_run *r) {
    if (!tool_has(r, "topic")) return tool_usage(r, "--topic is a required argument");
    if (!tool_required(r, "bootstrap-server")) return false;
    if (tool_has(r, "reject") && tool_has(r, "release"))
        return tool_usage(r, "At most one of --reject and --release may be specified.");
    return console_old(r, "command-property", "consumer-property") &&
           console_old(r, "command-config", "consumer-config");
}

static bool run(struct tool_run *r) {
    struct console_format f = {0};
    struct share_consumer c;
    bool ok = check(r);
    if (!ok) return false;
    const char *group =
        share_tool_group(r, console_property(r, &consumer, "group.id"), "console-share-consumer");
    ok = group && console_format_begin(r, &f) && share_tool_open(r, &c, group);
    if (ok) {
        kafka_catch_signals();
        int64_t n = consume(r, &f, &c, &ok);
        share_close(&c);
        fprintf(stderr, "Processed a total of %lld messages\n", (long long)n);
        if (tool_has(r, "enable-systest-events")) puts("shutdown_complete");
    }
    console_format_end(&f);
    return ok;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"topic", TOOL_TEXT, "topic", "the topic"},
    {"group", TOOL_TEXT, "group", "the share group; console-share-consumer without it"},
    {"consumer-property", TOOL_TEXT, "key=value", "the old name of --command-property"},
    {"command-property", TOOL_TEXT, "key=value", "a property of the consumer: group.id"},
    {"consumer-config", TOOL_TEXT, "file", "the old name of --command-config"},
    CONSOLE_FORMAT_OPTIONS,
    {"max-messages", TOOL_INT, "number", "stop after this many records"},
    {"timeout-ms", TOOL_INT, "ms", "stop when no record has arrived for this long"},
    {"reject", TOOL_FLAG, NULL, "reject the records"},
    {"release", TOOL_FLAG, NULL, "give the records back"},
    {"reject-message-on-error", TOOL_FLAG, NULL, "reject a record that cannot be printed, and continue"},
    {"enable-systest-events", TOOL_FLAG, NULL, "print shutdown_complete at the end"},
    {0},
};
static const struct tool tool = {
    "kafka-console-share-consumer",
    "This tool helps to read data from Kafka topics using share groups and outputs it to standard output.",
    options};

int kafka_console_share_consumer_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
