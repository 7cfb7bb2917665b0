#include "node/server/observe/endpoints/report.h"

#include <string.h>

#include "base/log_ring.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/observe/history/recorder.h"
#include "node/server/node.h"

enum { TEXT_MAX = 1 << 20, SAMPLE_MAX = 512, PIECE = 4096 };

/* The labels whose values the node chooses itself. */
static const char *const own_labels[] = {"request",           "error",   "version",     "le",
                                         "listener",          "state",   "cause",       "protocol",
                                         "delayedOperation",  "ackType", "featureName", "fetcherType",
                                         "network_processor", "outcome", "role",        "service",
                                         "clientid",          "clientId"};

static bool is_own_label(struct kstr name) {
    for (size_t i = 0; i < sizeof own_labels / sizeof *own_labels; i++)
        if (kstr_is(name, own_labels[i])) return true;
    return false;
}

static bool has_only_own_labels(const char *sample) {
    for (const char *at = strchr(sample, '{'); at; at = strchr(at, ',')) {
        at++;
        if (!is_own_label((struct kstr){at, (int32_t)strcspn(at, "=")})) return false;
    }
    return true;
}

/* These compare two scrapes, and a report has only one. */
static bool is_rate(const char *sample) {
    return strstr(sample, "idlepercent") || strstr(sample, "idle_ratio") || strstr(sample, "_rate") ||
           strstr(sample, "_latency");
}

static void add_metrics(struct node *node, struct strbuf *out) {
    struct scrape_memory memory;
    scrape_memory_init(&memory);
    struct scrape *scrape = scrape_new(node, &memory, (struct scrape_options){0});

    char piece[PIECE], line[SAMPLE_MAX + 1];
    size_t len = 0;
    for (size_t n; (n = scrape_read(scrape, piece, sizeof piece));)
        for (size_t i = 0; i < n; i++) {
            if (piece[i] != '\n') {
                if (len < SAMPLE_MAX) line[len++] = piece[i];
                continue;
            }
            line[len] = 0;
            if (len < SAMPLE_MAX && *line != '#' && !is_rate(line) && has_only_own_labels(line))
                strbuf_addf(out, "%s\n", line);
            len = 0;
        }

    scrape_free(scrape);
    scrape_memory_free(&memory);
}

bool report_fill(struct node *node, struct arena *arena, struct describe_history_response *out) {
    struct strbuf text;
    strbuf_init(&text, TEXT_MAX);
    out->release = KSTR(OTTLA_VERSION);

    log_ring_read(log_recent(), &text);
    out->log.p = (const uint8_t *)arena_strndup(arena, strbuf_str(&text), text.len);
    out->log.len = (int32_t)text.len;

    strbuf_reset(&text);
    if (recorder_begin_report(node->recorder)) {
        add_metrics(node, &text);
        recorder_end_report(node->recorder);
    }
    out->metrics.p = (const uint8_t *)arena_strndup(arena, strbuf_str(&text), text.len);
    out->metrics.len = (int32_t)text.len;

    strbuf_free(&text);
    return out->log.p && out->metrics.p;
}
