/* Usage: overload_sim STORY. Three brokers and three controllers in the simulator, on machines that do not
 * give them a processor, or with controllers that cannot decide. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/server/control/control.h"
#include "node/server/node.h"
#include "sim/cluster.h"

enum { BROKERS = 3, MEMBERS = 6, LOOK_MS = 100, GIVE_UP_MS = 5000, SETTLE_MS = 60000, MS = 1000000 };

static void expect(bool holds, const char *what) {
    if (holds) return;
    fprintf(stderr, "after %.3f s: expected %s\n", (double)sim_now_ns(sim_running) / 1e9, what);
    _exit(1);
}

static void await_sync(struct cluster *c) {
    for (int64_t until = clock_mono_ms() + SETTLE_MS; !cluster_in_sync(c); clock_sleep_ms(LOOK_MS))
        expect(clock_mono_ms() < until, "all brokers to serve");
}

static int fenced_lines; /* in the controllers' logs */

static void count_line(enum log_level level, const char *area, const char *text) {
    fenced_lines += strstr(text, "is fenced") != NULL;
}

/* Each pause is longer than every timeout, and the nodes wake one after the other. */
static void *paused(void *arg) {
    struct cluster *c = arg;
    for (int i = 0; i < MEMBERS; i++) member_start(&c->members[i]);
    await_sync(c);
    int32_t epoch = kraft_epoch(c->members[BROKERS].node->control->kraft);

    for (int round = 0; round < MEMBERS; round++) {
        for (int i = 0; i < MEMBERS; i++) {
            int64_t ms = 10000 + (i < BROKERS ? 1000 : 150 * ((i + round) % 3));
            sim_host_pause(c->members[i].host, ms * MS);
        }
        clock_sleep_ms(15000 + 70 * round);
    }

    for (int i = BROKERS; i < MEMBERS; i++)
        expect(kraft_epoch(c->members[i].node->control->kraft) == epoch, "no election");
    expect(fenced_lines == 0, "no broker to be fenced");
    _exit(0);
}

/* */
static void *leaderless(void *arg) {
    struct cluster *c = arg;
    for (struct member *m = c->members; m < c->members + BROKERS; m++)
        snprintf(m->overrides[m->overrides_n++], sizeof *m->overrides,
                 "initial.broker.registration.timeout.ms=%d", GIVE_UP_MS);

    member_start(&c->members[0]);
    expect(sim_host_wait(c->members[0].host, 3 * GIVE_UP_MS), "a broker that reaches no controller to exit");
    c->members[0].node = NULL;

    member_start(&c->members[BROKERS]);
    for (int i = 0; i < BROKERS; i++) member_start(&c->members[i]);
    expect(!sim_host_wait(c->members[0].host, 5 * GIVE_UP_MS), "a broker that reaches one to keep trying");

    member_start(&c->members[BROKERS + 1]);
    await_sync(c);
    _exit(0);
}

int main(int argc, char **argv) {
    const char *name = argc == 2 ? argv[1] : "";
    void *(*story)(void *arg) = !strcmp(name, "paused")       ? paused
                                : !strcmp(name, "leaderless") ? leaderless
                                                              : NULL;
    if (!story) {
        fputs("usage: overload_sim paused|leaderless\n", stderr);
        return 2;
    }

    struct sim *sim = sim_create(
        &(struct sim_settings){.seed = 1, .preempt = 16, .sync_ns = 3000000, .wall_start_ms = 1700000000000});
    struct cluster *c = xcalloc(1, sizeof *c);
    log_divert(count_line);
    cluster_init(c, sim,
                 &(struct cluster_options){
                     .name = "node", .brokers = BROKERS, .controllers = 3, .partitions = 1, .dirs = 1});

    sim_host_start(sim_host_add(sim, "story", NULL), "main", story, c);
    sim_run(sim);
    expect(false, "the story to end");
}
