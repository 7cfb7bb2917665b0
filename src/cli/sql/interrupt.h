/* Ctrl-C cancels the statement that runs, and ends a read that waits. If the statement does not stop, a
 * second one ends the process. */
#ifndef OTTLA_CLI_SQL_INTERRUPT_H
#define OTTLA_CLI_SQL_INTERRUPT_H

#include <stdbool.h>

struct sql_session;

void interrupt_catch(void);
/* The session that runs a statement now; NULL: none does. */
void interrupt_aim(struct sql_session *session);
bool interrupt_is_pending(void);
void interrupt_clear(void);

#endif
