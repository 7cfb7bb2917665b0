/* ottla cluster health. Advice is for the operator, so --wait does not wait until it is followed. */
#include <stdio.h>

#include "base/io/clock.h"
#include "cli/admin.h"
#include "cli/manage/cluster.h"
#include "cli/output.h"
#include "client/admin/health.h"

enum { PAUSE_MS = 500, LINES_MAX = 16 << 20 };

struct report {
    int32_t said[HEALTH_SEVERITIES];
    struct strbuf lines[HEALTH_SEVERITIES];
    struct json j; /* the same, as JSON */
};

static void add_problem(void *ctx, enum health_severity severity, const char *problem) {
    struct report *r = ctx;
    r->said[severity]++;
    strbuf_addf(&r->lines[severity], "%-7s  %s\n", health_severities[severity], problem);
    json_open(&r->j, '{');
    json_text(&r->j, "severity", health_severities[severity]);
    json_text(&r->j, "problem", problem);
    json_close(&r->j, '}');
}

static void say_again(const char *why) { fprintf(stderr, "%s; asking again until it answers\n", why); }

static void free_report(struct report *r) {
    for (int i = 0; i < HEALTH_SEVERITIES; i++) strbuf_free(&r->lines[i]);
    strbuf_free(&r->j.out);
}

static int make_report(struct admin *a, struct health_watch *w, struct report *r) {
    free_report(r);
    *r = (struct report){0};
    for (int i = 0; i < HEALTH_SEVERITIES; i++) strbuf_init(&r->lines[i], LINES_MAX);
    json_init(&r->j);
    json_open(&r->j, '[');
    arena_reset(&a->arena);
    int status = health_look(a, w, add_problem, r);
    json_close(&r->j, ']');
    return status;
}

int cluster_health(struct cli *c) {
    int64_t wait = cli_number(c, "wait", 0, INT32_MAX, 0);
    struct health_watch w = {.waits = wait > 0, .end = clock_mono_ms() + wait * 1000, .again = say_again};
    struct report r = {0};
    struct admin a;
    int status = admin_begin(c, &a);
    while (!status) {
        status = make_report(&a, &w, &r);
        if (r.said[HEALTH_ERROR] + r.said[HEALTH_WARNING] == 0 || clock_mono_ms() >= w.end) break;
        clock_sleep_ms(PAUSE_MS);
    }
    if (!status && c->json)
        json_print(&r.j);
    else if (!status)
        printf("%s%s%s%s", r.said[HEALTH_ERROR] + r.said[HEALTH_WARNING] ? "" : "healthy\n",
               strbuf_str(&r.lines[HEALTH_ERROR]), strbuf_str(&r.lines[HEALTH_WARNING]),
               strbuf_str(&r.lines[HEALTH_ADVICE]));
    if (!status && (r.said[HEALTH_ERROR] || (wait && r.said[HEALTH_WARNING]))) status = CLI_FAILED;
    free_report(&r);
    admin_end(&a);
    return status;
}
