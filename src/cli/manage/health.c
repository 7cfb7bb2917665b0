/* ottla cluster health. --wait is for rolling restarts, so it waits only for what a restart can disturb. */
#include <stdio.h>

#include "base/io/clock.h"
#include "cli/admin.h"
#include "cli/manage/cluster.h"
#include "cli/manage/findings.h"
#include "cli/output.h"
#include "services/health/verdict.h"

enum { PAUSE_MS = 500, CHECKS_FOR_UNKNOWNS = 4 };

static int inspect(struct inspection *in, struct verdict *verdict) {
    arena_reset(&in->admin->arena);
    int status = inspection_run(in);
    if (!status) status = verdict_of(in, verdict);
    inspection_free(in);
    return status;
}

/* Groups and connectors take long and decide nothing here, so only the survey that is printed has them. A
 * failure does not end the wait: the user may be waiting for this very node. */
static int await_nodes(struct cli *c, struct admin *a, int64_t end_ms, struct verdict *verdict) {
    struct restart_wait wait = {0};
    bool was_ready = false, has_reported = false;
    int checks_left = CHECKS_FOR_UNKNOWNS;

    for (;;) {
        bool is_late = clock_mono_ms() >= end_ms;
        struct inspection in = {.admin = a, .skips_groups = true};
        if (was_ready || is_late) in = inspection_of_command(c, a);
        in.wait = &wait;

        int status = inspect(&in, verdict);
        bool is_ready = !status && verdict->allows_restart;
        if (is_late) return status;

        /* New leaders and coordinators need a moment before they answer. */
        if (is_ready && was_ready) {
            if (!in.unknowns_n || !checks_left--) return status;
            clock_sleep_ms(PAUSE_MS);
        }

        if (!status && !in.probe.reached && !has_reported) {
            fprintf(stderr, "%s; retrying until it responds\n", verdict->findings->detail);
            has_reported = true;
        }
        was_ready = is_ready;
        if (!is_ready) clock_sleep_ms(PAUSE_MS);
    }
}

static void print_verdict(const struct cli *c, const struct verdict *verdict, bool has_waited) {
    if (c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '[');
        findings_json(&j, verdict->findings, verdict->n);
        json_close(&j, ']');
        json_print(&j);
        return;
    }

    if (findings_are_healthy(verdict->findings, verdict->n))
        puts("healthy");
    else if (has_waited && verdict->allows_restart)
        puts("nodes and replicas are ready, but:");
    else if (findings_worst(verdict->findings, verdict->n) == HEALTH_ADVICE)
        puts("no problem was found, but not everything could be checked:");
    findings_print(verdict->findings, verdict->n);
}

int cluster_health(struct cli *c) {
    int64_t seconds = cli_number(c, "wait", 0, INT32_MAX, 0);
    struct admin a;
    struct inspection once = inspection_of_command(c, &a);
    struct verdict verdict = {0};

    int status = admin_begin(c, &a);
    if (!status)
        status = seconds ? await_nodes(c, &a, clock_mono_ms() + seconds * 1000, &verdict)
                         : inspect(&once, &verdict);

    if (!status) {
        print_verdict(c, &verdict, seconds > 0);
        if (!seconds) findings_note_trends(&once);
        if (!seconds || cli_has(c, "strict")) status = findings_status(c, verdict.findings, verdict.n);
        if (seconds && !verdict.allows_restart) status = CLI_FAILED;
    }
    admin_end(&a);
    return status;
}
