/* A connection ends when its backend has ended, and the client has taken the last bytes. A timer ticks while
 * any of these rules may become due:
 *
 *   1. A statement that has waited too long for its turn is refused.
 *   2. A backend is killed if it continues for `kill_ms` after its time limit, a cancel, or the order to end.
 *   3. A client that does not read for `send_ms` counts as gone. The backend sees one that stops sending.
 *   4. The backend of a client that has gone is told to end, after a moment for what that has sent last.
 *   5. If all backends together have more memory than `total_bytes`, the user who has the most loses the
 *      largest. They are measured: most need a small part of their own limit, and one that has no place keeps
 *      what it has.
 *
 * Killing a backend in a commit would leave the outcome unknown, and might leave a Kafka transaction open. So
 * rule 2 waits until the cluster would have aborted that anyway, and rule 5 passes it over.
 *
 * A backend that waits for its client gives up its place, and with it the time limit (control.h). */
#include "services/sql/wire/connection.h"

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/fs/private_dir.h"
#include "base/io/process/child.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/sql.h"
#include "services/sql/engine/engine.h"
#include "services/sql/wire/tunnel.h"

enum {
    TICK_MS = 50,
    LINGER_MS = 500,    /* the delay in rule 4 */
    SHUTDOWN_MS = 1000, /* a node gives its web process three seconds to end */
    COMMIT_SHUTDOWN_MS = 2500,
    COMMIT_MS = 90000,
    /* The interval for rule 5; it grows by 1 ms for every few connections, so that it stays cheap. */
    MEASURE_MS = 50,
    MEASURED_PER_MS = 4,
    SWEEPER_STACK = 256 << 10,
    NOTES_AT_ONCE = 16,
};

/* Times are monotonic; 0: there is none. */
struct sql_connection {
    struct sql_connections *all;
    struct sql_cancel_key key;
    struct web_user *login;      /* held; NULL: nobody logs in */
    struct sql_account *account; /* its user's connections share it, and the last one frees it */
    struct sql_tunnel tunnel;
    struct timer tick;

    int pid;              /* the backend's process id */
    struct loop_fd notes; /* their end is that of the backend; then fd is -1 */

    struct sql_ticket ticket;
    struct sql_activity activity; /* its state is never SQL_ACTIVITY_QUEUED: the ticket knows that */
    int64_t bytes;                /* memory in use, as last measured */
    int64_t queue_end_ms;
    int64_t timeout_at_ms, cancelled_at_ms;
    int64_t gone_at_ms;
    int64_t ended_at_ms; /* when we have told the backend to end */
    bool is_terminated, is_shut_down, is_committing, is_killed;

    bool has_farewell;
    struct sql_error farewell; /* the client's last message */
};

static int64_t now_of(const struct sql_connection *c) { return loop_now(c->all->loop); }

static bool has_backend(const struct sql_connection *c) { return c->notes.fd >= 0; }

/* The backend has at most a few notes to read, so the socket takes this one. */
static void send_full_note(const struct sql_connection *c, const struct sql_note *note) {
    if (has_backend(c)) socket_send(c->notes.fd, note, sizeof *note, false);
}

static void send_note(const struct sql_connection *c, enum sql_note_kind kind) {
    send_full_note(c, &(struct sql_note){.kind = kind});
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

/* ---- what other sessions see of it ---- */

static void set_state(struct sql_connection *c, enum sql_activity_state state) {
    struct sql_activity *activity = &c->activity;
    activity->state = state;
    activity->state_ms = clock_wall_ms();

    if (state == SQL_ACTIVITY_IDLE)
        activity->transaction_ms = 0;
    else if (!activity->transaction_ms)
        activity->transaction_ms = activity->state_ms;
}

/* One statement may ask for a place many times: for each message, or for each step of a subscription. */
static void show_statement(struct sql_connection *c, const char *text) {
    struct sql_activity *activity = &c->activity;
    if (activity->state == SQL_ACTIVITY_ACTIVE && !strncmp(activity->text, text, SQL_SHOWN_TEXT)) return;

    c->all->figures->requests++;
    set_state(c, SQL_ACTIVITY_ACTIVE);
    activity->statement_ms = activity->state_ms;
    sql_copy_shown(activity->text, sizeof activity->text, text);
}

/* A backend that lies here could hide a statement, but not one that has a place. */
static void show_idle(struct sql_connection *c, int64_t status) {
    if (c->ticket.state != SQL_TICKET_UNUSED) return;
    if (status == 'T')
        set_state(c, SQL_ACTIVITY_IN_TRANSACTION);
    else
        set_state(c, status == 'E' ? SQL_ACTIVITY_ABORTED : SQL_ACTIVITY_IDLE);
}

static void describe_connection(const struct sql_connection *c, struct sql_activity *out) {
    *out = c->activity;
    if (c->ticket.state == SQL_TICKET_GRANTED) out->state = SQL_ACTIVITY_ACTIVE;
    if (c->ticket.state == SQL_TICKET_QUEUED) out->state = SQL_ACTIVITY_QUEUED;
}

/* ---- statements ---- */

static void on_granted(struct sql_ticket *ticket) {
    struct sql_connection *c = container_of(ticket, struct sql_connection, ticket);
    c->all->figures->active++;
    send_note(c, SQL_NOTE_ADMITTED);
}

static void end_statement(struct sql_connection *c) {
    c->timeout_at_ms = 0;
    if (c->ticket.state == SQL_TICKET_GRANTED) c->all->figures->active--;
    sql_admission_release(&c->all->admission, &c->ticket);
}

static void refuse_statement(struct sql_connection *c, enum sql_note_kind why) {
    end_statement(c);
    send_note(c, why);
}

static void refuse_as_busy(struct sql_connection *c) {
    service_figures_note_error(c->all->figures, clock_mono_ms());
    enum sql_room room = sql_places_room(&c->all->admission.places, c->account, c->account->statements);
    end_statement(c);
    send_full_note(c, &(struct sql_note){SQL_NOTE_BUSY, room});
}

static void queue_statement(struct sql_connection *c, const struct sql_note *note) {
    end_statement(c);
    if (c->cancelled_at_ms || c->ended_at_ms) {
        send_note(c, SQL_NOTE_CANCELLED);
        return;
    }

    if (note->kind == SQL_NOTE_ADMIT) show_statement(c, note->text);

    bool has_limit = note->number > 0 && note->number <= UINT32_MAX;
    c->timeout_at_ms = has_limit ? now_of(c) + note->number : 0;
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

/* The message is the client's last one. */
static void terminate_connection(struct sql_connection *c, const char *state, const char *message) {
    if (c->is_terminated) return;
    c->is_terminated = true;
    set_farewell(c, state, message, "");
    send_note(c, SQL_NOTE_TERMINATE);
    end_backend(c);
    start_ticking(c);
}

static void terminate_by_command(struct sql_connection *c) {
    terminate_connection(c, "57P01", "terminating connection due to administrator command");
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
    sql_add_hint(&c->farewell, "Signal 9 may mean that the machine or the container was out of memory. "
                               "If the statement needs much, see " CONFIG_SQL "memory.bytes.");
}

static void reap_backend(struct sql_connection *c) {
    loop_remove(c->all->loop, &c->notes);
    socket_close(c->notes.fd);
    c->notes.fd = -1;
    c->cancelled_at_ms = 0;
    end_statement(c);

    char how[CHILD_ENDING];
    c->all->figures->processes--;
    if (child_reap(c->pid, how)) return;

    service_figures_note_error(c->all->figures, clock_mono_ms());
    if (!c->has_farewell) report_crash(c, how);
    if (c->is_committing) report_unknown_outcome(c);
    start_sweeping(c->all->settings);
}

/* ---- one session looks at the others ---- */

static bool may_see(const char *owner, bool is_administrator, const struct sql_connection *c) {
    return is_administrator || !strcmp(c->account->owner, owner);
}

static struct sql_connection *find_connection(struct sql_connections *all, int64_t process_id) {
    vec_each (each, &all->open)
        if ((*each)->key.process_id == process_id) return *each;
    return NULL;
}

/* owner: of the user who wants it, and may. */
static void signal_connection(struct sql_connection *c, enum sql_signal signal, const char *owner) {
    if (strcmp(c->account->owner, owner) != 0)
        LOG_INFO("sql", "%s %s of %s, in process %u", owner,
                 signal == SQL_SIGNAL_CANCEL ? "cancels a statement" : "ends a connection", c->account->owner,
                 c->key.process_id);

    if (signal == SQL_SIGNAL_TERMINATE)
        terminate_by_command(c);
    else if (has_backend(c))
        cancel_statement(c);
}

static void answer_signal(const struct sql_connection *c, int64_t process_id, enum sql_signal signal) {
    struct sql_connection *other = find_connection(c->all, process_id);
    struct sql_note finding = {SQL_NOTE_FINDING, other ? SQL_SIGNAL_DENIED : SQL_SIGNAL_NO_SESSION};

    if (other && !c->is_terminated && may_see(c->account->owner, c->account->is_administrator, other)) {
        signal_connection(other, signal, c->account->owner);
        finding.number = SQL_SIGNAL_SENT;
    }
    send_full_note(c, &finding);
}

static void answer_next_session(const struct sql_connection *c, int64_t process_id) {
    const struct sql_connection *next = NULL;
    vec_each (each, &c->all->open) {
        uint32_t id = (*each)->key.process_id;
        if (id <= process_id || (next && id > next->key.process_id)) continue;
        if (may_see(c->account->owner, c->account->is_administrator, *each)) next = *each;
    }

    struct sql_note finding = {SQL_NOTE_FINDING, next != NULL};
    if (next) describe_connection(next, &finding.session);
    send_full_note(c, &finding);
}

/* ---- notes ---- */

/* The backend runs strangers' statements, so its notes may come in any order without harm to others. */
static void take_note(struct sql_connection *c, const struct sql_note *note) {
    switch (note->kind) {
    case SQL_NOTE_ADMIT:
    case SQL_NOTE_RESUME: queue_statement(c, note); break;
    case SQL_NOTE_LEAVE: end_statement(c); break;
    case SQL_NOTE_STOPPED: c->cancelled_at_ms = 0; break;
    case SQL_NOTE_COMMIT: begin_commit(c); break;
    case SQL_NOTE_REPORTED: end_commit(c); break;
    case SQL_NOTE_IDLE: show_idle(c, note->number); break;
    case SQL_NOTE_APPLICATION: sql_copy_shown(c->activity.application, SQL_SHOWN_NAME, note->text); break;
    case SQL_NOTE_NEXT_SESSION: answer_next_session(c, note->number); break;
    case SQL_NOTE_CANCEL_SESSION: answer_signal(c, note->number, SQL_SIGNAL_CANCEL); break;
    case SQL_NOTE_TERMINATE_SESSION: answer_signal(c, note->number, SQL_SIGNAL_TERMINATE); break;
    default: break;
    }
}

static void read_notes(struct sql_connection *c) {
    for (int i = 0; i < NOTES_AT_ONCE; i++) {
        struct sql_note note;
        ssize_t got = socket_recv(c->notes.fd, &note, sizeof note);
        if (got == OE_AGAIN) return;
        if (got != sizeof note) {
            reap_backend(c);
            return;
        }
        take_note(c, &note);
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
        refuse_as_busy(c);
}

static void check_client(struct sql_connection *c) {
    struct sql_tunnel *tunnel = &c->tunnel;

    int64_t max_wait_ms = c->is_terminated ? c->all->settings->kill_ms : c->all->settings->send_ms;
    if (c->is_shut_down) max_wait_ms = TICK_MS;
    if (has_passed(c, tunnel->client.blocked_at_ms, max_wait_ms)) {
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
                 "memory.total.bytes. This one's user had the most, and this was the largest.");
    c->is_killed = true;
    child_kill(c->pid);
}

static void count_memory(struct sql_connections *all, int64_t bytes) {
    all->figures->process_bytes += bytes - all->bytes;
    all->bytes = bytes;
}

/* Returns the bytes of all. */
static int64_t measure_memory(struct sql_connections *all) {
    int64_t total = 0;
    vec_each (each, &all->open) (*each)->account->bytes = 0;

    vec_each (each, &all->open) {
        struct sql_connection *c = *each;
        c->bytes = has_backend(c) && !c->is_killed && !c->is_committing ? child_memory(c->pid) : 0;
        c->account->bytes += c->bytes;
        total += c->bytes;
    }
    count_memory(all, total);
    return total;
}

static void check_memory(struct timer *timer) {
    struct sql_connections *all = container_of(timer, struct sql_connections, measuring);
    int64_t total = measure_memory(all);
    if (total <= all->settings->total_bytes) return;

    struct sql_connection *victim = all->open.at[0];
    vec_each (each, &all->open) {
        struct sql_connection *c = *each;
        int64_t users_lead = c->account->bytes - victim->account->bytes;
        if (users_lead > 0 || (!users_lead && c->bytes > victim->bytes)) victim = c;
    }
    kill_for_memory(victim, victim->bytes, total);
}

/* Backends grow only while something happens, so idle ones cost no timer. */
static void start_measuring(struct sql_connections *all) {
    if (heap_has(&all->measuring.node)) return;
    all->measuring.on_due = check_memory;
    loop_timer_set(all->loop, &all->measuring,
                   loop_now(all->loop) + MEASURE_MS + all->open.n / MEASURED_PER_MS);
}

static void free_if_unused(struct sql_account *account) {
    if (account->connections) return;
    free(account->owner);
    free(account);
}

static void close_connection(struct sql_connection *c) {
    struct sql_connections *all = c->all;
    loop_timer_cancel(all->loop, &c->tick);
    sql_tunnel_close(&c->tunnel);

    int place = 0;
    while (all->open.at[place] != c) place++;
    vec_swap_remove(&all->open, place);
    if (!all->open.n) loop_timer_cancel(all->loop, &all->measuring);
    count_memory(all, all->open.n ? all->bytes - c->bytes : 0);
    all->places.taken--;
    c->account->connections--;
    free_if_unused(c->account);
    web_user_release(all->users, c->login);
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
    if (!loop_add(all->loop, &c->notes, LOOP_READ)) {
        all->figures->processes++;
        return data;
    }

    char how[CHILD_ENDING];
    child_reap(c->pid, how);
    socket_close(data);
    socket_close(c->notes.fd);
    return sql_fail_memory(error);
}

/* NULL: the user has no connection. */
static struct sql_account *find_account(struct sql_connections *all, const struct sql_user *user) {
    vec_each (each, &all->open)
        if (!strcmp((*each)->account->owner, user->owner)) return (*each)->account;
    return NULL;
}

/* An overloaded cluster may not answer, and that is when an administrator's sessions are needed. */
static void update_account(struct sql_account *account, const struct sql_user *user) {
    if (!user->is_unconfirmed) account->is_administrator = user->is_administrator;
}

static int check_room(const struct sql_connections *all, const struct sql_account *account, const char *name,
                      struct sql_error *error) {
    switch (sql_places_room(&all->places, account, account->connections)) {
    case SQL_ALL_TAKEN:
        sql_fail(error, "53300", "sorry, too many clients already");
        return sql_add_hint(error, "Close idle connections, or raise " CONFIG_SQL "connections.max.");
    case SQL_SHARE_TAKEN:
        sql_fail(error, "53300", "too many connections for role \"%s\"", name);
        return sql_add_hint(error,
                            "Close idle connections. The rest of " CONFIG_SQL "connections.max is kept "
                            "for other users, by " CONFIG_SQL "user.share.percent.");
    default: return 0;
    }
}

static int describe_client(const struct sql_client *client, struct sql_activity *out,
                           struct sql_error *error) {
    struct arena arena;
    struct sql_startup startup;
    arena_init(&arena, SIZE_MAX); /* the message is bounded */

    int err = sql_startup_parse(client->startup, &arena, &startup, error);
    if (!err) {
        sql_copy_shown(out->user, sizeof out->user, startup.user);
        sql_copy_shown(out->database, sizeof out->database, startup.database);
        sql_copy_shown(out->address, sizeof out->address, client->peer.host);
        out->port = client->peer.port;
        out->session_ms = out->state_ms = clock_wall_ms();
    }
    arena_free(&arena);
    return err;
}

int sql_connections_add(struct sql_connections *all, const struct sql_channel *channel,
                        struct sql_setup *setup, const struct sql_client *client, struct sql_error *error) {
    struct sql_account *account = find_account(all, client->user);
    if (!account) {
        account = xcalloc(1, sizeof *account);
        account->owner = xstrdup(client->user->owner);
    }
    update_account(account, client->user);

    struct sql_connection *c = xmalloc(sizeof *c);
    *c = (struct sql_connection){.all = all,
                                 .account = account,
                                 .tick.on_due = on_tick,
                                 .notes.on_events = on_notes,
                                 .ticket = {on_granted, account}};
    int err =
        describe_client(client, &c->activity, error) ?: check_room(all, account, c->activity.user, error);
    int data = err ? err : start_backend(c, error);
    if (data < 0) {
        free_if_unused(account);
        free(c);
        return OE_INVALID;
    }

    c->key = setup->key = (struct sql_cancel_key){(uint32_t)c->pid, (uint32_t)clock_entropy()};
    c->activity.process_id = c->key.process_id;
    if (client->user->login) c->login = web_user_hold(all->users, client->user->login);
    account->connections++;
    all->places.taken++;
    vec_push(&all->open, c);

    struct kstr unread = sql_channel_unread(channel);
    setup->startup = client->startup;
    sql_tunnel_init(&c->tunnel, all->loop, channel->stream, data, on_tunnel);
    sql_setup_write(setup, client->login, &c->tunnel.backend.pending);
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

static bool shows_statement(const struct sql_connection *c, const struct sql_user *user) {
    bool has_statement = c->ticket.state != SQL_TICKET_UNUSED || c->activity.state == SQL_ACTIVITY_ACTIVE;
    return has_statement && has_backend(c) && may_see(user->owner, user->is_administrator, c);
}

int sql_connections_list(struct sql_connections *all, const struct sql_user *user,
                         struct sql_activity **out) {
    VEC(struct sql_activity) found = {0};
    vec_reserve(&found, all->open.n);
    vec_each (each, &all->open)
        if (shows_statement(*each, user)) describe_connection(*each, &found.at[found.n++]);

    *out = found.at;
    return found.n;
}

bool sql_connections_cancel_statement(struct sql_connections *all, const struct sql_user *user,
                                      uint32_t process_id) {
    struct sql_connection *c = find_connection(all, process_id);
    if (!c || !shows_statement(c, user)) return false;

    signal_connection(c, SQL_SIGNAL_CANCEL, user->owner);
    return true;
}

struct web_user *sql_connections_login_at(const struct sql_connections *all, int index) {
    return all->open.at[index]->login;
}

void sql_connections_end_login(struct sql_connections *all, const struct web_user *login) {
    vec_each (each, &all->open)
        if ((*each)->login == login)
            terminate_connection(*each, "28P01",
                                 "terminating connection because its login is no longer valid");
}

void sql_connections_update_user(struct sql_connections *all, const struct sql_user *user) {
    struct sql_account *account = find_account(all, user);
    if (account) update_account(account, user);
}

void sql_connections_shut_down(struct sql_connections *all) {
    vec_each (each, &all->open) {
        struct sql_connection *c = *each;
        c->is_shut_down = true;
        terminate_by_command(c);
    }
}
