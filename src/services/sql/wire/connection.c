/* A connection ends when its backend has ended, and the client has taken the last bytes. A timer ticks while
 * any of these rules may become due:
 *
 *   1. A statement that has waited too long for its turn is refused.
 *   2. A backend is killed if it goes on for `kill_ms` after its time limit, a cancel, or the order to end.
 *   3. A client that does not read for `send_ms` counts as gone.
 *   4. The backend of a client that has gone is told to end, after a moment for what that has sent last.
 *   5. If all backends together have more memory than `total_bytes`, the largest is killed. They are
 *      measured: most need a small part of their own limit, and one that has no place keeps what it has.
 *
 * Killing a backend in a commit would leave the outcome unknown, and might leave a Kafka transaction open. So
 * rule 2 waits until the cluster would have aborted that anyway, and rule 5 passes it over.
 *
 * A backend that waits for its client gives up its place, and with it the time limit (control.h). */
#include "services/sql/wire/connection.h"

#include "base/container_of.h"
#include "base/io/child.h"
#include "base/io/clock.h"
#include "base/io/private_dir.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/sql.h"
#include "services/sql/engine/engine.h"
#include "services/sql/wire/tunnel.h"

enum {
    TICK_MS = 50,
    LINGER_MS = 500,    /* of rule 4 */
    SHUTDOWN_MS = 1000, /* a node gives its web process three seconds to end */
    COMMIT_SHUTDOWN_MS = 2500,
    COMMIT_MS = 90000,
    MEASURE_MS = 50, /* of rule 5; and one more for every few connections, so that it stays cheap */
    MEASURED_PER_MS = 4,
    SWEEPER_STACK = 256 << 10,
    NOTES_AT_ONCE = 16,
};

/* Times are monotonic; 0: there is none. */
struct sql_connection {
    struct sql_connections *all;
    struct sql_cancel_key key;
    char *user; /* "": nobody logs in */
    struct sql_tunnel tunnel;
    struct timer tick;

    int pid;              /* of the backend */
    struct loop_fd notes; /* their end is that of the backend; then fd is -1 */

    struct sql_ticket ticket;
    struct sql_activity activity; /* of the last statement */
    int64_t queue_end_ms;
    int64_t timeout_at_ms, cancelled_at_ms;
    int64_t gone_at_ms;
    int64_t ended_at_ms; /* when we have told the backend to end */
    bool is_shut_down, is_committing, is_killed;

    bool has_farewell;
    struct sql_error farewell; /* the client's last message */
};

static int64_t now_of(const struct sql_connection *c) { return loop_now(c->all->loop); }

static bool has_backend(const struct sql_connection *c) { return c->notes.fd >= 0; }

/* The backend has at most a few notes to read, so the socket takes this one. */
static void send_note(const struct sql_connection *c, enum sql_note_kind kind) {
    struct sql_note note = {.kind = kind};
    if (has_backend(c)) socket_send(c->notes.fd, &note, sizeof note, false);
}

/* Only the first reason counts. */
static void set_farewell(struct sql_connection *c, const char *state, const char *message,
                         const char *detail) {
    if (c->has_farewell) return;
    c->has_farewell = true;
    sql_fail(&c->farewell, state, "%s", message);
    sql_add_detail(&c->farewell, "%s", detail);
}

static void start_ticking(struct sql_connection *c) {
    if (!heap_has(&c->tick.node)) loop_timer_set(c->all->loop, &c->tick, now_of(c) + TICK_MS);
}

/* ---- statements ---- */

static void on_granted(struct sql_ticket *ticket) {
    send_note(container_of(ticket, struct sql_connection, ticket), SQL_NOTE_ADMITTED);
}

static void end_statement(struct sql_connection *c) {
    c->timeout_at_ms = 0;
    sql_admission_release(&c->all->admission, &c->ticket);
}

static void refuse_statement(struct sql_connection *c, enum sql_note_kind why) {
    end_statement(c);
    send_note(c, why);
}

static void queue_statement(struct sql_connection *c, const struct sql_note *note) {
    end_statement(c);
    if (c->cancelled_at_ms || c->ended_at_ms) {
        send_note(c, SQL_NOTE_CANCELLED);
        return;
    }

    if (note->kind == SQL_NOTE_ADMIT) {
        c->activity = (struct sql_activity){.process_id = c->key.process_id, .began_ms = now_of(c)};
        memcpy(c->activity.text, note->text, sizeof note->text - 1);
    }

    bool has_limit = note->timeout_ms > 0 && note->timeout_ms <= UINT32_MAX;
    c->timeout_at_ms = has_limit ? now_of(c) + note->timeout_ms : 0;
    c->queue_end_ms = note->kind == SQL_NOTE_ADMIT ? now_of(c) + c->all->settings->queue_ms : 0;
    sql_admission_request(&c->all->admission, &c->ticket);
}

static void begin_commit(struct sql_connection *c) {
    c->is_committing = !c->cancelled_at_ms && !c->ended_at_ms && !c->is_killed;
    send_note(c, c->is_committing ? SQL_NOTE_ADMITTED : SQL_NOTE_CANCELLED);
}

/* The backend's time to stop begins only now. */
static void end_commit(struct sql_connection *c) {
    if (!c->is_committing) return;
    c->is_committing = false;
    if (c->cancelled_at_ms) c->cancelled_at_ms = now_of(c);
    if (c->ended_at_ms && !c->is_shut_down) c->ended_at_ms = now_of(c);
}

static void cancel_statement(struct sql_connection *c) {
    if (c->cancelled_at_ms) return;
    c->cancelled_at_ms = now_of(c);
    send_note(c, SQL_NOTE_CANCEL);
    if (c->ticket.state == SQL_TICKET_QUEUED) refuse_statement(c, SQL_NOTE_CANCELLED);
    start_ticking(c);
}

/* ---- the backend ---- */

static void end_backend(struct sql_connection *c) {
    if (c->ended_at_ms) return;
    c->ended_at_ms = now_of(c);
    sql_tunnel_end_input(&c->tunnel);
    cancel_statement(c);
}

static void kill_backend(struct sql_connection *c, const char *why) {
    if (!c->has_farewell && !c->gone_at_ms)
        LOG_LIMITED(LOG_WARN, "sql", "killing the process %u of a connection: it has not stopped after %s",
                    c->key.process_id, why);
    set_farewell(c, "57014", "terminating connection because its statement did not stop",
                 "It had been cancelled, or had passed its time limit.");
    c->is_killed = true;
    child_kill(c->pid);
}

static void *sweep_spill(void *folder) {
    private_dir_sweep(folder, SQL_SPILL_NAME);
    free(folder);
    return NULL;
}

/* Removing gigabytes takes too long for the loop. Without a thread, the next engine that starts does it. */
static void start_sweeping(const struct sql_settings *settings) {
    char *folder = settings->spill_dir ? xstrdup(settings->spill_dir) : NULL;
    if (thread_start_detached("sql-sweeper", SWEEPER_STACK, sweep_spill, folder)) free(folder);
}

/* Any other farewell would let a client believe that nothing was stored, and try again. */
static void report_unknown_outcome(struct sql_connection *c) {
    struct sql_error cause = c->farewell;
    sql_fail(&c->farewell, "08007", "it is not known whether the rows were stored");
    sql_add_detail(&c->farewell, "The commit was interrupted: %s", cause.message);
}

static void report_crash(struct sql_connection *c, const char *how) {
    if (!c->gone_at_ms)
        LOG_LIMITED(LOG_WARN, "sql", "the process %u of a connection has ended with %s", c->key.process_id,
                    how);

    set_farewell(c, "57P02", "terminating connection because its process has crashed", "");
    sql_add_detail(&c->farewell, "It has ended with %s. Other connections are not affected.", how);
    sql_add_hint(&c->farewell, "If the statement needs much memory, see " CONFIG_SQL "memory.bytes.");
}

static void reap_backend(struct sql_connection *c) {
    loop_remove(c->all->loop, &c->notes);
    socket_close(c->notes.fd);
    c->notes.fd = -1;
    c->cancelled_at_ms = 0;
    end_statement(c);

    char how[CHILD_ENDING];
    if (child_reap(c->pid, how)) return;

    if (!c->has_farewell) report_crash(c, how);
    if (c->is_committing) report_unknown_outcome(c);
    start_sweeping(c->all->settings);
}

/* The backend runs strangers' statements, so its notes may come in any order without harm to others. */
static void read_notes(struct sql_connection *c) {
    for (int i = 0; i < NOTES_AT_ONCE; i++) {
        struct sql_note note;
        ssize_t got = socket_recv(c->notes.fd, &note, sizeof note);
        if (got == OE_AGAIN) return;
        if (got != sizeof note) {
            reap_backend(c);
            return;
        }

        if (note.kind == SQL_NOTE_ADMIT || note.kind == SQL_NOTE_RESUME) queue_statement(c, &note);
        if (note.kind == SQL_NOTE_LEAVE) end_statement(c);
        if (note.kind == SQL_NOTE_STOPPED) c->cancelled_at_ms = 0;
        if (note.kind == SQL_NOTE_COMMIT) begin_commit(c);
        if (note.kind == SQL_NOTE_TOLD) end_commit(c);
    }
}

/* ---- the rules ---- */

static bool has_passed(const struct sql_connection *c, int64_t since_ms, int64_t ms) {
    return since_ms && now_of(c) >= since_ms + ms;
}

static void check_queue(struct sql_connection *c) {
    if (c->ticket.state != SQL_TICKET_QUEUED) return;
    if (has_passed(c, c->timeout_at_ms, 0))
        refuse_statement(c, SQL_NOTE_TIMED_OUT);
    else if (has_passed(c, c->queue_end_ms, 0))
        refuse_statement(c, SQL_NOTE_BUSY);
}

static void check_client(struct sql_connection *c) {
    struct sql_tunnel *tunnel = &c->tunnel;

    int64_t patience_ms = c->is_shut_down ? TICK_MS : c->all->settings->send_ms;
    if (has_passed(c, tunnel->client.blocked_at_ms, patience_ms)) {
        tunnel->client.is_deaf = true;
        sql_tunnel_move(tunnel);
    }

    /* A client is not read while its backend takes nothing, so the tunnel does not see it leave. */
    if (!c->gone_at_ms && sql_tunnel_is_pending(&tunnel->backend) &&
        socket_peer_ended(tunnel->client.stream.fd))
        c->gone_at_ms = now_of(c);
    if (has_passed(c, c->gone_at_ms, LINGER_MS)) end_backend(c);
}

static void check_backend(struct sql_connection *c) {
    int64_t kill_ms = c->all->settings->kill_ms;
    int64_t shutdown_ms = c->is_committing ? COMMIT_SHUTDOWN_MS : SHUTDOWN_MS;
    if (c->is_committing && kill_ms < COMMIT_MS) kill_ms = COMMIT_MS;
    if (!has_backend(c)) return;

    if (has_passed(c, c->ended_at_ms, c->is_shut_down ? shutdown_ms : kill_ms))
        kill_backend(c, "the connection's end");
    else if (has_passed(c, c->cancelled_at_ms, kill_ms))
        kill_backend(c, "a cancel");
    else if (has_passed(c, c->timeout_at_ms, kill_ms))
        kill_backend(c, "its time limit");
}

static void kill_for_memory(struct sql_connection *c, int64_t bytes, int64_t total) {
    LOG_LIMITED(LOG_WARN, "sql",
                "killing the process %u of a connection: it has %lld of all %lld MiB; see " CONFIG_SQL
                "memory.total.bytes",
                c->key.process_id, (long long)(bytes >> 20), (long long)(total >> 20));
    set_farewell(c, "53200", "terminating connection because the server is out of memory",
                 "All connections together have more than " CONFIG_SQL
                 "memory.total.bytes, and this one had the most.");
    c->is_killed = true;
    child_kill(c->pid);
}

static void check_memory(struct timer *timer) {
    struct sql_connections *all = container_of(timer, struct sql_connections, measuring);
    struct sql_connection *largest = NULL;
    int64_t most = 0, total = 0;

    vec_each (each, &all->open) {
        struct sql_connection *c = *each;
        int64_t bytes = has_backend(c) && !c->is_killed && !c->is_committing ? child_memory(c->pid) : 0;
        total += bytes;
        if (bytes <= most) continue;
        largest = c;
        most = bytes;
    }
    if (largest && total > all->settings->total_bytes) kill_for_memory(largest, most, total);
}

/* Backends grow only while something happens, so idle ones cost no timer. */
static void start_measuring(struct sql_connections *all) {
    if (heap_has(&all->measuring.node)) return;
    all->measuring.on_due = check_memory;
    loop_timer_set(all->loop, &all->measuring,
                   loop_now(all->loop) + MEASURE_MS + all->open.n / MEASURED_PER_MS);
}

static void close_connection(struct sql_connection *c) {
    struct sql_connections *all = c->all;
    loop_timer_cancel(all->loop, &c->tick);
    sql_tunnel_close(&c->tunnel);

    int place = 0;
    while (all->open.at[place] != c) place++;
    vec_swap_remove(&all->open, place);
    if (!all->open.n) loop_timer_cancel(all->loop, &all->measuring);
    free(c->user);
    free(c);
    all->on_closed(all);
}

/* After every event. It may free the connection. */
static void follow_tunnel(struct sql_connection *c) {
    struct sql_tunnel *tunnel = &c->tunnel;
    start_measuring(c->all);

    bool is_over = !has_backend(c) && (tunnel->backend.has_ended || tunnel->client.is_deaf);
    if (is_over && c->has_farewell) {
        c->has_farewell = false;
        sql_tunnel_add_error(tunnel, &c->farewell);
    }
    if (is_over && !sql_tunnel_is_pending(&tunnel->client)) {
        close_connection(c);
        return;
    }

    bool is_gone = tunnel->client.has_ended || tunnel->client.is_deaf;
    if (is_gone && !c->gone_at_ms) c->gone_at_ms = now_of(c);

    bool has_statement = c->ticket.state != SQL_TICKET_UNUSED;
    bool must_stop = c->cancelled_at_ms || c->gone_at_ms || c->ended_at_ms;
    bool is_blocked = sql_tunnel_is_pending(&tunnel->client) || sql_tunnel_is_pending(&tunnel->backend);
    if (has_statement || must_stop || is_blocked) start_ticking(c);
}

static void on_tunnel(struct sql_tunnel *tunnel) {
    follow_tunnel(container_of(tunnel, struct sql_connection, tunnel));
}

static void on_notes(struct loop_fd *event, uint32_t events) {
    struct sql_connection *c = container_of(event, struct sql_connection, notes);
    read_notes(c);
    follow_tunnel(c);
}

static void on_tick(struct timer *timer) {
    struct sql_connection *c = container_of(timer, struct sql_connection, tick);
    check_queue(c);
    check_client(c);
    check_backend(c);
    follow_tunnel(c);
}

/* ---- all connections ---- */

/* Returns the socket for the client's bytes, or OE_INVALID. */
static int start_backend(struct sql_connection *c, struct sql_error *error) {
    struct sql_connections *all = c->all;
    int data;
    const char *why;
    if (child_start(all->command, all->settings->spill_dir, &c->pid, &data, &c->notes.fd, &why)) {
        LOG_LIMITED(LOG_WARN, "sql", "cannot start the process of a connection: %s", why);
        return sql_fail(error, "53000", "could not start a process for the connection: %s", why);
    }
    if (!loop_add(all->loop, &c->notes, LOOP_READ)) return data;

    char how[CHILD_ENDING];
    child_reap(c->pid, how);
    socket_close(data);
    socket_close(c->notes.fd);
    return sql_fail_memory(error);
}

int sql_connections_add(struct sql_connections *all, const struct sql_channel *client,
                        struct sql_setup *setup, const struct sql_login *login, struct sql_error *error) {
    if (all->open.n >= all->settings->connections_max) {
        sql_fail(error, "53300", "sorry, too many clients already");
        return sql_add_hint(error, "Close idle connections, or raise " CONFIG_SQL "connections.max.");
    }

    struct sql_connection *c = xmalloc(sizeof *c);
    *c = (struct sql_connection){
        .all = all, .tick.on_due = on_tick, .notes.on_events = on_notes, .ticket.on_granted = on_granted};
    int data = start_backend(c, error);
    if (data < 0) {
        free(c);
        return OE_INVALID;
    }
    c->key = setup->key = (struct sql_cancel_key){(uint32_t)c->pid, (uint32_t)clock_entropy()};
    c->user = xstrdup(login->user ? login->user : "");
    vec_push(&all->open, c);

    struct kstr unread = sql_channel_unread(client);
    sql_tunnel_init(&c->tunnel, all->loop, client->stream, data, on_tunnel);
    sql_setup_write(setup, login, &c->tunnel.backend.pending);
    strbuf_add(&c->tunnel.backend.pending, unread.s, (size_t)unread.len);
    sql_tunnel_move(&c->tunnel);
    start_ticking(c);
    return 0;
}

void sql_connections_cancel(struct sql_connections *all, struct sql_cancel_key key) {
    vec_each (each, &all->open) {
        struct sql_connection *c = *each;
        if (c->key.process_id == key.process_id && c->key.secret == key.secret && has_backend(c))
            cancel_statement(c);
    }
}

static bool runs_statement_of(const struct sql_connection *c, const char *user) {
    return c->ticket.state != SQL_TICKET_UNUSED && !strcmp(c->user, user ? user : "");
}

int sql_connections_list(struct sql_connections *all, const char *user, struct sql_activity **out) {
    VEC(struct sql_activity) found = {0};
    vec_each (each, &all->open) {
        if (!runs_statement_of(*each, user)) continue;
        vec_push(&found, (*each)->activity);
        found.at[found.n - 1].is_queued = (*each)->ticket.state == SQL_TICKET_QUEUED;
    }

    *out = found.at;
    return found.n;
}

bool sql_connections_cancel_own(struct sql_connections *all, const char *user, uint32_t process_id) {
    vec_each (each, &all->open) {
        if ((*each)->key.process_id != process_id || !runs_statement_of(*each, user)) continue;
        cancel_statement(*each);
        return true;
    }
    return false;
}

void sql_connections_shut_down(struct sql_connections *all) {
    vec_each (each, &all->open) {
        struct sql_connection *c = *each;
        c->is_shut_down = true;
        set_farewell(c, "57P01", "terminating connection due to administrator command", "");
        end_backend(c);
        start_ticking(c);
    }
}
