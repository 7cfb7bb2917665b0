/* ottla.web.listeners and ottla.sql.listeners: the server has a console, or SQL. They are in a separate
 * process, so that the code that parses untrusted input and runs long searches has neither the node's memory
 * nor its permissions. */
#ifndef OTTLA_CLI_RUN_WEB_SUPERVISOR_H
#define OTTLA_CLI_RUN_WEB_SUPERVISOR_H

struct node;
struct web_supervisor;

enum { WEB_SETTINGS_FD = 3 }; /* where the child finds its settings */
enum { WEB_KEYS_FD = 4 };     /* where it asks for stored keys (web_keys.h), if it has this setting: */
#define WEB_KEYS_GIVEN "ottla.web.keys.given"

/* Starts it, and restarts it whenever it exits. The node outlives it. NULL: none is configured. */
struct web_supervisor *web_supervisor_start(struct node *node);
void web_supervisor_stop(struct web_supervisor *k); /* NULL is allowed */

#endif
