/* ottla.web.listeners: the server has a console. It is a separate process, so that the code that parses
 * untrusted input and runs long searches has neither the node's memory nor its permissions. */
#ifndef OTTLA_CLI_RUN_WEB_KEEPER_H
#define OTTLA_CLI_RUN_WEB_KEEPER_H

struct config;
struct web_keeper;

enum { WEB_SETTINGS_FD = 3 }; /* where the child finds its settings */

/* Starts it, and restarts it whenever it exits. Borrows nothing. NULL: none is configured. */
struct web_keeper *web_keeper_start(const struct config *c);
void web_keeper_stop(struct web_keeper *k); /* NULL is allowed */

#endif
