/* See balancer.h. An attempt goes:
 *
 *     lock → follow what a killed balancer left → wait until well → plan → steps
 *     (a plan that repairs has nothing else, and another attempt follows it)
 *     a step: throttle → look again → begin → follow → remove the throttle → wait until well → elect
 *
 * Whatever upsets an attempt (a dead broker, a lost lock, an outdated plan) ends it. The next one starts from
 * what the cluster says, just like a new process, so there is only one way to recover. */
#include "client/balance/balancer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/balance/throttle.h"
#include "client/text/words.h"

enum {
    PAUSE_MS = 500, /* between two snapshots, and for a change to reach all brokers */
    PAUSE_MAX_MS = 3000,
    REPORT_MS = 30000,
    STALL_MS = 600000, /* a step that gets no closer to its end for this long is given up */
    UNSEEN_MS = 60000, /* a broker may have been back during a longer pause between two looks */
    ATTEMPTS = 4,      /* in a row that move nothing */
    LINE = 256,
};

/* Besides 0 and ADMIN_FAILED. */
enum { PLAN_AGAIN = 100, GIVE_UP };

struct balancer {
    struct admin *admin;
    const struct balance_options *options;
    struct balance_result *result;
    struct balance_lock lock;

    struct snapshot now; /* in the admin's arena */
    int64_t refresh_ms;  /* how long it took to get */
    struct arena kept;   /* holds the plan and the step */
    struct balance_plan plan;
    struct step step;

    bool needs_cleanup; /* moves may run, or throttles be set */
    bool has_reported_rate;
    char last_line[LINE];
};

/* Does not repeat itself. */
__attribute__((format(printf, 2, 3))) static void report(struct balancer *b, const char *format, ...) {
    char line[LINE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);

    if (strcmp(line, b->last_line) != 0) b->options->report(line);
    memcpy(b->last_line, line, sizeof line);
}

/* It may be a typing error, but also a broker that has been removed while the balancer runs. */
static void report_unknown_exclusions(const struct balance_options *o, const struct snapshot *s) {
    for (int32_t i = 0; i < o->excluded_n; i++) {
        if (snapshot_find_broker(s, o->excluded[i]) >= 0) continue;

        char line[LINE];
        snprintf(line, sizeof line, "warning: --exclude-brokers names %d, which is not a running broker",
                 o->excluded[i]);
        o->report(line);
    }
}

/* ---- looking and waiting ---- */

static bool is_timing_death(const struct death_watch *w) {
    return w && w->broker >= 0 && w->seen_ms - w->since_ms < w->dead_after_ms;
}

/* -1: none. */
static int32_t find_dead_broker(const struct death_watch *w) {
    if (!w || is_timing_death(w) || clock_mono_ms() - w->seen_ms > UNSEEN_MS) return -1;
    return w->broker;
}

static void watch_deaths(struct death_watch *w, const struct snapshot *s, const struct balance_options *o) {
    int64_t now = clock_mono_ms();
    bool is_excluded = id_list_has(o->excluded, o->excluded_n, s->down_id);
    int32_t broker = s->are_several_down || is_excluded ? -1 : s->down_id;

    if (broker != w->broker || now - w->seen_ms > UNSEEN_MS) w->since_ms = now;
    w->broker = broker;
    w->seen_ms = now;
}

static int refresh(struct balancer *b) {
    const struct balance_options *o = b->options;
    int64_t start = clock_mono_ms();
    arena_reset(&b->admin->arena);

    struct snapshot_scope scope = {o->excluded, o->excluded_n, find_dead_broker(o->deaths)};
    int status = snapshot_take(b->admin, &b->lock, scope, &b->now);
    if (!status && o->deaths) watch_deaths(o->deaths, &b->now, o);
    b->refresh_ms = clock_mono_ms() - start;
    return status;
}

/* A large cluster, whose snapshot takes much work, gets longer pauses. */
static int pause_and_refresh(struct balancer *b) {
    int64_t pause = PAUSE_MS + 2 * b->refresh_ms;
    clock_sleep_ms(pause < PAUSE_MAX_MS ? (int)pause : PAUSE_MAX_MS);
    return b->options->is_stopped() ? GIVE_UP : refresh(b);
}

/* Lets what is in the admin's arena outlive the next snapshots, in place of what was kept before. */
static void keep_arena(struct balancer *b) {
    arena_free(&b->kept);
    b->kept = b->admin->arena;
    arena_init(&b->admin->arena, b->kept.limit);
}

/* 0: the caller may wait on. */
static int report_waiting(struct balancer *b, int64_t since_ms, const char *obstacle) {
    if (b->options->is_stopped()) return GIVE_UP;
    if (clock_mono_ms() - since_ms >= b->options->wait_ms) {
        admin_fail(b->admin, "cannot balance now: %s; try again later, or raise --wait", obstacle);
        return GIVE_UP;
    }

    report(b, "waiting: %s", obstacle);
    return 0;
}

static int wait_for_lock(struct balancer *b) {
    for (int64_t since = clock_mono_ms();; clock_sleep_ms(2 * PAUSE_MS)) {
        arena_reset(&b->admin->arena);
        int status = balance_lock_try(b->admin, &b->lock);
        if (status || b->lock.is_held) return status;
        if (report_waiting(b, since, "another balancer is running")) return GIVE_UP;
    }
}

static int wait_until_well(struct balancer *b) {
    for (int64_t since = clock_mono_ms();;) {
        int status = pause_and_refresh(b);
        if (status || !b->now.obstacle) return status;

        /* The pause between two runs would make the count begin again. */
        if (is_timing_death(b->options->deaths)) since = clock_mono_ms() + PAUSE_MAX_MS;
        bool are_too_many_down = b->options->deaths && b->now.are_several_down;
        if (report_waiting(b, since,
                           are_too_many_down ? "several brokers are down, so none is replaced"
                                             : b->now.obstacle))
            return GIVE_UP;
    }
}

/* ---- steps ---- */

/* Cancels the step's moves that still run according to the last snapshot. The throttles are removed only
 * after that. */
static int clean_up(struct balancer *b) {
    if (step_cancel(b->admin, &b->step, &b->now) || balance_throttle_clear(b->admin, &b->now))
        return ADMIN_FAILED;
    b->needs_cleanup = false;
    return 0;
}

/* Waits for the end of the step, and cleans up. */
static int follow_step(struct balancer *b) {
    int64_t least_left = INT64_MAX, advanced_ms = clock_mono_ms(), reported_ms = advanced_ms;
    for (;;) {
        int status = pause_and_refresh(b);
        if (status) return status;

        struct step_progress progress = step_check(&b->step, &b->now, b->options->limits.max_disk);
        if (progress.running == 0) return clean_up(b);
        if (progress.danger) {
            report(b, "cancelling this step: %s", progress.danger);
            return clean_up(b) ? ADMIN_FAILED : PLAN_AGAIN;
        }

        int64_t now = clock_mono_ms();
        if (progress.bytes_left < least_left) {
            least_left = progress.bytes_left;
            advanced_ms = now;
        }
        if (now - advanced_ms > STALL_MS) {
            admin_fail(
                b->admin,
                "the new replicas are not catching up; check ottla cluster health, or raise --throttle");
            return GIVE_UP;
        }
        if (now - reported_ms > REPORT_MS) {
            char left[24];
            report(b, "%s left in this step", format_bytes(left, (double)progress.bytes_left));
            reported_ms = now;
        }
    }
}

static int run_step(struct balancer *b) {
    bool is_overruled = false;
    b->needs_cleanup = true;
    if (balance_throttle_set(b->admin, &b->step, &b->now, b->options->rate, &is_overruled))
        return ADMIN_FAILED;
    if (is_overruled && !b->has_reported_rate) {
        report(b, "the cluster already has a throttle rate, which applies instead of --throttle");
        b->has_reported_rate = true;
    }

    /* While the throttle reaches the brokers, somebody else may begin to move replicas. */
    int status = pause_and_refresh(b);
    if (status) return status;
    if (b->now.obstacle || !balance_plan_is_current(&b->plan, &b->now) ||
        !step_is_possible(&b->step, &b->now)) {
        b->step.n = 0;
        return clean_up(b) ? ADMIN_FAILED : PLAN_AGAIN;
    }

    status = step_begin(b->admin, &b->step, &b->now);
    if (!status) status = follow_step(b);
    if (!status) status = wait_until_well(b);
    return status ? status : step_finish(b->admin, &b->step, &b->now, &b->result->moved, &b->result->bytes);
}

static int run_plan(struct balancer *b) {
    int32_t moved_before = b->result->moved;
    for (int32_t moved = 0; moved < b->plan.moves_n;) {
        if (refresh(b)) return ADMIN_FAILED;
        if (b->now.obstacle || !balance_plan_is_current(&b->plan, &b->now)) return PLAN_AGAIN;
        step_choose(&b->step, &b->plan, &b->now, b->options->rate, b->options->limits.max_disk);
        if (b->step.n == 0) return PLAN_AGAIN;

        int status = run_step(b);
        if (status) return status;
        moved = b->result->moved - moved_before;
        report(b, "%d of %d partitions moved", moved, b->plan.moves_n);
    }
    return 0;
}

/* ---- attempts ---- */

static int finish_earlier_step(struct balancer *b) {
    if (refresh(b)) return ADMIN_FAILED;

    /* After a failed attempt of this process, the step is still known. */
    if (!b->needs_cleanup) {
        if (balance_throttle_find_step(b->admin, &b->now, &b->step)) return ADMIN_FAILED;
        keep_arena(b);
    }
    if (b->step.n == 0) return clean_up(b);

    b->needs_cleanup = true;
    report(b, "following the moves that were begun earlier");
    return follow_step(b);
}

static void report_repairs(struct balancer *b) {
    struct repairs r = b->plan.repairs;
    char count[COUNT_TEXT];
    if (r.replaced > 0)
        report(b, "broker %d is dead: rebuilding %s on other brokers", b->now.down_id,
               format_count(count, r.replaced, "replica"));
    if (r.left > 0)
        report(b,
               "%s of broker %d cannot be rebuilt: there is no leader to copy from, or no broker with "
               "room in a suitable rack",
               format_count(count, r.left, "replica"), b->now.down_id);
    if (r.spread > 0) report(b, "moving %s to other racks first", format_count(count, r.spread, "replica"));
}

static int attempt_balance(struct balancer *b) {
    const struct balance_options *o = b->options;
    int status = wait_for_lock(b);
    if (!status) status = finish_earlier_step(b);
    if (!status) status = wait_until_well(b);
    if (!status) status = snapshot_measure_traffic(b->admin, &b->lock, o->window_ms, &b->now);
    if (!status) status = balance_plan_make(b->admin, &b->now, o->limits, true, &b->plan);
    if (status) return status;

    keep_arena(b);
    if (b->plan.moves_n > 0) report_unknown_exclusions(o, &b->now);
    b->result->is_even = b->plan.is_even;
    if (b->plan.moves_n > 0 && o->show_plan) o->show_plan(&b->plan);
    report_repairs(b);

    status = run_plan(b);
    bool has_repaired = b->plan.repairs.replaced > 0 || b->plan.repairs.spread > 0;
    return !status && has_repaired ? PLAN_AGAIN : status;
}

static int repeat_attempts(struct balancer *b) {
    int status = 0;
    for (int fruitless = 0; fruitless < ATTEMPTS;) {
        int32_t moved_before = b->result->moved;
        status = attempt_balance(b);

        /* A failure before the first lock is a wrong address or a missing right, and would only repeat. */
        bool has_begun = b->lock.generation > 0;
        if (!status || status == GIVE_UP || !has_begun || b->options->is_stopped()) return status;
        fruitless = b->result->moved > moved_before ? 0 : fruitless + 1;
    }

    if (status != PLAN_AGAIN) return status;
    return admin_fail(b->admin, "no planned move could be finished: the cluster keeps changing, or its disks "
                                "are too full; see ottla cluster health");
}

/* Tries twice, because a move that ends just before it is cancelled makes the cancellation fail. */
static void abandon_step(struct balancer *b) {
    for (int i = 0; i < 2 && b->needs_cleanup && b->lock.is_held; i++)
        if (refresh(b) || !clean_up(b)) break;

    if (b->needs_cleanup)
        admin_fail(b->admin,
                   "moves or throttles may be left; the next ottla cluster balance takes care of them");
}

int balancer_run(struct admin *a, const struct balance_options *o, struct balance_result *result) {
    struct balancer *b = xcalloc(1, sizeof *b);
    b->admin = a;
    b->options = o;
    b->result = result;
    arena_init(&b->kept, a->arena.limit);
    *result = (struct balance_result){0};

    int status = repeat_attempts(b);
    abandon_step(b);
    balance_lock_release(a, &b->lock);

    arena_free(&b->kept);
    free(b);
    return status ? ADMIN_FAILED : 0;
}

int balancer_preview(struct admin *a, const struct balance_options *o, struct balance_plan *plan) {
    struct balance_lock none = {0};
    struct snapshot s;
    arena_reset(&a->arena);
    if (snapshot_take(a, &none, (struct snapshot_scope){o->excluded, o->excluded_n, -1}, &s))
        return ADMIN_FAILED;
    if (s.obstacle) return admin_fail(a, "cannot plan now: %s; see ottla cluster health", s.obstacle);

    report_unknown_exclusions(o, &s);
    if (snapshot_measure_traffic(a, &none, o->window_ms, &s)) return ADMIN_FAILED;
    return balance_plan_make(a, &s, o->limits, false, plan);
}
