#include "services/sql/wire/control.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/process/child.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "kafka/config/sql.h"
#include "services/sql/wire/admission.h"
#include "services/sql/wire/setup.h"

enum { STACK_BYTES = 256 << 10, WAIT_MS = 60 * 60 * 1000 };

enum activity { IDLE, WORKING, PAUSED };

struct sql_control {
    struct sql_sessions sessions; /* first */
    struct sql_session *session;
    struct thread thread;
    bool has_thread;
    atomic_bool is_cancelled; /* changes only with the lock */
    atomic_bool is_terminated;
    struct mutex inquiring; /* held from an inquiry until its finding; taken before the lock */

    /* The main thread's. */
    bool is_admitted;     /* also during a pause */
    int64_t deadline_ms;  /* for the admitted statement; 0: none */
    char reported_status; /* by the last SQL_NOTE_IDLE; 0: a statement has begun since */

    struct mutex lock; /* protects the fields below, and serializes sending */
    struct cond answered;
    enum activity activity;
    bool owes_stopped;
    enum sql_note_kind answer; /* SQL_NOTE_ADMIT: none has come yet */
    int64_t answer_number;
    struct sql_note finding; /* its kind is another one until it has come */
    bool has_ended;          /* no more notes will come */
};

/* With the lock. A socket of one machine takes so few bytes as a whole, or not at all. */
static void send_note(enum sql_note_kind kind, int64_t number, const char *text) {
    struct sql_note note = {kind, number};
    sql_copy_shown(note.text, sizeof note.text, text);

    while (socket_send(CHILD_CONTROL_FD, &note, sizeof note, false) == OE_AGAIN)
        connect_wait(CHILD_CONTROL_FD, true, WAIT_MS);
}

/* ---- the thread ---- */

static bool receive_note(struct sql_note *note) {
    ssize_t got;
    while ((got = socket_recv(CHILD_CONTROL_FD, note, sizeof *note)) == OE_AGAIN)
        connect_wait(CHILD_CONTROL_FD, false, WAIT_MS);
    return got == sizeof *note;
}

/* With the lock. */
static void cancel_work(struct sql_control *control) {
    if (control->activity != IDLE) {
        control->is_cancelled = true;
        sql_session_cancel(control->session);
    }

    if (control->activity == WORKING)
        control->owes_stopped = true;
    else
        send_note(SQL_NOTE_STOPPED, 0, "");
}

/* With the lock. */
static void take_note(struct sql_control *control, const struct sql_note *note) {
    switch (note->kind) {
    case SQL_NOTE_CANCEL: cancel_work(control); break;
    case SQL_NOTE_TERMINATE: control->is_terminated = true; break;
    case SQL_NOTE_FINDING: control->finding = *note; break;
    default: control->answer = (enum sql_note_kind)note->kind; control->answer_number = note->number;
    }
}

static void *read_notes(void *arg) {
    struct sql_control *control = arg;

    for (bool has_note = true; has_note;) {
        struct sql_note note;
        has_note = receive_note(&note);

        mutex_lock(&control->lock);
        if (has_note) take_note(control, &note);
        control->has_ended = !has_note;
        cond_broadcast(&control->answered);
        mutex_unlock(&control->lock);
    }
    return NULL;
}

/* ---- inquiries about other sessions ---- */

/* false: the web process has gone. */
static bool inquire(struct sql_sessions *sessions, enum sql_note_kind kind, uint32_t process_id,
                    struct sql_note *finding) {
    struct sql_control *control = (struct sql_control *)sessions;
    mutex_lock(&control->inquiring);
    mutex_lock(&control->lock);

    control->finding.kind = kind;
    send_note(kind, process_id, "");
    while (control->finding.kind != SQL_NOTE_FINDING && !control->has_ended)
        cond_wait(&control->answered, &control->lock);
    *finding = control->finding;

    mutex_unlock(&control->lock);
    mutex_unlock(&control->inquiring);
    return finding->kind == SQL_NOTE_FINDING;
}

static bool find_next_session(struct sql_sessions *sessions, uint32_t process_id, struct sql_activity *out) {
    struct sql_note finding;
    if (!inquire(sessions, SQL_NOTE_NEXT_SESSION, process_id, &finding) || !finding.number) return false;
    *out = finding.session;
    return true;
}

static enum sql_signal_result signal_session(struct sql_sessions *sessions, uint32_t process_id,
                                             enum sql_signal signal) {
    enum sql_note_kind kind =
        signal == SQL_SIGNAL_CANCEL ? SQL_NOTE_CANCEL_SESSION : SQL_NOTE_TERMINATE_SESSION;
    struct sql_note finding;
    if (!inquire(sessions, kind, process_id, &finding)) return SQL_SIGNAL_NO_SESSION;
    return (enum sql_signal_result)finding.number;
}

struct sql_sessions *sql_control_sessions(struct sql_control *control) {
    return &control->sessions;
}

/* ---- beginning and end ---- */

struct sql_control *sql_control_create(void) {
    struct sql_control *control = xcalloc(1, sizeof *control);
    control->sessions = (struct sql_sessions){find_next_session, signal_session};
    control->reported_status = 'I';
    mutex_init(&control->inquiring);
    mutex_init(&control->lock);
    cond_init(&control->answered);
    return control;
}

int sql_control_start(struct sql_control *control, struct sql_session *session) {
    control->session = session;
    control->has_thread = !thread_start(&control->thread, "sql-control", STACK_BYTES, read_notes, control);
    return control->has_thread ? 0 : OE_LIMIT;
}

void sql_control_stop(struct sql_control *control) {
    if (!control || !control->has_thread) return;

    child_end_control();
    thread_join(&control->thread);
}

void sql_control_free(struct sql_control *control) {
    if (!control) return;

    cond_destroy(&control->answered);
    mutex_destroy(&control->lock);
    mutex_destroy(&control->inquiring);
    free(control);
}

/* ---- the main thread ---- */

static void set_activity(struct sql_control *control, enum activity activity) {
    mutex_lock(&control->lock);
    control->activity = activity;
    if (activity == IDLE) control->is_cancelled = false;
    if (activity != WORKING && control->owes_stopped) {
        control->owes_stopped = false;
        send_note(SQL_NOTE_STOPPED, 0, "");
    }
    mutex_unlock(&control->lock);
}

void sql_control_begin_work(struct sql_control *control) { set_activity(control, WORKING); }

void sql_control_end_work(struct sql_control *control, bool continues) {
    set_activity(control, continues ? PAUSED : IDLE);
}

static int fail_cancelled(struct sql_error *error) {
    return sql_fail(error, "57014", "canceling statement due to user request");
}

int sql_control_check(const struct sql_control *control, struct sql_error *error) {
    return atomic_load_explicit(&control->is_cancelled, memory_order_relaxed) ? fail_cancelled(error) : 0;
}

bool sql_control_is_terminated(const struct sql_control *control) { return control->is_terminated; }

static int fail_busy(enum sql_room room, struct sql_error *error) {
    if (room == SQL_SHARE_TAKEN) {
        sql_fail(error, "53400", "too many statements of this user are running");
        return sql_add_hint(error, "See pg_stat_activity. The rest of " CONFIG_SQL "statements.max is kept "
                                   "for other users, by " CONFIG_SQL "user.share.percent.");
    }
    sql_fail(error, "53400", "too many statements are running");
    return sql_add_hint(error, "Try again later, or raise " CONFIG_SQL "statements.max.");
}

static int ask_web_process(struct sql_control *control, enum sql_note_kind question, const char *text,
                           struct sql_error *error) {
    /* The session forgets a cancel that comes just before it begins to work. */
    if (sql_control_check(control, error)) return OE_INVALID;

    int64_t left_ms = control->deadline_ms - clock_mono_ms();
    if (left_ms < 1) left_ms = control->deadline_ms ? 1 : 0;

    mutex_lock(&control->lock);
    control->answer = SQL_NOTE_ADMIT;
    send_note(question, left_ms, text);
    while (control->answer == SQL_NOTE_ADMIT && !control->has_ended)
        cond_wait(&control->answered, &control->lock);
    enum sql_note_kind answer = control->answer;
    int64_t number = control->answer_number;
    mutex_unlock(&control->lock);

    switch (answer) {
    case SQL_NOTE_ADMITTED: return 0;
    case SQL_NOTE_TIMED_OUT: return sql_fail(error, "57014", "canceling statement due to statement timeout");
    case SQL_NOTE_BUSY: return fail_busy((enum sql_room)number, error);
    default: return fail_cancelled(error);
    }
}

static void tell_web_process(struct sql_control *control, enum sql_note_kind kind) {
    mutex_lock(&control->lock);
    send_note(kind, 0, "");
    mutex_unlock(&control->lock);
}

void sql_control_tell_idle(struct sql_control *control) {
    char status = sql_session_status(control->session);
    if (status == control->reported_status) return;
    control->reported_status = status;

    mutex_lock(&control->lock);
    send_note(SQL_NOTE_IDLE, status, "");
    mutex_unlock(&control->lock);
}

void sql_control_tell_application(struct sql_control *control, const char *name) {
    mutex_lock(&control->lock);
    send_note(SQL_NOTE_APPLICATION, 0, name);
    mutex_unlock(&control->lock);
}

int sql_control_admit(struct sql_control *control, const char *text, int64_t timeout_ms,
                      struct sql_error *error) {
    control->reported_status = 0;
    control->deadline_ms = timeout_ms ? clock_mono_ms() + timeout_ms : 0;
    int err = ask_web_process(control, SQL_NOTE_ADMIT, text ? text : "", error);
    control->is_admitted = !err;
    return err;
}

void sql_control_leave(struct sql_control *control) {
    control->is_admitted = false;
    tell_web_process(control, SQL_NOTE_LEAVE);
}

int sql_control_begin_commit(struct sql_control *control, struct sql_error *error) {
    return ask_web_process(control, SQL_NOTE_COMMIT, "", error);
}

void sql_control_end_commit(struct sql_control *control) { tell_web_process(control, SQL_NOTE_REPORTED); }

void sql_control_pause(struct sql_control *control) {
    if (control->is_admitted) tell_web_process(control, SQL_NOTE_LEAVE);
    set_activity(control, PAUSED);
}

int sql_control_resume(struct sql_control *control, struct sql_error *error) {
    set_activity(control, WORKING);
    if (control->is_admitted) return ask_web_process(control, SQL_NOTE_RESUME, "", error);
    return sql_control_check(control, error);
}
