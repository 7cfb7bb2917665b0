/* Starts and stops a node with its HTTP listeners; shared by `ottla server` and its --test mode. */
#ifndef OTTLA_CLI_RUN_SERVER_H
#define OTTLA_CLI_RUN_SERVER_H

#include <signal.h>
#include <stdbool.h>

#include "cli/command.h"

struct config;
struct directories;
struct http;
struct node;
struct strbuf;

/* A node that runs in this process. */
struct served {
    const char *prefix;  /* before each line of its log */
    bool follows_agents; /* as in http_open; a node for a test or a drill must not take that port */
    struct http *http;   /* NULL: none */
    struct node *node;
};

/* Starts a node whose prefix is set; takes over the caller's reference to c. must_listen: without its HTTP
 * listener it does not start. 0, or CLI_FAILED after one line on stderr. */
int server_start(struct config *c, bool must_listen, struct served *s);
/* The same as a dry run: node_dry_run with the HTTP listeners. *error must be empty. */
int server_dry_run(struct config *c, bool must_listen, const struct directories *dirs, struct strbuf *error);
void server_stop(struct served *s);
/* Blocks the signals that stop the node in all threads, so that one thread can wait for them. Call it before
 * server_start. */
void server_block_signals(sigset_t *set);

#endif
