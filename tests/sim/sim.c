#include "sim.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

enum { SERIAL_BITS = 22, START_MS = 1000000, JOB_MS = 40 };

static const int64_t wall_at_0 = 1700000000000;

struct loop {
    struct sim *sim;
    struct loop *next;
    struct heap timers;
    struct mail *first, *last;
};

struct sim_job {
    struct sim_event event;
    struct workers *workers;
    struct job *job;
    struct sim_job *next, **at;
};

struct workers {
    struct sim *sim;
    struct sim_job *jobs;
};

void sim_begin(struct sim *s, uint64_t seed) {
    *s = (struct sim){.seed = seed, .now = START_MS, .digest = 0xcbf29ce484222325ull};
    random_seed(&s->random, seed);
}

void sim_end(struct sim *s) {
    ASSERT(!s->events.count && !s->loops);
    heap_free(&s->events);
}

uint32_t sim_below(struct sim *s, uint32_t n) { return (uint32_t)random_below(&s->random, n); }
bool sim_chance(struct sim *s, int per_mille) {
    return per_mille > 0 && sim_below(s, 1000) < (uint32_t)per_mille;
}
int64_t sim_wall(const struct sim *s) { return wall_at_0 + s->now; }

/* ---- events ---- */

void sim_at(struct sim *s, struct sim_event *e, int64_t at) {
    if (heap_has(&e->node)) heap_remove(&s->events, &e->node);
    if (at < s->now) at = s->now;
    e->node.key = at << SERIAL_BITS | (int64_t)(s->serial++ & ((1u << SERIAL_BITS) - 1));
    heap_insert(&s->events, &e->node);
}

void sim_cancel(struct sim *s, struct sim_event *e) {
    if (heap_has(&e->node)) heap_remove(&s->events, &e->node);
}

static bool deliver_all(struct sim *s) {
    bool any = false;
    for (struct loop *l = s->loops; l; l = l->next) any |= sim_loop_deliver(l);
    return any;
}

static struct loop *next_timer(const struct sim *s) {
    struct loop *best = NULL;
    for (struct loop *l = s->loops; l; l = l->next) {
        const struct heap_node *n = heap_min(&l->timers);
        if (n && (!best || n->key < heap_min(&best->timers)->key)) best = l;
    }
    return best;
}

/* Runs one event or timer that is due by then. */
static bool step(struct sim *s, int64_t until) {
    struct loop *l = next_timer(s);
    struct heap_node *e = heap_min(&s->events);
    int64_t event_at = e ? e->key >> SERIAL_BITS : INT64_MAX;
    int64_t timer_at = l ? heap_min(&l->timers)->key : INT64_MAX;
    int64_t at = event_at < timer_at ? event_at : timer_at;
    if (at > until) return false;
    if (at > s->now) s->now = at;
    s->steps++;
    if (timer_at < event_at) {
        struct timer *t = (struct timer *)heap_min(&l->timers);
        heap_remove(&l->timers, &t->node);
        t->on_due(t);
    } else {
        heap_remove(&s->events, e);
        ((struct sim_event *)e)->run((struct sim_event *)e);
    }
    return true;
}

void sim_run_until(struct sim *s, int64_t until) {
    while (!s->rule && (deliver_all(s) || step(s, until))) {}
    if (!s->rule && s->now < until) s->now = until;
}

void sim_drain(struct sim *s) {
    for (struct heap_node *e; (e = heap_min(&s->events));) {
        heap_remove(&s->events, e);
        ((struct sim_event *)e)->run((struct sim_event *)e);
    }
}

/* ---- the trace ---- */

static void add_line(struct sim *s, const char *text) {
    char *line = s->lines[s->lines_n++ % SIM_LINES];
    snprintf(line, SIM_LINE, "%9lld %s", (long long)(s->now - START_MS), text);
    for (const char *c = line; *c; c++) s->digest = (s->digest ^ (uint8_t)*c) * 0x100000001b3ull;
    if (s->print) puts(line);
}

void sim_note(struct sim *s, const char *format, ...) {
    char text[SIM_LINE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    add_line(s, text);
}

void sim_violation(struct sim *s, const char *rule, const char *format, ...) {
    va_list args;
    if (s->rule) return;
    s->rule = rule;
    va_start(args, format);
    vsnprintf(s->what, sizeof s->what, format, args);
    va_end(args);
    add_line(s, s->what);
}

void sim_print(const struct sim *s) {
    uint64_t from = s->lines_n > SIM_LINES ? s->lines_n - SIM_LINES : 0;
    for (uint64_t i = from; !s->print && i < s->lines_n; i++) puts(s->lines[i % SIM_LINES]);
    printf("seed %llu, %llu steps, digest %016llx: %s%s%s\n", (unsigned long long)s->seed,
           (unsigned long long)s->steps, (unsigned long long)s->digest, s->rule ? s->rule : "all held",
           s->rule ? ": " : "", s->what);
}

/* ---- base/io/loop.h ---- */

int64_t loop_now(const struct loop *l) { return l->sim->now; }
int64_t loop_wall(const struct loop *l) { return sim_wall(l->sim); }

void loop_timer_set(struct loop *l, struct timer *t, int64_t at) {
    loop_timer_cancel(l, t);
    t->node.key = at;
    heap_insert(&l->timers, &t->node);
}

void loop_timer_cancel(struct loop *l, struct timer *t) {
    if (heap_has(&t->node)) heap_remove(&l->timers, &t->node);
}

void loop_post(struct loop *l, struct mail *m) {
    m->next = NULL;
    if (l->last)
        l->last->next = m;
    else
        l->first = m;
    l->last = m;
}

bool sim_loop_deliver(struct loop *l) {
    struct mail *m = l->first;
    if (!m) return false;
    l->first = m->next;
    if (!l->first) l->last = NULL;
    m->deliver(m);
    return true;
}

struct loop *sim_loop_create(struct sim *s) {
    struct loop *l = xcalloc(1, sizeof *l);
    l->sim = s;
    l->next = s->loops;
    s->loops = l;
    return l;
}

void sim_loop_destroy(struct loop *l) {
    ASSERT(!l->first);
    struct loop **at = &l->sim->loops;
    while (*at != l) at = &(*at)->next;
    *at = l->next;
    heap_free(&l->timers);
    free(l);
}

/* ---- base/io/worker.h ---- */

static void run_job(struct sim_event *e) {
    struct sim_job *j = (struct sim_job *)e;
    struct job *job = j->job;
    *j->at = j->next;
    if (j->next) j->next->at = j->at;
    free(j);
    job->work(job);
    if (job->reply_to) loop_post(job->reply_to, &job->mail);
}

void workers_submit(struct workers *w, struct job *job) {
    struct sim_job *j = xcalloc(1, sizeof *j);
    *j = (struct sim_job){.event.run = run_job, .workers = w, .job = job, .next = w->jobs, .at = &w->jobs};
    if (j->next) j->next->at = &j->next;
    w->jobs = j;
    sim_at(w->sim, &j->event, w->sim->now + sim_below(w->sim, JOB_MS));
}

struct workers *sim_workers_create(struct sim *s) {
    struct workers *w = xcalloc(1, sizeof *w);
    w->sim = s;
    return w;
}

void sim_workers_finish(struct workers *w) {
    while (w->jobs) {
        struct sim_job *j = w->jobs;
        sim_cancel(w->sim, &j->event);
        run_job(&j->event);
    }
}

void sim_workers_destroy(struct workers *w) {
    ASSERT(!w->jobs);
    free(w);
}
