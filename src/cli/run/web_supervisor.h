/* ottla.web.listeners: the server has a console. It is a separate process, so that the code that parses
 * untrusted input and runs long searches has neither the node's memory nor its permissions. */
#ifndef OTTLA_CLI_RUN_WEB_SUPERVISOR_H
#define OTTLA_CLI_RUN_WEB_SUPERVISOR_H

struct config;
struct web_supervisor;

enum { WEB_SETTINGS_FD = 3 }; /* where the child finds its settings */

/* Starts it, and restarts it whenever it exits. Borrows nothing. NULL: none is configured. */
struct web_supervisor *web_supervisor_start(const struct config *c);
void web_supervisor_stop(struct web_supervisor *k); /* NULL is allowed */

#endif
