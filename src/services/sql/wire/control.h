/* The backend's end of the notes (setup.h). A thread of its own reads them, so that a cancel reaches a
 * statement that runs. All functions are for the backend's main thread. */
#ifndef OTTLA_SERVICES_SQL_WIRE_CONTROL_H
#define OTTLA_SERVICES_SQL_WIRE_CONTROL_H

#include "services/sql/session/session.h"

struct sql_control;

struct sql_control *sql_control_create(void);
/* Starts the thread. The session lives until sql_control_stop. 0 or OE_LIMIT. */
int sql_control_start(struct sql_control *control, struct sql_session *session);
/* Both allow NULL. The session is closed in between, because its threads may still use the control. */
void sql_control_stop(struct sql_control *control);
void sql_control_free(struct sql_control *control);

/* The sessions of the web process, for any thread. */
struct sql_sessions *sql_control_sessions(struct sql_control *control);
/* These two tell what the other sessions see of this one. */
void sql_control_tell_idle(struct sql_control *control);
void sql_control_tell_application(struct sql_control *control, const char *name);

/* Around the work on a message. A cancel at any other time has no effect, unless the work `continues` with
 * the next message. */
void sql_control_begin_work(struct sql_control *control);
void sql_control_end_work(struct sql_control *control, bool continues);
/* 57014 if the work on this message has been cancelled. */
int sql_control_check(const struct sql_control *control, struct sql_error *error);
/* Is the web process ending the connection? It then tells the client why. */
bool sql_control_is_terminated(const struct sql_control *control);

/* As `admit` and `leave` of struct sql_receiver. */
int sql_control_admit(struct sql_control *control, const char *text, int64_t timeout_ms,
                      struct sql_error *error);
void sql_control_leave(struct sql_control *control);

/* From before a transaction's rows are stored until the client has been sent the outcome. Meanwhile the web
 * process gives this one more time. It fails with 57014 after a cancel. */
int sql_control_begin_commit(struct sql_control *control, struct sql_error *error);
void sql_control_end_commit(struct sql_control *control);

/* Around a wait for the client in the middle of the work. Meanwhile the statement has no place, and the web
 * process does not expect it to stop. sql_control_resume waits for the statement's turn, or fails with
 * 57014. */
void sql_control_pause(struct sql_control *control);
int sql_control_resume(struct sql_control *control, struct sql_error *error);

#endif
