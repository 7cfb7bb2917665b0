/* What is done to the clusters of a run, step by step: faults, an operator's requests, the verbs of a link.
 *
 * A seed draws its steps, and can record them as a *script*. A run that plays a script draws none. Any
 * step may be removed or moved, and the script still means the same after the nodes' code has changed. So
 * a failing seed can be shrunk, and kept as a test (tests/search/README.md).
 *
 *     # a comment
 *     options files seed=7 seconds=30 schedules=20
 *     12.350 k1-operator0 change-directory 4 3920118274
 *     12.500 episodes leave-one-down 3 77120541
 *
 * A step has its earliest time in seconds, its actor, its kind, a node, and the seed of all its other
 * choices. The options are those of `ottla sim`, and their seed makes the nodes' settings and the clients'
 * work. The *schedule* is all that remains to chance: which task runs next, and how long networks and disks
 * take. Schedule 0 is the recorded one, for as long as neither the script nor the code changes. */
#ifndef OTTLA_SIM_SCRIPT_H
#define OTTLA_SIM_SCRIPT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/random.h"
#include "base/vec.h"

struct sim_run_options;
struct strbuf;

enum { SCRIPT_NAME = 32 };

struct script_step {
    int64_t at_ms; /* in the simulation's time */
    char actor[SCRIPT_NAME], kind[SCRIPT_NAME];
    int node;
    uint32_t seed;
    bool has_actor; /* one of that name has looked at the script */
    bool is_taken;
};

struct script {
    bool is_played;                /* false: steps are drawn */
    VEC(struct script_step) steps; /* if it is played */
    int schedules;                 /* how many of them make a test of it */

    /* Gets each line of the script of a run that draws its steps, with its newline. May be NULL. */
    void (*record)(void *to, const char *line);
    void *to;
};

/* Reads a script into a zeroed `script`, and its options into `options`. 0, or OE_MALFORMED with a sentence
 * in `error`. Call script_free in either case. */
int script_parse(const char *text, size_t size, struct script *script, struct sim_run_options *options,
                 struct strbuf *error);
void script_free(struct script *script);
/* After a run that has kept its promises: an actor that the script names, and the run lacks; or NULL. */
const char *script_missing_actor(const struct script *script);
/* After a run: how many steps were not taken, because the time for faults had ended first. */
int script_steps_left(const struct script *script);
/* Records the line with the options. */
void script_record_options(const struct script *script, const struct sim_run_options *options);

/* ---- those who take steps ---- */

/* The first member of each row in an actor's table. */
struct step_kind {
    const char *name;
    int weight; /* its share of the steps that are drawn; may be 0 */
};

struct sim_actor {
    const struct script *script;
    const char *name; /* borrowed, like the table */
    const void *table;
    size_t row_size, rows;
    int nodes;  /* a step names one of them */
    int one_in; /* polls draw a step */
    struct random random;
    int next; /* the script has no step of this actor before this one */
};

/* The members of struct sim_actor for an array of rows. */
#define ACTOR_TABLE(array)                                                                                   \
    .table = (array), .row_size = sizeof *(array), .rows = sizeof(array) / sizeof *(array)

/* Call this once the name, the table, `nodes` and `one_in` are set. */
void sim_actor_begin(struct sim_actor *actor, const struct script *script, uint64_t seed);
/* Returns the row of the step that is due now, or NULL. Then *node is the index of its node, and `choices`
 * is seeded for it. Call it in a task, at times that do not depend on the result of earlier calls that
 * returned NULL. Ends the process if the script has a step that the actor cannot take. */
const void *sim_actor_poll(struct sim_actor *actor, int *node, struct random *choices);
/* Can another step come? */
bool sim_actor_has_more(struct sim_actor *actor);

#endif
