#include "base/io/sim/sim_host.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/io/sim/sim_core.h"
#include "base/io/sim/sim_disk.h"
#include "base/mem.h"

enum { KILLED = -1, MILLION = 1000000 };

struct sim *sim_create(const struct sim_settings *settings) {
    ASSERT(!sim_running);
    struct sim *s = xcalloc(1, sizeof *s);
    s->settings = *settings;
    random_seed(&s->random, settings->seed);
    sim_net_init(s);
    sim_running = s;
    return s;
}

void sim_destroy(struct sim *s) {
    ASSERT(!s->current);
    for (struct sim_host *h = s->hosts; h; h = h->next) {
        sim_tasks_kill(h);
        sim_net_ended(h, true);
    }
    sim_net_free(s);
    for (struct sim_host *h = s->hosts, *next; h; h = next) {
        next = h->next;
        vec_free(&h->ready);
        free(h);
    }
    heap_free(&s->events);
    fiber_stacks_free(&s->spare_stacks);
    free(s);
    sim_running = NULL;
}

void sim_stop(struct sim *s) {
    s->over = true;
    sim_yield();
}

void sim_reschedule(struct sim *s, uint64_t number) { random_seed(&s->random, sim_draw(s) ^ number); }

uint64_t sim_hash(const struct sim *s) { return s->hash; }
uint64_t sim_switches(const struct sim *s) { return s->switches; }
int64_t sim_now_ns(const struct sim *s) { return s->now; }
uint64_t sim_draw(struct sim *s) { return random_u64(&s->random); }
void sim_saw(struct sim *s, const void *bytes, size_t n) { sim_note(s, hash_bytes(bytes, n, 0)); }

/* ---- the disk of a host ---- */

static struct sim_host *host_of(void *arg) {
    struct sim_host *h = arg;
    ASSERT(h == sim_current_host());
    return h;
}

/* Waiting for the disk takes time. Reads and writes wait only now and then, while it is slow. */
static void disk_takes(void *arg, bool sync) {
    struct sim_host *h = host_of(arg);
    struct sim *s = h->sim;
    int64_t most = s->settings.sync_ns;
    sim_note(s, sync ? 11 : 12);
    if (h->slowness.disk_ns && !this_thread.hurries) sim_sleep_ns(h->slowness.disk_ns);

    bool stalls = s->now < h->slow_until && !this_thread.hurries && !random_below(&s->random, 16);
    if (!sync && !stalls) {
        sim_may_yield();
        return;
    }
    int64_t ns = 1 + (int64_t)random_below(&s->random, (uint64_t)most);
    if (s->now < h->slow_until) ns *= h->slow_times;
    if (!random_below(&s->random, 50)) ns *= 20;
    sim_sleep_ns(ns);
}

/* The conductor may ask, too, when it puts a file back. */
static int64_t disk_clock(void *arg) { return sim_wall_ms(); }

static bool disk_has_descriptor(void *arg) {
    int in_use;
    return arg != sim_current_host() || sim_descriptors(&in_use) > in_use; /* other hosts may read its disk */
}

static void end_process(struct sim_host *h, int status, bool off) {
    sim_net_ended(h, off);
    if (h->disk) {
        if (off) sim_disk_cut(h->disk);
        sim_disk_restart(h->disk);
    }
    h->exit_status = status;
    h->life++;
    if (off) {
        h->boot++;
        h->up = false;
    }
    sim_wake_all(&h->ended);
    sim_tasks_kill(h); /* ends the running task, too, if it is one of them */
}

/* The fault planned for the disk was a kill or a power cut, so it strikes the whole host. */
static void disk_died(void *arg, bool cut) { end_process(host_of(arg), KILLED, cut); }

/* ---- a disk that hosts share ---- */

static void shared_disk_takes(void *arg, bool sync) { disk_takes(sim_current_host(), sync); }

static int64_t shared_disk_clock(void *arg) {
    const struct sim *s = arg;
    return s->settings.wall_start_ms + s->now / MILLION;
}

void sim_share_disk(struct sim_host *h, struct sim_disk *disk, struct fs *fs) {
    h->shared_fs = fs;
    sim_disk_in_machine(disk, &(struct sim_disk_machine){
                                  .takes = shared_disk_takes, .clock = shared_disk_clock, .arg = h->sim});
}

struct fs *sim_shared_fs(void) {
    struct fs *shared = sim_current_host()->shared_fs;
    return shared ? shared : sim_fs();
}

/* ---- hosts ---- */

static void resume(struct sim_event *e) {
    struct sim_host *h = container_of(e, struct sim_host, resume);
    h->paused = false;
    h->sim->ready_n += h->ready.n;
}

struct sim_host *sim_host_add(struct sim *s, const char *name, struct sim_disk *disk) {
    struct sim_host *h = xcalloc(1, sizeof *h), **last = &s->hosts;
    while (*last) last = &(*last)->next;
    *last = h;
    h->sim = s;
    h->id = s->hosts_n++;
    h->disk = disk;
    h->up = true;
    h->resume.happen = resume;
    random_seed(&h->random, random_u64(&s->random));
    h->mono_offset_ns = (int64_t)(1 + random_below(&s->random, 1000000)) * 1000000000;
    int skew = s->settings.skew_ppm;
    if (skew) h->rate_ppm = (int)random_below(&s->random, 2 * (uint64_t)skew + 1) - skew;
    snprintf(h->name, sizeof h->name, "%s", name);
    snprintf(h->address, sizeof h->address, "10.0.0.%d", h->id + 1);
    if (disk)
        sim_disk_in_machine(disk, &(struct sim_disk_machine){.takes = disk_takes,
                                                             .clock = disk_clock,
                                                             .has_descriptor = disk_has_descriptor,
                                                             .died = disk_died,
                                                             .arg = h});
    return h;
}

const char *sim_host_name(const struct sim_host *h) { return h->name; }

void sim_host_start(struct sim_host *h, const char *name, void *(*run)(void *arg), void *arg) {
    ASSERT(h->up && !h->tasks);
    h->exit_status = KILLED;
    h->descriptors = h->descriptors_next;
    sim_task_make(h, name, 0, run, arg)->first = true;
}

bool sim_host_runs(const struct sim_host *h) { return h->tasks != NULL; }
int sim_host_status(const struct sim_host *h) { return h->exit_status; }
int sim_host_sockets(const struct sim_host *h) { return h->sockets; }

bool sim_host_wait(struct sim_host *h, int64_t ms) {
    int64_t until = ms < 0 ? INT64_MAX : sim_mono_ns() + ms * 1000000;
    int life = h->life;
    while (h->tasks && h->life == life)
        if (!sim_wait(&h->ended, until)) return false;
    return true;
}

void sim_host_kill(struct sim_host *h) {
    sim_note(h->sim, 1);
    if (h->tasks) end_process(h, KILLED, false);
}

void sim_host_power_off(struct sim_host *h) {
    sim_note(h->sim, 2);
    if (h->up) end_process(h, KILLED, true);
}

void sim_host_power_on(struct sim_host *h) { h->up = true; }

void sim_host_limit_descriptors(struct sim_host *h, int n) {
    sim_note(h->sim, 9);
    h->descriptors_next = n;

    /* Its clients' connections alone may need more than the old limit. A leak would use up this one, too. */
    enum { ENOUGH = 400 };
    if (!n && h->descriptors && h->descriptors < ENOUGH) h->descriptors = ENOUGH;
}

void sim_host_pause(struct sim_host *h, int64_t ns) {
    sim_note(h->sim, 3);
    if (!h->paused) h->sim->ready_n -= h->ready.n;
    h->paused = true;
    sim_event_set(h->sim, &h->resume, h->sim->now + ns);
}

void sim_host_meter(struct sim_host *h) { h->metered = true; }
int64_t sim_host_cpu_ns(const struct sim_host *h) { return h->cpu_ns; }

void sim_host_slow_disk(struct sim_host *h, int times, int64_t ns) {
    sim_note(h->sim, 8);
    h->slow_times = times;
    h->slow_until = h->sim->now + ns;
}

static void stutter(struct sim_event *e) {
    struct sim_host *h = container_of(e, struct sim_host, stutter);
    if (!h->slowness.pause_ns) return;

    if (!h->paused) sim_host_pause(h, h->slowness.pause_ns);
    sim_event_set(h->sim, &h->stutter, h->sim->now + h->slowness.pause_ns + h->slowness.pause_ns / 8);
}

void sim_host_set_slowness(struct sim_host *h, struct sim_slowness slowness) {
    sim_note(h->sim, 13);
    h->slowness = slowness;
    h->stutter.happen = stutter;
    if (slowness.pause_ns) sim_event_set(h->sim, &h->stutter, h->sim->now + 1);
}

void sim_host_jump(struct sim_host *h, int64_t ms) { h->wall_offset_ns += ms * 1000000; }

/* ---- what the running task's host has ---- */

/* The time since the simulation's begin, as the host's clocks count it. */
static int64_t own_time(const struct sim_host *h, int64_t now) {
    return now + now / MILLION * h->rate_ppm + now % MILLION * h->rate_ppm / MILLION;
}

int64_t sim_mono_ns(void) {
    const struct sim_host *h = sim_current_host();
    return own_time(h, h->sim->now + sim_busy_ns(h->sim)) + h->mono_offset_ns;
}

int64_t sim_time_of(const struct sim_host *h, int64_t mono_ns) {
    int64_t own = mono_ns - h->mono_offset_ns, now = own - own / MILLION * h->rate_ppm;
    while (own_time(h, now) < own) now += own - own_time(h, now); /* round up: never too early */
    return now;
}

int64_t sim_wall_ms(void) {
    const struct sim *s = sim_running;
    const struct sim_host *h = sim_current_host();
    return s->settings.wall_start_ms + (own_time(h, s->now) + h->wall_offset_ns) / 1000000;
}

uint64_t sim_entropy(void) { return random_u64(&sim_current_host()->random); }

int sim_descriptors(int *in_use) {
    const struct sim_host *h = sim_current_host();
    if (in_use) *in_use = h->sockets + (h->disk ? sim_disk_open_files(h->disk) : 0);
    return h->descriptors ? h->descriptors : INT_MAX;
}

struct fs *sim_fs(void) {
    const struct sim_host *h = sim_current_host();
    ASSERT(h->disk);
    return sim_disk_fs(h->disk);
}

_Noreturn void sim_exit(int status) {
    struct sim_host *h = sim_current_host();
    sim_note(h->sim, 4 + (uint64_t)status);
    end_process(h, status, false);
    abort();
}
