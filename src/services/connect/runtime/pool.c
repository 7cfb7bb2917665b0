/* The pool's thread takes a step when the supervisor has asked for something, when a run or a process has
 * ended, and when it is time to measure:
 *
 *   measure and evict -> pass on orders to stop -> admit runs -> renew the pulse
 *
 * 1. A pulse renews the tasks' right to take themselves for this worker's. The supervisor moves that time on
 *    after it has given its orders to stop. So a step reads the time first, and sends it after the orders.
 * 2. The processes die with this thread (base/io/process/child.h), so none outlives the web process.
 * 3. They are measured the more often, the less memory is left, so that they cannot get far beyond it.
 * 4. Nothing is done for all processes in the same instant, because the registry's requests would wait behind
 *    it. Starts are paced, and each process has its own beat of pulses. */
#include "services/connect/runtime/pool.h"

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/process/child.h"
#include "base/io/process/descriptors.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "kafka/config/alerts.h"
#include "kafka/config/config.h"
#include "kafka/config/rest.h"
#include "kafka/config/sql.h"
#include "services/connect/runtime/budget.h"
#include "services/connect/runtime/process.h"
#include "services/connect/store/statuses.h"

enum {
    PULSE_MS = 500,
    MEASURE_MS_LEAST = 20,
    GROWTH_BYTES = 1 << 20, /* that one core can fill in a millisecond */
    TIGHT_MS = 60000,
    RESERVED_MS = 10000, /* for which a process that returns counts with what it needed before */
    BURST_US = 200000,   /* this much start-up time may be used at once, without waiting for a turn */
    BUSY_MS = 30000,     /* for which a run counts as busy after it has moved records */
    REAP_MS = 2,
    SETUP_MAX = 16 << 20,
};

struct connect_pool {
    struct connect_worker *worker;
    struct connect_budget budget;
    char *reasons[CONNECT_SHORTAGES];
    struct strbuf setup; /* the message */

    struct loop *loop; /* NULL until the first run */
    struct thread thread;
    struct timer timer;
    struct mail mail;

    struct mutex lock; /* protects the fields below, the processes and their handles */
    bool has_mail, is_closing;
    VEC(struct connect_process *) processes; /* the oldest first */
    int64_t measure_at_ms, tight_until_ms;
    int64_t free_bytes;         /* the unused part of the budget, as last measured */
    int64_t started_until_us;   /* monotonic: the time up to which starts have had their turn */
    struct connect_pulse pulse; /* as of the last step */
};

/* ---- memory ---- */

static int64_t larger_of(int64_t a, int64_t b) { return a > b ? a : b; }
static int64_t smaller_of(int64_t a, int64_t b) { return a < b ? a : b; }

/* One that waits for its target may have records in hand. */
static bool is_idle(const struct connect_handle *handle, int64_t now) {
    return handle->phase == CONNECT_RUNS && !connect_trace_is_wait(handle->trace) &&
           now - handle->busy_ms > BUSY_MS;
}

/* except: a connector that is left out, or NULL. */
static struct connect_load sum_load(struct connect_pool *pool, const char *except) {
    struct connect_load load = {0};
    int64_t now = clock_mono_ms();
    vec_each (each, &pool->processes) {
        struct connect_process *process = *each;
        if (!connect_process_is_reachable(process) || (except && !strcmp(process->connector, except)))
            continue;

        int64_t admitted = connect_idle_bytes(1, process->running);
        if (now - process->started_ms < RESERVED_MS) admitted = larger_of(admitted, process->needed_bytes);
        load.processes++;
        load.tasks += process->running;
        load.bytes += larger_of(admitted, connect_process_bytes(process));
        vec_each (handle, &process->handles) load.idle_tasks += is_idle(*handle, now);
    }
    return load;
}

/* A connector with several tasks counts twice. It can continue with fewer, while one with a single task would
 * only take as much again, and may have to repeat a snapshot. NULL: there is none. */
static struct connect_process *find_largest(struct connect_pool *pool, bool is_ending) {
    struct connect_process *largest = NULL;
    int64_t most = -1;
    vec_each (each, &pool->processes) {
        struct connect_process *process = *each;
        if (!connect_process_is_reachable(process) || (process->kill_at_ms != 0) != is_ending) continue;

        int64_t weight = connect_process_bytes(process) * (connect_process_count_tasks(process) > 1 ? 2 : 1);
        if (weight <= most) continue;
        most = weight;
        largest = process;
    }
    return largest;
}

/* An evicted process may commit what it has delivered, unless the budget is exceeded by far. */
static void evict_largest(struct connect_pool *pool, int64_t all_bytes, int64_t staying_bytes) {
    int64_t budget = pool->budget.bytes;
    for (struct connect_process *largest; staying_bytes > budget && (largest = find_largest(pool, false));) {
        staying_bytes -= connect_process_bytes(largest);
        connect_process_evict(largest, budget);
    }

    for (struct connect_process *largest;
         all_bytes > budget + budget / 8 && (largest = find_largest(pool, true));) {
        all_bytes -= connect_process_bytes(largest);
        connect_process_kill(largest);
    }
}

static void measure_processes(struct connect_pool *pool) {
    int64_t all_bytes = 0, staying_bytes = 0, now = clock_mono_ms();
    if (now < pool->measure_at_ms) return;

    vec_each (each, &pool->processes) {
        struct connect_process *process = *each;
        if (connect_process_is_reachable(process)) process->own_bytes = child_memory(process->pid);
        all_bytes += connect_process_bytes(process);
        if (!process->kill_at_ms) staying_bytes += connect_process_bytes(process);
    }
    evict_largest(pool, all_bytes, staying_bytes);
    pool->free_bytes = pool->budget.bytes - all_bytes;
    if (all_bytes > pool->budget.bytes / 4 * 3) pool->tight_until_ms = now + TIGHT_MS;
    pool->worker->host->figures->services[SERVICE_CONNECT].process_bytes = all_bytes;

    /* Measuring a process takes about 10 µs, so this keeps it to a few percent of a core. */
    int64_t pause_ms = pool->free_bytes / GROWTH_BYTES / pool->budget.cores;
    pause_ms = larger_of(pause_ms, MEASURE_MS_LEAST + pool->processes.n / 4);
    pool->measure_at_ms = now + (pause_ms < PULSE_MS ? pause_ms : PULSE_MS);
}

/* ---- events of one process ---- */

static void on_socket(struct loop_fd *socket, uint32_t events) {
    struct connect_process *process = container_of(socket, struct connect_process, socket);
    struct connect_pool *pool = process->worker->pool;

    mutex_lock(&pool->lock);
    if (connect_process_exchange(process)) loop_timer_set(pool->loop, &pool->timer, 0);
    mutex_unlock(&pool->lock);
}

static void on_pulse_due(struct timer *timer) {
    struct connect_process *process = container_of(timer, struct connect_process, pulse_timer);
    struct connect_pool *pool = process->worker->pool;

    mutex_lock(&pool->lock);
    int64_t now = clock_mono_ms();
    uint64_t phase = hash_bytes(process->connector, strlen(process->connector), 0) % PULSE_MS;
    loop_timer_set(pool->loop, timer, now + PULSE_MS - (now + (int64_t)phase) % PULSE_MS);

    connect_process_pulse(process, &pool->pulse);
    if (connect_process_exchange(process)) loop_timer_set(pool->loop, &pool->timer, 0);
    mutex_unlock(&pool->lock);
}

/* ---- admission ---- */

/* Why the run cannot start now; NULL: it can, and is added to the load. */
static const char *admit_run(const struct connect_pool *pool, const struct connect_handle *handle,
                             struct connect_load *load) {
    const struct connect_process *process = handle->process;
    bool is_limited = process->running_max && handle->number != CONNECT_NO_TASK &&
                      connect_process_count_tasks(process) >= process->running_max;
    if (is_limited || clock_mono_ms() < process->start_at_ms) return process->setback;

    struct connect_load more = {!process->pid, 1, connect_idle_bytes(!process->pid, 1)};
    if (!process->pid) more.bytes = larger_of(more.bytes, process->needed_bytes);

    /* A first task has the precedence of a new process, even if a gauge keeps the process alive. */
    struct connect_load asked = {!connect_process_count_tasks(process), 1, more.bytes};
    enum connect_shortage shortage = connect_budget_check(&pool->budget, load, &asked);
    if (shortage == CONNECT_LACKS_MEMORY && process->needed_bytes) return process->setback;
    if (shortage) return pool->reasons[shortage];

    load->processes += more.processes;
    load->tasks++;
    load->bytes += more.bytes;
    return NULL;
}

static void spawn_process(struct connect_pool *pool, struct connect_process *process) {
    connect_process_spawn(process, &pool->setup, pool->loop, on_socket);
    if (!process->pid) return;

    connect_process_pulse(process, &pool->pulse);
    process->pulse_timer.on_due = on_pulse_due;
    loop_timer_set(pool->loop, &process->pulse_timer, 0);
}

/* Returns how many processes and runs it has tried to start. */
static int admit_runs_of(struct connect_pool *pool, struct connect_process *process,
                         struct connect_load *load) {
    int starts = 0;
    vec_each (handle, &process->handles) {
        if ((*handle)->phase != CONNECT_WAITS || connect_process_is_ending(process)) continue;

        const char *obstacle = admit_run(pool, *handle, load);
        if (!obstacle && !process->pid) {
            starts++;
            spawn_process(pool, process);
            if (!process->pid) obstacle = process->setback;
        }

        starts += !obstacle;
        if (obstacle)
            connect_process_keep_waiting(*handle, obstacle);
        else
            connect_process_start_run(*handle);
    }
    return starts;
}

/* The node does much of the work of a start, at its own priority. The runs of one connector start together,
 * so that their group forms once. Returns when the next ones have their turn, or INT64_MAX. */
static int64_t admit_runs(struct connect_pool *pool, struct connect_load *load) {
    int64_t now_us = clock_mono_ms() * 1000;
    pool->started_until_us = larger_of(pool->started_until_us, now_us - BURST_US);

    vec_each (process, &pool->processes) {
        if (pool->started_until_us > now_us) return pool->started_until_us / 1000 + 1;
        pool->started_until_us += connect_budget_start_us(&pool->budget, admit_runs_of(pool, *process, load));
    }
    return INT64_MAX;
}

/* ---- steps ---- */

static void share_out(struct connect_pool *pool, const struct connect_load *load) {
    pool->pulse.batch_bytes = connect_budget_batch_bytes(&pool->budget, load);
    pool->pulse.buffer_bytes =
        connect_budget_buffer_bytes(&pool->budget, load, clock_mono_ms() < pool->tight_until_ms);
}

/* Is there news that should not wait for its beat? */
static bool needs_pulse(const struct connect_process *process, const struct connect_pulse *pulse) {
    int64_t now = clock_mono_ms();
    const struct connect_pulse *last = &process->pulse;
    return (last->member_until_ms <= now && pulse->member_until_ms > now) ||
           pulse->batch_bytes < last->batch_bytes / 2 || (pulse->buffer_bytes && !last->buffer_bytes) ||
           pulse->status_removals != last->status_removals;
}

/* Returns when the process needs the next step. One that has been killed usually ends within a moment, and is
 * looked at the less often the longer it takes. */
static int64_t send_news(struct connect_pool *pool, struct connect_process *process) {
    int64_t now = clock_mono_ms();
    if (process->killed_ms) return now + REAP_MS + (now - process->killed_ms);
    if (!process->pid) return INT64_MAX;

    if (needs_pulse(process, &pool->pulse)) connect_process_pulse(process, &pool->pulse);
    return process->channel.out.len && connect_process_exchange(process) ? now + 1 : INT64_MAX;
}

/* The end of the pool does not wait for a process that is stuck. */
static void drop_unused_processes(struct connect_pool *pool) {
    for (int i = pool->processes.n - 1; i >= 0; i--) {
        struct connect_process *process = pool->processes.at[i];
        bool is_given_up =
            pool->is_closing && process->killed_ms && clock_mono_ms() - process->killed_ms > PULSE_MS;
        if ((process->pid && !is_given_up) || process->handles.n) continue;
        connect_process_free(process);
        vec_remove(&pool->processes, i);
    }
}

static void publish_figures(struct connect_pool *pool, const struct connect_load *load) {
    struct web_figures *figures = pool->worker->host->figures;
    int waiting = 0;
    vec_each (process, &pool->processes) {
        vec_each (handle, &(*process)->handles)
            waiting += (*handle)->phase == CONNECT_WAITS && (*handle)->trace;
    }

    figures->tasks_running = load->tasks;
    figures->tasks_waiting = waiting;
    figures->services[SERVICE_CONNECT].processes = load->processes;
    if (!load->processes) figures->services[SERVICE_CONNECT].process_bytes = 0;
}

static void take_step(struct connect_pool *pool) {
    struct connect_pulse pulse = {pool->worker->member_until_ms, pool->worker->store.statuses.removals};
    mutex_lock(&pool->lock);
    measure_processes(pool);
    vec_each (process, &pool->processes) connect_process_follow(*process, pool->free_bytes);

    struct connect_load load = sum_load(pool, NULL);
    pool->pulse = pulse;
    share_out(pool, &load);
    int64_t next_ms = smaller_of(pool->measure_at_ms, admit_runs(pool, &load));

    share_out(pool, &load);
    vec_each (process, &pool->processes) next_ms = smaller_of(next_ms, send_news(pool, *process));

    drop_unused_processes(pool);
    publish_figures(pool, &load);
    if (pool->processes.n)
        loop_timer_set(pool->loop, &pool->timer, next_ms);
    else if (pool->is_closing)
        loop_stop(pool->loop);
    mutex_unlock(&pool->lock);
}

static void on_timer(struct timer *timer) { take_step(container_of(timer, struct connect_pool, timer)); }

static void on_mail(struct mail *mail) {
    struct connect_pool *pool = container_of(mail, struct connect_pool, mail);
    mutex_lock(&pool->lock);
    pool->has_mail = false;
    mutex_unlock(&pool->lock);
    take_step(pool);
}

/* With the lock. */
static void request_step(struct connect_pool *pool) {
    if (!pool->loop || pool->has_mail) return;
    pool->has_mail = true;
    loop_post(pool->loop, &pool->mail);
}

/* ---- for the supervisor ---- */

static void *run_loop(void *loop) {
    loop_run(loop);
    return NULL;
}

static bool start_thread(struct connect_pool *pool) {
    pool->loop = loop_create();
    if (!thread_start(&pool->thread, "connect-pool", 0, run_loop, pool->loop)) return true;

    loop_destroy(pool->loop);
    pool->loop = NULL;
    return false;
}

struct connect_handle *connect_pool_start(struct connect_pool *pool,
                                          const struct connect_definition *definition, int number) {
    if (!pool->loop && !start_thread(pool)) return NULL;

    mutex_lock(&pool->lock);
    struct connect_process *process = NULL;
    for (int i = pool->processes.n - 1; i >= 0 && !process; i--)
        if (!strcmp(pool->processes.at[i]->connector, definition->name)) process = pool->processes.at[i];
    if (!process) {
        process = connect_process_create(pool->worker, definition->name);
        vec_push(&pool->processes, process);
    }

    struct connect_handle *handle = connect_process_add(process, definition, number);
    request_step(pool);
    mutex_unlock(&pool->lock);
    return handle;
}

void connect_pool_stop(struct connect_pool *pool, struct connect_handle *handle) {
    mutex_lock(&pool->lock);
    if (!handle->must_stop) request_step(pool);
    handle->must_stop = true;
    mutex_unlock(&pool->lock);
}

struct connect_run_figures connect_pool_look(struct connect_pool *pool, struct connect_handle *handle,
                                             char **trace, struct connect_names *news) {
    free(*trace);

    mutex_lock(&pool->lock);
    struct connect_run_figures figures = handle->figures;
    figures.has_ended = handle->phase == CONNECT_HAS_ENDED;
    *trace = handle->trace ? xstrdup(handle->trace) : NULL;
    vec_each (name, &handle->news) vec_push(news, *name);
    handle->news.n = 0;
    mutex_unlock(&pool->lock);
    return figures;
}

void connect_pool_release(struct connect_pool *pool, struct connect_handle *handle) {
    mutex_lock(&pool->lock);
    connect_process_remove(handle);
    mutex_unlock(&pool->lock);
}

void connect_pool_renew(struct connect_pool *pool) {
    mutex_lock(&pool->lock);
    if (pool->processes.n) request_step(pool);
    mutex_unlock(&pool->lock);
}

const char *connect_pool_shortage(struct connect_pool *pool, const char *connector, int tasks) {
    mutex_lock(&pool->lock);
    struct connect_load load = sum_load(pool, connector);
    mutex_unlock(&pool->lock);

    struct connect_load first = {1, 1, connect_idle_bytes(1, 1)};
    struct connect_load further = {0, tasks - 1, connect_idle_bytes(0, tasks - 1)};
    enum connect_shortage shortage = connect_budget_check(&pool->budget, &load, &first);
    load = (struct connect_load){load.processes + 1, load.tasks + 1, load.bytes + first.bytes};
    if (!shortage && further.tasks) shortage = connect_budget_check(&pool->budget, &load, &further);
    return pool->reasons[shortage];
}

/* ---- opening and closing ---- */

/* A connector's process calls strangers' servers, so it gets no secret of the other services. The logins of
 * the registry and the alerts are exceptions, since tasks fall back on them. */
static bool is_for_tasks(const struct config_pair *pair) {
    struct kstr name = kstr_of(pair->name);
    if (!pair->value || config_rest_name(name.s) || config_sql_name(name.s)) return false;
    if (kstr_begins_with(name, CONFIG_ALERTS)) return kstr_begins_with(name, CONFIG_ALERTS "client.");
    return !kstr_begins_with(name, "https.");
}

static void write_setup(struct connect_pool *pool, const struct config_layer *settings) {
    struct connect_texts texts = {0};
    vec_push(&texts, pool->worker->visitors.bootstrap);
    vec_push(&texts, pool->worker->id);
    for (const struct config_pair *pair = settings->pairs; pair < settings->pairs + settings->n; pair++) {
        if (!is_for_tasks(pair)) continue;
        vec_push(&texts, pair->name);
        vec_push(&texts, pair->value);
    }

    strbuf_init(&pool->setup, SETUP_MAX);
    connect_message_write(&pool->setup, &(struct connect_message){CONNECT_MESSAGE_SETUP}, texts.at, texts.n);
    vec_free(&texts);
}

struct connect_pool *connect_pool_create(struct connect_worker *worker, const struct config_layer *settings) {
    struct connect_pool *pool = xcalloc(1, sizeof *pool);
    pool->worker = worker;
    pool->timer.on_due = on_timer;
    pool->mail.deliver = on_mail;
    mutex_init(&pool->lock);
    write_setup(pool, settings);

    pool->budget = (struct connect_budget){worker->settings.memory_bytes, machine_threads(),
                                           descriptors_limit(), machine_cores()};
    for (enum connect_shortage shortage = CONNECT_LACKS_MEMORY; shortage < CONNECT_SHORTAGES; shortage++)
        pool->reasons[shortage] = connect_budget_explain(&pool->budget, shortage);
    worker->host->figures->services[SERVICE_CONNECT].limit_bytes = pool->budget.bytes;
    return pool;
}

void connect_pool_free(struct connect_pool *pool) {
    if (!pool) return;

    mutex_lock(&pool->lock);
    pool->is_closing = true;
    request_step(pool);
    mutex_unlock(&pool->lock);
    if (pool->loop) {
        thread_join(&pool->thread);
        loop_timer_cancel(pool->loop, &pool->timer);
        loop_destroy(pool->loop);
    }

    for (int i = 0; i < CONNECT_SHORTAGES; i++) free(pool->reasons[i]);
    explicit_bzero(pool->setup.s, pool->setup.len);
    strbuf_free(&pool->setup);
    vec_free(&pool->processes);
    mutex_destroy(&pool->lock);
    free(pool);
}
