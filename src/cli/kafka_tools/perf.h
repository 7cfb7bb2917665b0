/* Private to the performance and verifiable tools: pacing, statistics and the format of times. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_PERF_H
#define OTTLA_CLI_KAFKA_TOOLS_PERF_H

#include "cli/kafka_tools/console.h"

/* Limits how many records are sent each second, and polls while it waits. */
struct perf_pace {
    double rate; /* below 0: no limit; 0: only the first record is sent */
    int64_t start_ms;
};
/* Call this before record n, counted from 0. It returns early after a signal. */
void perf_wait(const struct perf_pace *p, rd_kafka_t *rk, int64_t n);

/* Formats a time by a pattern of java.text.SimpleDateFormat: y M d H h m s S a, and text in quotes. */
const char *perf_date(const char *pattern, int64_t ms, char text[100]);

/* Shared by consumer-perf-test and share-consumer-perf-test: what was read in total, and until the last
 * report. */
struct perf_read {
    int64_t records, bytes, start_ms;
    int64_t last_records, last_bytes, last_ms;
};
#define PERF_MB (1024.0 * 1024.0)

/* The options of both, in the order in which they are checked. `done` does the checks after the first
 * ones. */
#define PERF_CONSUMER_OPTIONS                                                                                \
    TOOL_CONNECTION, {"topic", TOOL_TEXT, "topic", "the topic"}, {"group", TOOL_TEXT, "group", "the group"}, \
        {"fetch-size", TOOL_INT, "bytes", "bytes of a fetch"},                                               \
        {"command-property", TOOL_TEXT, "key=value", "a property of the consumer; may be repeated"},         \
        {"socket-buffer-size", TOOL_INT, "bytes", "of the socket"},                                          \
        {"consumer.config", TOOL_TEXT, "file", "the old name of --command-config"},                          \
        {"print-metrics", TOOL_FLAG, NULL, "accepted; there are none"},                                      \
        {"show-detailed-stats", TOOL_FLAG, NULL, "a line each --reporting-interval"},                        \
        {"timeout", TOOL_OPTIONAL, "ms", "stop when no record has arrived for this long"},                   \
        {"messages", TOOL_LONG, "count", "the old name of --num-records"},                                   \
        {"num-records", TOOL_LONG, "count", "how many records"},                                             \
        {"reporting-interval", TOOL_LONG, "ms", "between the lines of --show-detailed-stats"},               \
        {"date-format", TOOL_TEXT, "pattern", "of times, as java.text.SimpleDateFormat"}, {                  \
        "hide-header", TOOL_FLAG, NULL, "without the first line"                                             \
    }

/* The values of these options. */
struct perf_options {
    int64_t records, timeout_ms, interval_ms;
    bool details;
    const char *date_format;
};
/* Checks the options of both, and prints the heading. false: wrong usage. */
bool perf_check(struct tool_run *r);
/* false: r->why. */
bool perf_options(struct tool_run *r, struct perf_options *o);
/* Prints "WARNING: …" if fewer records were read than requested. */
void perf_warn(const struct perf_options *o, int64_t records);

#endif
