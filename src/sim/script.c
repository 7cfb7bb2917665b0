#include "sim/script.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/strbuf.h"
#include "sim/run.h"

enum { LINE = 256, WORDS_MAX = 16, STEP_WORDS = 5, SCHEDULES_MAX = 1000000 };

static const struct {
    const char *name;
    size_t offset;
} flags[] = {{"tiering", offsetof(struct sim_run_options, tiering)},
             {"links", offsetof(struct sim_run_options, links)},
             {"files", offsetof(struct sim_run_options, files)},
             {"restores", offsetof(struct sim_run_options, restores)},
             {"slow", offsetof(struct sim_run_options, slow)},
             {"lie", offsetof(struct sim_run_options, lie)}};

/* ---- reading ---- */

static bool read_number(const char *text, int64_t min, int64_t max, int64_t *number) {
    return !number_parse(kstr_of(text), min, max, number);
}

/* Is the word `name=NUMBER`, with a number in this range? */
static bool read_named(const char *word, const char *name, int64_t min, int64_t max, int64_t *number) {
    size_t n = strlen(name);
    return !strncmp(word, name, n) && word[n] == '=' && read_number(word + n + 1, min, max, number);
}

static bool read_option(const char *word, struct script *script, struct sim_run_options *options) {
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (!strcmp(word, flags[i].name)) return *(bool *)((char *)options + flags[i].offset) = true;

    int64_t number;
    if (read_named(word, "seed", 0, INT64_MAX, &number))
        options->seed = (uint64_t)number;
    else if (read_named(word, "seconds", 0, SIM_SECONDS_MAX, &number))
        options->seconds = (int)number;
    else if (read_named(word, "nodes", 0, SIM_NODES_MAX, &number))
        options->nodes = (int)number;
    else if (read_named(word, "clusters", 1, SIM_CLUSTERS_MAX, &number))
        options->clusters = (int)number;
    else if (read_named(word, "schedules", 1, SCHEDULES_MAX, &number))
        script->schedules = (int)number;
    else
        return false;
    return true;
}

static bool read_step(char *const words[STEP_WORDS], struct script *script) {
    char *end;
    double seconds = strtod(words[0], &end);
    int64_t node, seed;
    if (*end || !(seconds >= 0 && seconds <= INT32_MAX)) return false;
    if (strlen(words[1]) >= SCRIPT_NAME || strlen(words[2]) >= SCRIPT_NAME) return false;
    if (!read_number(words[3], 1, INT16_MAX, &node) || !read_number(words[4], 0, UINT32_MAX, &seed))
        return false;

    struct script_step step = {
        .at_ms = (int64_t)(seconds * 1000 + 0.5), .node = (int)node - 1, .seed = (uint32_t)seed};
    memcpy(step.actor, words[1], strlen(words[1]) + 1);
    memcpy(step.kind, words[2], strlen(words[2]) + 1);
    vec_push(&script->steps, step);
    return true;
}

/* Returns what is wrong with the line, or NULL. */
static const char *read_line(char *line, struct script *script, struct sim_run_options *options) {
    char *words[WORDS_MAX], *rest;
    int count = 0;
    line[strcspn(line, "#")] = 0;
    for (char *word = strtok_r(line, " \t\r", &rest); word; word = strtok_r(NULL, " \t\r", &rest)) {
        if (count == WORDS_MAX) return "it has too many words";
        words[count++] = word;
    }
    if (!count) return NULL;

    if (!script->is_played) {
        if (strcmp(words[0], "options") != 0) return "expected `options` before the first step";
        script->is_played = true;
        for (int i = 1; i < count; i++)
            if (!read_option(words[i], script, options)) return "an option is unknown, or out of range";
        return NULL;
    }

    bool is_step = count == STEP_WORDS && read_step(words, script);
    return is_step ? NULL : "expected SECONDS ACTOR KIND NODE SEED";
}

int script_parse(const char *text, size_t size, struct script *script, struct sim_run_options *options,
                 struct strbuf *error) {
    char *copy = xstrndup(text, size), *rest = copy;
    const char *wrong = NULL;
    int number = 0;
    script->schedules = 1;
    for (char *line; !wrong && (line = strsep(&rest, "\n")); number++)
        wrong = read_line(line, script, options);
    free(copy);

    if (wrong)
        strbuf_addf(error, "line %d: %s", number, wrong);
    else if (!script->is_played)
        strbuf_addf(error, "it has no line with `options`");
    return wrong || !script->is_played ? OE_MALFORMED : 0;
}

const char *script_missing_actor(const struct script *script) {
    for (int i = 0; i < script->steps.n; i++)
        if (!script->steps.at[i].has_actor) return script->steps.at[i].actor;
    return NULL;
}

int script_steps_left(const struct script *script) {
    int left = 0;
    for (int i = 0; i < script->steps.n; i++) left += !script->steps.at[i].is_taken;
    return left;
}

void script_free(struct script *script) { vec_free(&script->steps); }

/* ---- recording ---- */

void script_record_options(const struct script *script, const struct sim_run_options *options) {
    if (!script->record) return;

    struct strbuf line;
    strbuf_init(&line, LINE);
    strbuf_addf(&line, "options");
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (*(const bool *)((const char *)options + flags[i].offset))
            strbuf_addf(&line, " %s", flags[i].name);
    if (options->nodes) strbuf_addf(&line, " nodes=%d", options->nodes);
    if (options->clusters > 1) strbuf_addf(&line, " clusters=%d", options->clusters);
    strbuf_addf(&line, " seed=%llu seconds=%d\n", (unsigned long long)options->seed, options->seconds);

    script->record(script->to, strbuf_str(&line));
    strbuf_free(&line);
}

static void record_step(const struct script *script, const struct script_step *step) {
    char line[LINE];
    if (!script->record) return;

    snprintf(line, sizeof line, "%lld.%03d %s %s %d %u\n", (long long)(step->at_ms / 1000),
             (int)(step->at_ms % 1000), step->actor, step->kind, step->node + 1, step->seed);
    script->record(script->to, line);
}

/* ---- actors ---- */

static int64_t now_ms(void) { return sim_now_ns(sim_running) / 1000000; }

static const struct step_kind *row_at(const struct sim_actor *actor, size_t i) {
    ASSERT(i < actor->rows);
    return (const struct step_kind *)((const char *)actor->table + i * actor->row_size);
}

static const struct step_kind *draw_step(struct sim_actor *actor, struct script_step *step) {
    if (random_below(&actor->random, (uint64_t)actor->one_in)) return NULL;

    int total = 0;
    for (size_t i = 0; i < actor->rows; i++) total += row_at(actor, i)->weight;
    size_t i = 0;
    for (int at = (int)random_below(&actor->random, (uint64_t)total); at >= row_at(actor, i)->weight; i++)
        at -= row_at(actor, i)->weight;

    step->at_ms = now_ms();
    step->node = (int)random_below(&actor->random, (uint64_t)actor->nodes);
    step->seed = (uint32_t)random_u64(&actor->random);
    snprintf(step->actor, sizeof step->actor, "%s", actor->name);
    snprintf(step->kind, sizeof step->kind, "%s", row_at(actor, i)->name);
    record_step(actor->script, step);
    return row_at(actor, i);
}

void sim_actor_begin(struct sim_actor *actor, const struct script *script, uint64_t seed) {
    actor->script = script;
    random_seed(&actor->random, seed);
    for (int i = 0; i < script->steps.n; i++)
        script->steps.at[i].has_actor |= !strcmp(script->steps.at[i].actor, actor->name);
}

bool sim_actor_has_more(struct sim_actor *actor) {
    const struct script *script = actor->script;
    while (actor->next < script->steps.n && strcmp(script->steps.at[actor->next].actor, actor->name) != 0)
        actor->next++;
    return !script->is_played || actor->next < script->steps.n;
}

static const struct step_kind *play_step(struct sim_actor *actor, struct script_step *step) {
    if (!sim_actor_has_more(actor) || actor->script->steps.at[actor->next].at_ms > now_ms()) return NULL;

    actor->script->steps.at[actor->next].is_taken = true;
    *step = actor->script->steps.at[actor->next++];
    for (size_t i = 0; i < actor->rows && step->node < actor->nodes; i++)
        if (row_at(actor, i)->weight && !strcmp(row_at(actor, i)->name, step->kind)) return row_at(actor, i);

    /* A test that passes over such a step would no longer test anything. */
    fprintf(stderr, "the script has a step that %s cannot take here: %s at node %d\n", actor->name,
            step->kind, step->node + 1);
    abort();
}

const void *sim_actor_poll(struct sim_actor *actor, int *node, struct random *choices) {
    struct script_step step;
    const struct step_kind *kind =
        actor->script->is_played ? play_step(actor, &step) : draw_step(actor, &step);
    if (!kind) return NULL;

    LOG_INFO("sim", "step of %s: %s, node %d", actor->name, kind->name, step.node + 1);
    *node = step.node;
    random_seed(choices, step.seed);
    return kind;
}
