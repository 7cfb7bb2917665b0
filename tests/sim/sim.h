/* A simulated world: one thread, virtual time, one seeded random generator. It is deterministic: a seed
 * replays exactly, to the last line of its trace.
 *
 *   sim.c      time, events, and what io/ gives to the runtime (loop, timers, mail, workers), simulated
 *   log.c      a partition of an internal topic: appended, committed, lost at a change of leaders, compacted
 *   host.c     a coordinator: the real runtime with a real shard on such a log; it can crash at every
 *              point between a request and its answer
 *   call.c     a client's request and its answer on a network that delays, loses, repeats and reorders
 *   check_*.c  what must hold, told by clients of what they saw: no knowledge of any core
 *   *_actor.c  members of groups that keep to their protocol; producer.c, txn_parts.c: transactions and the
 *              partitions they write to; share_leader.c: a share partition's leader
 *   *_world.c  who plays, for how long, and what must be so when the faults have ended; worlds.h names them
 *   mutants.c  planted bugs, each with the check that finds it (test_mutants.c)
 *   traces/    golden traces of groups (test_traces.c)
 *
 * Time is in virtual ms. A broken rule stops the run, and the caller prints the rule and the trace. */
#ifndef OTTLA_TESTS_SIM_SIM_H
#define OTTLA_TESTS_SIM_SIM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/heap.h"
#include "base/io/loop.h"
#include "base/io/worker.h"
#include "base/kstr.h"
#include "base/random.h"

enum { SIM_LINES = 400, SIM_LINE = 240 };

/* Chances are per mille. */
struct sim_faults {
    int lose_request, lose_answer, repeat;
    int late;                          /* a request may arrive long after its sender has given it up */
    int32_t delay_ms, late_ms;         /* maximum */
    int append_fails;                  /* an append gets NOT_ENOUGH_REPLICAS and writes nothing */
    int slow_commit;                   /* a commit takes slow_commit_ms */
    int32_t commit_ms, slow_commit_ms; /* maximum */
    int32_t crash_every_ms;            /* on average; 0: never */
    bool resign;                       /* leaders also change without a crash */
    bool compact;                      /* a load may read a compacted log */
    int32_t down_ms;                   /* maximum time without a leader */
};

/* Embedded in the owner of an event. */
struct sim_event {
    struct heap_node node;
    void (*run)(struct sim_event *e);
};

struct sim {
    uint64_t seed;
    struct random random;
    int64_t now;
    struct heap events;
    uint64_t serial, steps;
    struct loop *loops;
    struct sim_faults faults;
    bool print;       /* print the trace at once */
    const char *rule; /* the broken rule; NULL: none */
    char what[400];
    uint64_t digest, lines_n;
    char lines[SIM_LINES][SIM_LINE]; /* the last lines of the trace */
};

void sim_begin(struct sim *s, uint64_t seed);
void sim_end(struct sim *s); /* no event or loop may be left */

uint32_t sim_below(struct sim *s, uint32_t n); /* n > 0 */
bool sim_chance(struct sim *s, int per_mille);
int64_t sim_wall(const struct sim *s);

/* Events run in the order of time, and with the same time in the order in which they were set. */
void sim_at(struct sim *s, struct sim_event *e, int64_t at);
void sim_cancel(struct sim *s, struct sim_event *e); /* does nothing if it is not set */
/* Runs everything until this time, or until a rule is broken. */
void sim_run_until(struct sim *s, int64_t until);
/* Call this after hosts have ended: delivers what is still on its way. */
void sim_drain(struct sim *s);

void sim_note(struct sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports a broken rule; only the first one counts. rule: a literal. */
void sim_violation(struct sim *s, const char *rule, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void sim_print(const struct sim *s); /* the end of the trace, and the broken rule */

/* A thread of a node, with the contract of base/io/loop.h. */
struct loop *sim_loop_create(struct sim *s);
void sim_loop_destroy(struct loop *l); /* mail must have been delivered; drops timers */
bool sim_loop_deliver(struct loop *l); /* false: there was no mail */
struct workers *sim_workers_create(struct sim *s);
void sim_workers_finish(struct workers *w); /* runs all submitted jobs now */
void sim_workers_destroy(struct workers *w);

#endif
