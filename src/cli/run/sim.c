/* ottla sim: runs seeds of the simulator (sim/run.h), each in a process of its own. The process's end frees
 * all that a run leaves behind, and a run that crashes or hangs is only one broken seed. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/json/json.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "sim/run.h"

enum { REAL_SECONDS_LEAST = 60, JOBS_MAX = 256 };

struct seeds {
    struct sim_run_options options;
    uint64_t next, left;
    int jobs, running, limit_s;
    bool quiet, json;
    uint64_t done, broken;
    struct {
        pid_t pid;
        uint64_t seed;
    } children[JOBS_MAX];
};

/* One write, so that lines of several runs do not mix. */
static void report(const struct seeds *s, uint64_t seed, bool ok, const char *line) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_int(&j, "seed", (int64_t)seed);
    json_bool(&j, "broken", !ok);
    json_text(&j, "result", line);
    json_close(&j, '}');
    dprintf(STDOUT_FILENO, "%s\n", s->json ? strbuf_str(&j.out) : line);
    strbuf_free(&j.out);
}

static _Noreturn void run_one(const struct seeds *s) {
    char line[SIM_LINE];
    alarm((unsigned)s->limit_s); /* kills a run that hangs */
    bool ok = sim_run_seed(&s->options, line);
    if (!ok || !s->quiet) report(s, s->options.seed, ok, line);
    _exit(ok ? CLI_DONE : CLI_FAILED);
}

static int start_one(struct seeds *s) {
    s->options.seed = s->next++;
    fflush(stdout);
    pid_t pid = fork();
    if (pid < 0) return cli_fail("cannot start a process for a seed");
    if (!pid) run_one(s);
    s->left--;
    s->children[s->running].pid = pid;
    s->children[s->running++].seed = s->options.seed;
    return 0;
}

static void end_one(struct seeds *s) {
    int status = 0, at = 0;
    pid_t pid = wait(&status);
    while (at < s->running && s->children[at].pid != pid) at++;
    if (at == s->running) return;
    uint64_t seed = s->children[at].seed;
    s->children[at] = s->children[--s->running];
    s->done++;
    if (WIFEXITED(status) && !WEXITSTATUS(status)) return;
    s->broken++;
    if (!WIFSIGNALED(status)) return;
    char line[SIM_LINE];
    snprintf(line, sizeof line, "seed %llu: BROKEN: %s", (unsigned long long)seed,
             WTERMSIG(status) == SIGALRM ? "it hangs" : strsignal(WTERMSIG(status)));
    report(s, seed, false, line);
}

static int run_seeds(struct cli *c) {
    struct seeds *s = xcalloc(1, sizeof *s);
    s->next = (uint64_t)cli_number(c, "seed", 0, INT64_MAX, 1);
    s->left = (uint64_t)cli_number(c, "seeds", 1, INT64_MAX, 1);
    s->jobs = (int)cli_number(c, "jobs", 1, JOBS_MAX, 1);
    s->options.seconds = (int)cli_number(c, "seconds", 0, 86400, 60);
    s->options.nodes = (int)cli_number(c, "nodes", 0, 5, 0);
    s->options.clusters = (int)cli_number(c, "clusters", 1, 5, 1);
    s->options.tiering = cli_has(c, "tiering");
    s->options.links = cli_has(c, "links");
    s->options.files = cli_has(c, "files");
    s->options.restores = cli_has(c, "restores");
    s->options.calm = cli_has(c, "calm");
    s->options.trace = cli_has(c, "trace");
    s->options.lie = cli_has(c, "lie");
    s->quiet = cli_has(c, "quiet");
    s->json = c->json;
    s->limit_s = REAL_SECONDS_LEAST + 2 * s->options.seconds * s->options.clusters * 5;
    int status = c->failed;
    if (!status && s->options.tiering + s->options.links + (s->options.clusters > 1) > 1)
        status = cli_wrong_usage("give only one of --tiering, --links and --clusters");
    if (!status && s->options.links && s->options.nodes && s->options.nodes < 3)
        status = cli_wrong_usage("--links needs at least three nodes in each cluster");
    if (!status && s->options.files && (s->options.links || s->options.clusters > 1))
        status = cli_wrong_usage("--files works on one cluster, without --links");
    if (!status && s->options.files && s->options.nodes && s->options.nodes < 3)
        status = cli_wrong_usage("--files needs at least three nodes");
    bool has_other_world = s->options.tiering || s->options.links || s->options.files || s->options.calm;
    if (!status && s->options.restores && (has_other_world || s->options.nodes || s->options.clusters > 1))
        status = cli_wrong_usage("--restores has its own cluster and faults, so no option may choose them");
    while (!status && (s->left || s->running)) {
        if (s->left && s->running < s->jobs)
            status = start_one(s);
        else
            end_one(s);
    }
    if (!status && s->done > 1 && !s->json)
        printf("%llu seeds, %llu broken\n", (unsigned long long)s->done, (unsigned long long)s->broken);
    if (!status && s->broken) status = CLI_FAILED;
    free(s);
    return status;
}

static const struct cli_option options[] = {
    {'s', "seed", "N", "the seed, or the first of several (default: 1)"},
    {'n', "seeds", "N", "the number of seeds (default: 1)"},
    {'t', "seconds", "SECONDS", "how long faults are injected, in simulated time (default: 60)"},
    {0, "nodes", "N", "nodes per cluster (default: three to five, chosen by the seed)"},
    {0, "clusters", "N", "independent clusters per seed (default: 1)"},
    {0, "tiering", NULL, "with tiered storage, and a store that fails"},
    {0, "links", NULL, "two clusters with a link, which is promoted, failed over and reversed"},
    {0, "files", NULL, "damage, remove or roll back any file of one node, or keep that node offline"},
    {0, "restores", NULL,
     "restore the disks of brokers and the controller from snapshots, and check readers"},
    {'j', "jobs", "N", "seeds to run in parallel (default: 1)"},
    {0, "trace", NULL, "print every node's log to standard error"},
    {0, "calm", NULL, "inject no faults"},
    {0, "lie", NULL, "disks falsely report writes as durable; the checks must notice"},
    {'q', "quiet", NULL, "print broken seeds only"},
    {0},
};
static const struct cli_example examples[] = {
    {"ottla sim --seed 7", "one run; the same seed always gives the same result"},
    {"ottla sim --seeds 1000 -j 4 -q", "a thousand seeds, four at a time"},
    {"ottla sim --nodes 1 --seed 7", "one node, on its own"},
    {"ottla sim --tiering --seeds 10", "ten clusters with tiered storage"},
    {"ottla sim --links --seeds 10", "ten pairs of clusters with a link"},
    {"ottla sim --seed 7 --trace 2>trace", "save the logs of one run"},
    {0},
};
const struct cli_command cli_sim_command = {
    "sim",
    "",
    "simulate a cluster with faults, and check that nothing is lost",
    run_seeds,
    NULL,
    options,
    examples,
    "Runs whole nodes and clients on a simulated network, disk and clock; the seed determines what happens.\n"
    "The exit status is 1 when a promise was broken: an acknowledged record or offset lost, an offset with\n"
    "two values, a record of an idempotent producer twice.",
    .flags = CLI_JSON,
};
