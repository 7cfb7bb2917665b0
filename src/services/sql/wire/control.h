/* The backend's end of the notes (setup.h). A thread of its own reads them, so that a cancel reaches a
 * statement that runs. All functions are for the backend's main thread. */
#ifndef OTTLA_SERVICES_SQL_WIRE_CONTROL_H
#define OTTLA_SERVICES_SQL_WIRE_CONTROL_H

#include "services/sql/session/session.h"

struct sql_control;

/* What the main thread does, which decides what a cancel means. */
enum sql_activity {
    SQL_IDLE,    /* between messages: nothing */
    SQL_WORKING, /* it ends the message's work, and the web process waits for that */
    SQL_COPYING, /* waiting for the client's data: it ends the work when those come */
};

/* The session outlives it. NULL: there is no thread. */
struct sql_control *sql_control_start(struct sql_session *session);
void sql_control_stop(struct sql_control *control); /* NULL is allowed */

void sql_control_set_activity(struct sql_control *control, enum sql_activity activity);
/* 57014 if the work on this message has been cancelled. */
int sql_control_check(const struct sql_control *control, struct sql_error *error);

/* As `admit` and `leave` of struct sql_receiver. */
int sql_control_admit(struct sql_control *control, int64_t timeout_ms, struct sql_error *error);
void sql_control_leave(struct sql_control *control);

#endif
