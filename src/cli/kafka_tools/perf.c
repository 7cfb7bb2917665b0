#include "cli/kafka_tools/perf.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/io/clock.h"
#include "cli/records/kafka.h"

enum { WAIT_MS = 100 };

void perf_wait(const struct perf_pace *p, rd_kafka_t *rk, int64_t n) {
    while (p->rate >= 0 && n > 0 && !kafka_interrupted()) {
        double due_ms = p->rate > 0 ? (double)n * 1000 / p->rate : 1e15;
        double left = due_ms - (double)(clock_wall_ms() - p->start_ms);
        if (left <= 0) return;
        rdk()->poll(rk, left < WAIT_MS ? (int)left + 1 : WAIT_MS);
    }
}

/* ---- times ---- */

static int pattern_number(char letter, const struct tm *t, int64_t ms) {
    switch (letter) {
    case 'y': return t->tm_year + 1900;
    case 'M': return t->tm_mon + 1;
    case 'd': return t->tm_mday;
    case 'H': return t->tm_hour;
    case 'h': return t->tm_hour % 12 ? t->tm_hour % 12 : 12;
    case 'm': return t->tm_min;
    case 's': return t->tm_sec;
    default: return (int)(ms % 1000);
    }
}

const char *perf_date(const char *pattern, int64_t ms, char text[100]) {
    time_t seconds = (time_t)(ms / 1000);
    struct tm t;
    size_t n = 0;
    bool quoted = false;
    localtime_r(&seconds, &t);
    for (const char *p = pattern; *p && n < 80;) {
        int width = (int)strspn(p, (char[]){*p, 0});
        if (*p == '\'') {
            quoted = width % 2 ? !quoted : quoted;
            for (int i = 0; i < width / 2 && n < 80; i++) text[n++] = '\'';
        } else if (!quoted && *p == 'a')
            n += (size_t)snprintf(text + n, 20, "%s", t.tm_hour < 12 ? "AM" : "PM");
        else if (!quoted && strchr("yMdHhmsS", *p)) {
            int v = pattern_number(*p, &t, ms);
            if (*p == 'y' && width == 2) v %= 100;
            n += (size_t)snprintf(text + n, 20, "%0*d", width < 12 ? width : 12, v);
        } else
            for (int i = 0; i < width && n < 80; i++) text[n++] = *p;
        p += width;
    }
    text[n] = 0;
    return text;
}

/* ---- options of both consumers ---- */

bool perf_check(struct tool_run *r) {
    if (tool_has(r, "messages") == tool_has(r, "num-records"))
        return tool_usage(r, "Exactly one of the following arguments is required: [messages], [num-records]");
    if (!tool_excludes(r, "consumer.config", "command-config")) return false;
    if (tool_has(r, "messages")) puts("Warning: --messages is deprecated. Use --num-records instead.");
    if (tool_has(r, "consumer.config"))
        puts("Warning: --consumer.config is deprecated. Use --command-config instead.");
    return true;
}

bool perf_options(struct tool_run *r, struct perf_options *o) {
    const char *format = tool_get(r, "date-format");
    *o = (struct perf_options){.records =
                                   tool_number(r, tool_has(r, "messages") ? "messages" : "num-records", 0),
                               .timeout_ms = tool_number(r, "timeout", 10000),
                               .interval_ms = tool_number(r, "reporting-interval", 5000),
                               .details = tool_has(r, "show-detailed-stats"),
                               .date_format = format ? format : "yyyy-MM-dd HH:mm:ss:SSS"};
    return o->interval_ms > 0 || tool_fail(r, "Reporting interval must be greater than 0.");
}

void perf_warn(const struct perf_options *o, int64_t records) {
    if (records < o->records)
        printf("WARNING: Exiting before consuming the expected number of records: timeout (%lld ms) "
               "exceeded. You can use the --timeout option to increase the timeout.\n",
               (long long)o->timeout_ms);
}
