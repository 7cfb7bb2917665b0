#include "services/connect/runtime/process.h"

#include <inttypes.h>

#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/io/process/child.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/connect/store/statuses.h"

enum {
    ENDING_MS = 5000, /* for a process to stop its tasks and exit, before it is killed */
    PAUSE_MS_LEAST = 500,
    PAUSE_MS_MOST = 60000,
    WELL_MS = 60000, /* a process that has run for so long has a clean record */
    CRASHES_MAX = 5,
    SETTLED_MS = 3600000, /* likewise, of evictions */
    DOUBLINGS_MAX = 6,    /* how often the wait may double before an evicted process is trusted with more */
    OVERRUNS_MAX = 3,
    STUCK_MS = 5000, /* after it was killed */
    REPORTS_AT_ONCE = 1024,
    TOPICS_MAX = 100000, /* that wait for the supervisor */
    START_MAX = 16 << 20,
};

static const struct connect_run_figures no_figures = {.state = CONNECT_UNASSIGNED,
                                                      .lag = -1,
                                                      .behind_bytes = -1,
                                                      .behind_ms = -1,
                                                      .slot_bytes = -1,
                                                      .schedule = CONNECT_NO_SCHEDULE};

/* ---- runs ---- */

struct connect_process *connect_process_create(struct connect_worker *worker, const char *connector) {
    struct connect_process *process = xcalloc(1, sizeof *process);
    process->worker = worker;
    process->connector = xstrdup(connector);
    return process;
}

void connect_process_free(struct connect_process *process) {
    ASSERT(!connect_process_is_reachable(process) && !process->handles.n);
    vec_free(&process->handles);
    free(process->setback);
    free(process->connector);
    free(process);
}

struct connect_handle *connect_process_add(struct connect_process *process,
                                           const struct connect_definition *definition, int number) {
    struct connect_handle *handle = xcalloc(1, sizeof *handle);
    *handle = (struct connect_handle){process, number, .figures = no_figures};
    vec_push(&process->handles, handle);

    struct connect_texts texts = {0};
    vec_push(&texts, definition->name);
    vec_push(&texts, definition->resumed_on ?: "");
    for (int i = 0; i < definition->settings_n; i++) {
        vec_push(&texts, definition->settings[i].name);
        vec_push(&texts, definition->settings[i].value);
    }
    struct connect_message message = {CONNECT_MESSAGE_START, number,
                                      .start = {definition->target, definition->pinned_host != NULL}};
    strbuf_init(&handle->start, START_MAX);
    connect_message_write(&handle->start, &message, texts.at, texts.n);
    vec_free(&texts);
    return handle;
}

void connect_process_remove(struct connect_handle *handle) {
    struct connect_process *process = handle->process;
    ASSERT(handle->phase == CONNECT_HAS_ENDED);
    int i = 0;
    while (process->handles.at[i] != handle) i++;
    vec_remove(&process->handles, i);

    vec_each (name, &handle->news) free(*name);
    vec_free(&handle->news);
    strbuf_free(&handle->start);
    free(handle->trace);
    free(handle);
}

/* trace may be NULL. The API shows a failure at once, even while the supervisor waits for the cluster. */
static void set_state(struct connect_handle *handle, enum connect_state state, const char *trace) {
    struct connect_process *process = handle->process;
    if (state == handle->figures.state && kstr_equal(kstr_of(trace), kstr_of(handle->trace))) return;

    free(handle->trace);
    handle->trace = trace ? xstrdup(trace) : NULL;
    handle->figures.state = state;
    if (state == CONNECT_FAILED)
        connect_worker_note_failure(process->worker, process->connector, handle->number, trace);
    connect_worker_wake(process->worker);
}

void connect_process_keep_waiting(struct connect_handle *handle, const char *why) {
    set_state(handle, CONNECT_UNASSIGNED, why);
}

static bool is_in_process(const struct connect_handle *handle) {
    return handle->phase == CONNECT_RUNS || handle->phase == CONNECT_STOPS;
}

int connect_process_count_tasks(const struct connect_process *process) {
    int n = 0;
    for (int i = 0; i < process->handles.n; i++)
        n += is_in_process(process->handles.at[i]) && process->handles.at[i]->number != CONNECT_NO_TASK;
    return n;
}

static void end_run(struct connect_handle *handle) {
    handle->process->running -= is_in_process(handle);
    handle->phase = CONNECT_HAS_ENDED;
    connect_worker_wake(handle->process->worker);
}

/* The run has left its process, and nobody has asked for that. */
static void interrupt_run(struct connect_handle *handle) {
    if (handle->must_stop || handle->figures.state == CONNECT_FAILED) {
        end_run(handle);
        return;
    }

    handle->process->running--;
    handle->phase = CONNECT_WAITS;
    connect_process_keep_waiting(handle, handle->process->setback);

    struct connect_run_figures last = handle->figures;
    handle->figures = no_figures;
    handle->figures.records = handle->records_before = last.records;
    handle->figures.skipped = handle->skipped_before = last.skipped;
    handle->figures.skipped_at_ms = last.skipped_at_ms;
}

void connect_process_start_run(struct connect_handle *handle) {
    struct connect_process *process = handle->process;
    ASSERT(process->pid && !connect_process_is_ending(process) && handle->phase == CONNECT_WAITS);

    strbuf_add(&process->channel.out, handle->start.s, handle->start.len);
    handle->phase = CONNECT_RUNS;
    handle->busy_ms = clock_mono_ms();
    process->running++;
    set_state(handle, CONNECT_UNASSIGNED, NULL);
}

/* It has as long as a session lasts: by then its group would have given it up. */
static void stop_run(struct connect_handle *handle) {
    if (handle->phase != CONNECT_RUNS) return;

    struct connect_message message = {CONNECT_MESSAGE_STOP, handle->number};
    connect_message_write(&handle->process->channel.out, &message, NULL, 0);
    handle->phase = CONNECT_STOPS;
    handle->stop_by_ms = clock_mono_ms() + handle->process->worker->settings.session_ms + ENDING_MS;
}

/* ---- setbacks ---- */

/* Takes over the sentence. */
static void note_setback(struct connect_process *process, char *sentence) {
    int64_t now = clock_mono_ms();
    LOG_WARN("connect", "connector %s: %s", process->connector, sentence);
    free(process->setback);
    process->setback = sentence;

    bool was_well =
        process->pid && now - process->started_ms > WELL_MS && now - process->start_at_ms > WELL_MS;
    if (was_well) process->pause_ms = process->crashes = 0;
    process->pause_ms = process->pause_ms ? 2 * process->pause_ms : PAUSE_MS_LEAST;
    if (process->pause_ms > PAUSE_MS_MOST) process->pause_ms = PAUSE_MS_MOST;
    process->start_at_ms = now + process->pause_ms;
}

static void lift_limits(struct connect_process *process) {
    process->relax_at_ms = process->needed_bytes = process->running_max = 0;
}

/* Takes over the trace. Tasks that wait fail too, or they would only take the place of the others. A gauge is
 * spared unless it is alone. Whoever restarts the tasks gives them a clean record. */
static void fail_runs(struct connect_process *process, char *trace) {
    LOG_ERROR("connect", "connector %s has failed: %s", process->connector, trace);
    bool has_tasks = connect_process_count_tasks(process) > 0;
    vec_each (each, &process->handles) {
        struct connect_handle *handle = *each;
        if (handle->phase == CONNECT_HAS_ENDED || (handle->number == CONNECT_NO_TASK) == has_tasks) continue;

        set_state(handle, CONNECT_FAILED, trace);
        if (handle->phase == CONNECT_WAITS) end_run(handle);
    }
    free(trace);

    process->crashes = process->evictions = process->overruns = 0;
    process->pause_ms = process->start_at_ms = 0;
    lift_limits(process);
}

/* Only a crash is the connector's own fault. The kernel kills these processes first when anything else takes
 * the memory, and they give up when they cannot have a thread. Both pass. */
static void note_end(struct connect_process *process, enum child_fate fate, const char *ending) {
    process->worker->host->figures->services[SERVICE_CONNECT].restarts++;
    note_setback(
        process,
        xasprintf("The connector's process has ended with %s, and will start again%s", ending,
                  fate == CHILD_KILLED ? ". The machine or the container may be out of memory" : ""));
    if (fate != CHILD_CRASHED || ++process->crashes < CRASHES_MAX) return;

    fail_runs(process,
              xasprintf("The connector's process has crashed %d times in a row, the last time with %s. "
                        "See the worker's log",
                        process->crashes, ending));
}

/* Each eviction may repeat records, so each doubles the time until the next one is risked. */
static void postpone_relaxing(struct connect_process *process) {
    int doublings = process->evictions <= DOUBLINGS_MAX ? process->evictions - 1 : DOUBLINGS_MAX;
    process->relax_at_ms = clock_mono_ms() + ((int64_t)WELL_MS << doublings);
    process->peak_bytes = 0;
}

/* It comes back with half of its tasks. Those of a sink take over the partitions of the others. */
void connect_process_evict(struct connect_process *process, int64_t budget_bytes) {
    int64_t bytes = connect_process_bytes(process), now = clock_mono_ms();
    int tasks = connect_process_count_tasks(process);
    process->worker->host->figures->services[SERVICE_CONNECT].restarts++;
    note_setback(process,
                 xasprintf("Waiting for memory: the connectors of this worker have %" PRId64 " MiB, and "
                           "this one was stopped when it used %" PRId64 " MiB. Lower tasks.max, add a "
                           "worker, or raise " CONFIG_CONNECT "memory.bytes",
                           budget_bytes >> 20, bytes >> 20));

    if (now - process->started_ms > SETTLED_MS) process->evictions = process->overruns = 0;
    process->evictions++;
    process->overruns = tasks == 1 && bytes > budget_bytes / 4 * 3 ? process->overruns + 1 : 0;

    process->running_max = tasks > 1 ? (tasks + 1) / 2 : 1;
    process->needed_bytes = tasks > 1 ? bytes / tasks * process->running_max : bytes;
    if (process->needed_bytes > budget_bytes) process->needed_bytes = budget_bytes;
    postpone_relaxing(process);

    process->is_evicted = true;
    process->kill_at_ms = now + ENDING_MS;
    vec_each (handle, &process->handles) stop_run(*handle);
    if (process->overruns < OVERRUNS_MAX) return;

    fail_runs(process,
              xasprintf("The task needs more memory than it can have: the connectors of this worker have "
                        "%" PRId64 " MiB, and it was stopped %d times in a row, the last time when it used "
                        "%" PRId64 " MiB. Raise " CONFIG_CONNECT "memory.bytes, and restart the task",
                        budget_bytes >> 20, process->overruns, bytes >> 20));
}

/* One that waits asks for less, because its need may have passed. One that runs gets twice the tasks if twice
 * its memory would have fitted. */
static void relax_limits(struct connect_process *process, int64_t free_bytes) {
    int64_t bytes = connect_process_bytes(process);
    if (bytes > process->peak_bytes) process->peak_bytes = bytes;
    if (!process->relax_at_ms || clock_mono_ms() < process->relax_at_ms) return;

    if (!process->pid)
        process->needed_bytes /= 2;
    else if (2 * process->peak_bytes <= bytes + free_bytes)
        process->running_max *= 2;

    postpone_relaxing(process);
    if (process->running_max > CONNECT_TASKS_MAX) lift_limits(process);
}

/* ---- the process ---- */

void connect_process_spawn(struct connect_process *process, const struct strbuf *setup, struct loop *loop,
                           void (*on_events)(struct loop_fd *socket, uint32_t events)) {
    static char *const command[] = {"ottla", "web", "--" CONNECT_PROCESS_OPTION, NULL};
    int pid, control;
    const char *why;
    if (child_start_trusted(command, &pid, &control, &why)) {
        note_setback(process, xasprintf("The connector's process cannot be started: %s", why));
        return;
    }

    process->pid = pid;
    process->loop = loop;
    process->socket = (struct loop_fd){on_events, control};
    process->started_ms = clock_mono_ms();
    connect_channel_init(&process->channel, control);
    strbuf_add(&process->channel.out, setup->s, setup->len);
    if (loop_add(loop, &process->socket, LOOP_READ)) child_kill(pid); /* the next exchange notices */
}

static void interrupt_runs(struct connect_process *process) {
    vec_each (handle, &process->handles) {
        if (is_in_process(*handle)) interrupt_run(*handle);
    }
}

/* If its end is a surprise, its runs stay until it is known how it came about. */
void connect_process_kill(struct connect_process *process) {
    ASSERT(connect_process_is_reachable(process));
    child_kill(process->pid); /* one that is ending already keeps its status */
    process->killed_ms = clock_mono_ms();
    process->own_bytes = process->helper_bytes = 0;

    loop_timer_cancel(process->loop, &process->pulse_timer);
    loop_remove(process->loop, &process->socket);
    socket_close(process->socket.fd);
    connect_channel_free(&process->channel);
    if (process->kill_at_ms) interrupt_runs(process);
}

static void show_stuck(struct connect_process *process) {
    interrupt_runs(process);
    vec_each (handle, &process->handles) {
        if ((*handle)->phase != CONNECT_WAITS) continue;
        connect_process_keep_waiting(*handle,
                                     "Waiting for the connector's former process, which has been killed "
                                     "but does not end. Check whether a disk hangs");
    }
}

static void reap_process(struct connect_process *process) {
    char ending[CHILD_ENDING];
    enum child_fate fate = child_try_reap(process->pid, ending);
    if (fate == CHILD_LIVES) {
        if (clock_mono_ms() - process->killed_ms > STUCK_MS) show_stuck(process);
        return;
    }

    if (!process->kill_at_ms && fate != CHILD_SUCCEEDED) note_end(process, fate, ending);
    interrupt_runs(process);

    ASSERT(!process->running);
    process->pid = 0;
    process->kill_at_ms = process->killed_ms = 0;
    process->is_evicted = process->awaits_room = false;
}

/* A thread cannot be killed, so a run that hangs takes the others with it. */
static void order_stops(struct connect_process *process) {
    int64_t now = clock_mono_ms();
    vec_each (each, &process->handles) {
        struct connect_handle *handle = *each;
        if (handle->must_stop) stop_run(handle);
        if (handle->phase != CONNECT_STOPS || now < handle->stop_by_ms || process->kill_at_ms) continue;

        note_setback(process,
                     xstrdup("The connector's process was killed, because a task did not stop in time"));
        process->kill_at_ms = now;
    }
}

void connect_process_follow(struct connect_process *process, int64_t free_bytes) {
    if (process->killed_ms) reap_process(process);
    vec_each (handle, &process->handles) {
        if ((*handle)->must_stop && (*handle)->phase == CONNECT_WAITS) end_run(*handle);
    }
    relax_limits(process, free_bytes);
    if (!connect_process_is_reachable(process)) return;

    order_stops(process);
    int64_t now = clock_mono_ms();
    if (process->kill_at_ms && now >= process->kill_at_ms) {
        connect_process_kill(process);
    } else if (!process->running) {
        if (!process->kill_at_ms) process->kill_at_ms = now + ENDING_MS;
        socket_end_sending(process->socket.fd);
    }
}

/* ---- messages ---- */

void connect_process_pulse(struct connect_process *process, const struct connect_pulse *pulse) {
    if (process->awaits_room || connect_process_is_ending(process)) return;

    struct connect_message message = {CONNECT_MESSAGE_PULSE, .pulse = *pulse};
    connect_message_write(&process->channel.out, &message, NULL, 0);
    process->pulse = *pulse;
}

/* Runs that are refused together are one setback. */
static void put_off_run(struct connect_handle *handle, const char *why) {
    if (clock_mono_ms() >= handle->process->start_at_ms) note_setback(handle->process, xstrdup(why));
    interrupt_run(handle);
}

/* The process may be corrupt, so a report is only believed as far as it makes sense. Returns whether the run
 * has ended. */
static bool take_report(struct connect_process *process, const struct connect_message *message,
                        const struct connect_texts *texts) {
    struct connect_handle *handle = NULL;
    vec_each (each, &process->handles) {
        if ((*each)->number == message->task && is_in_process(*each)) handle = *each;
    }
    struct connect_run_figures figures = message->report;
    if (!handle || !texts->n || figures.state < 0 || figures.state > CONNECT_FAILED) return false;

    const char *trace = *texts->at[0] ? texts->at[0] : NULL;
    if (figures.has_ended && figures.state == CONNECT_UNASSIGNED && trace) {
        put_off_run(handle, trace);
        return true;
    }

    /* fail_runs may have failed it from outside. */
    if (handle->figures.state != CONNECT_FAILED) set_state(handle, (enum connect_state)figures.state, trace);
    figures.state = handle->figures.state;
    figures.records += handle->records_before;
    figures.skipped += handle->skipped_before;
    if (!figures.skipped_at_ms) figures.skipped_at_ms = handle->figures.skipped_at_ms;
    if (figures.records != handle->figures.records) handle->busy_ms = clock_mono_ms();
    handle->figures = figures;

    for (int i = 1; i < texts->n && handle->news.n < TOPICS_MAX; i++)
        vec_push(&handle->news, xstrdup(texts->at[i]));
    if (texts->n > 1) connect_worker_wake(process->worker);

    if (figures.has_ended && process->is_evicted)
        interrupt_run(handle);
    else if (figures.has_ended)
        end_run(handle);
    return figures.has_ended;
}

static void send_queued(struct connect_process *process) {
    bool awaits_room = connect_channel_flush(&process->channel) == OE_AGAIN;
    if (awaits_room != process->awaits_room)
        loop_change(process->loop, &process->socket, awaits_room ? LOOP_READ | LOOP_WRITE : LOOP_READ);
    process->awaits_room = awaits_room;
}

bool connect_process_exchange(struct connect_process *process) {
    struct connect_message message;
    struct connect_texts texts = {0};
    bool has_ended = false;
    int err = 0;
    send_queued(process);

    for (int i = 0;
         i < REPORTS_AT_ONCE && !(err = connect_channel_receive(&process->channel, &message, &texts)); i++) {
        if (message.kind == CONNECT_MESSAGE_REPORT) has_ended |= take_report(process, &message, &texts);
        if (message.kind == CONNECT_MESSAGE_HELPERS && message.helper_bytes >= 0)
            process->helper_bytes = message.helper_bytes;
    }
    vec_free(&texts);

    if (err == OE_CLOSED) connect_process_kill(process);
    return has_ended || err == OE_CLOSED;
}
