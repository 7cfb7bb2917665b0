/* ottla cluster balance: its options and its three modes. client/balance/ does the work. */
#include "cli/manage/balance.h"

#include <stdio.h>

#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/admin.h"
#include "cli/output.h"
#include "cli/records/kafka.h"
#include "cli/time_options.h"
#include "client/admin/send.h"
#include "client/balance/balancer.h"

enum {
    SECOND_MS = 1000,
    MINUTE_MS = 60000,
    HOUR_MS = 3600000,
    WEEK_MS = 168 * HOUR_MS,
    SIGNAL_CHECK_MS = 200
};

const struct cli_option cluster_balance_options[] = {
    {0, "dry-run", NULL, "show the loads before and after, and change nothing"},
    {0, "continuous", NULL, "keep balancing until stopped"},
    {0, "interval", "DURATION", "with --continuous: the pause between runs (default: 5m)"},
    {0, "replace-dead-after", "DURATION",
     "with --continuous: rebuild the replicas of a broker that stays down so long"},
    {0, "throttle", "BYTES", "bytes per second that each broker copies (k, m, g; default: 50m)"},
    {0, "tolerance", "PERCENT", "how many percent the loads of two brokers may differ (default: 10)"},
    {0, "max-disk", "PERCENT", "fill no disk beyond this percentage (default: 85)"},
    {0, "window", "DURATION", "average the traffic over this long (default: 1h)"},
    {0, "exclude-brokers", "ID,...", "move nothing to or from these brokers"},
    {0, "wait", "SECONDS", "seconds to wait for a healthy cluster and for other moves (default: 600)"},
    {0}};

/* The caller frees *ids. 0 or an exit status. */
static int parse_excluded(const struct cli *c, struct admin *a, int32_t **ids, int32_t *n) {
    const char *list;
    for (int at = 0; (list = cli_next(c, "exclude-brokers", &at));) {
        int32_t *more, more_n;
        if (admin_parse_ints(a, list, strlen(list), ',', &more, &more_n))
            return cli_wrong_usage("'%s' is not a list of brokers", list);

        *ids = xrealloc(*ids, ((size_t)*n + (size_t)more_n) * sizeof **ids);
        for (int32_t i = 0; i < more_n; i++) (*ids)[(*n)++] = more[i];
    }
    return 0;
}

/* A mistyped id would leave the intended broker unprotected. */
static void warn_of_absent(struct admin *a, const int32_t *excluded, int32_t excluded_n) {
    const int32_t *nodes;
    int n;
    if (!excluded_n || admin_try_nodes(a, &nodes, &n)) return;

    for (int32_t i = 0; i < excluded_n; i++)
        if (!id_list_has(nodes, n, excluded[i]))
            cli_note(arena_printf(&a->arena, "--exclude-brokers: broker %d does not exist, or is down",
                                  excluded[i]));
}

static void print_progress(const char *line) { fprintf(stderr, "%s\n", line); }

static void print_uneven(void) {
    puts("some loads stay uneven: racks, ottla.leader.racks, full or unequal disks, cordoned brokers or "
         "large partitions can cause that");
}

static void print_result(const struct cli *c, const struct balance_result *r) {
    if (c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_int(&j, "moved", r->moved);
        json_int(&j, "bytes", r->bytes);
        json_bool(&j, "even", r->is_even);
        json_close(&j, '}');
        json_print(&j);
        return;
    }

    char count[COUNT_TEXT], bytes[24];
    if (r->moved > 0)
        printf("%s moved, %s copied\n", format_count(count, r->moved, "partition"),
               format_bytes(bytes, (double)r->bytes));
    else
        puts("nothing to move");
    if (!r->is_even) print_uneven();
}

static int preview(const struct cli *c, struct admin *a, const struct balance_options *o) {
    struct balance_plan plan;
    if (balancer_preview(a, o, &plan)) return CLI_FAILED;

    if (c->json) {
        balance_print_plan_json(&plan);
    } else {
        balance_print_plan(&plan);
        if (!plan.is_even) print_uneven();
    }
    return 0;
}

static int balance_once(const struct cli *c, struct admin *a, const struct balance_options *o) {
    struct balance_result result;
    kafka_catch_signals();
    if (balancer_run(a, o, &result))
        return kafka_interrupted() ? cli_fail("interrupted; run it again to continue") : CLI_FAILED;

    print_result(c, &result);
    return 0;
}

/* A run that fails has said why, and the next one may succeed. Idle runs are reported only once in a row. */
static int balance_continuously(const struct cli *c, struct admin *a, const struct balance_options *o,
                                int64_t interval_ms) {
    bool was_idle = false;
    kafka_catch_signals();
    while (!kafka_interrupted()) {
        struct balance_result result;
        bool is_done = !balancer_run(a, o, &result);
        if (is_done && (result.moved > 0 || !was_idle)) print_result(c, &result);
        was_idle = is_done && result.moved == 0;
        fflush(stdout);

        bool has_dead = o->deaths && o->deaths->broker >= 0 && interval_ms > DEATH_WATCH_PAUSE_MS;
        int64_t next = clock_mono_ms() + (has_dead ? DEATH_WATCH_PAUSE_MS : interval_ms);
        while (!kafka_interrupted() && clock_mono_ms() < next) clock_sleep_ms(SIGNAL_CHECK_MS);
    }
    return 0;
}

int cluster_balance(struct cli *c) {
    bool is_dry = cli_has(c, "dry-run"), is_continuous = cli_has(c, "continuous");
    if (is_dry && is_continuous) return cli_wrong_usage("use either --dry-run or --continuous");
    if (cli_has(c, "interval") && !is_continuous) return cli_wrong_usage("--interval needs --continuous");
    if (cli_has(c, "replace-dead-after") && !is_continuous)
        return cli_wrong_usage("--replace-dead-after needs --continuous; to replace a broker now, use ottla "
                               "cluster decommission");

    struct balance_options o = {.is_stopped = kafka_interrupted, .report = print_progress};
    o.show_plan = c->json ? NULL : balance_print_plan;
    o.limits.tolerance = (double)cli_number(c, "tolerance", 1, 100, 10) / 100;
    o.limits.max_disk = (double)cli_number(c, "max-disk", 1, 99, 85) / 100;
    o.rate = cli_size(c, "throttle", 1 << 10, INT64_C(1) << 40, 50 << 20);
    o.wait_ms = cli_number(c, "wait", 0, INT32_MAX, 600) * SECOND_MS;
    o.window_ms = cli_duration_ms(c, "window", SECOND_MS, WEEK_MS, HOUR_MS);
    int64_t interval_ms = cli_duration_ms(c, "interval", SECOND_MS, WEEK_MS, INT64_C(5) * MINUTE_MS);
    struct death_watch deaths = {cli_duration_ms(c, "replace-dead-after", SECOND_MS, WEEK_MS, 0),
                                 .broker = -1};
    if (deaths.dead_after_ms > 0) o.deaths = &deaths;
    if (c->failed) return c->failed;

    struct admin a;
    int32_t *excluded = NULL;
    int status = admin_begin(c, &a);
    if (!status) status = parse_excluded(c, &a, &excluded, &o.excluded_n);
    if (status) goto out;

    warn_of_absent(&a, excluded, o.excluded_n);
    o.excluded = excluded;
    if (is_dry)
        status = preview(c, &a, &o);
    else if (is_continuous)
        status = balance_continuously(c, &a, &o, interval_ms);
    else
        status = balance_once(c, &a, &o);
out:
    free(excluded);
    admin_end(&a);
    return status;
}
