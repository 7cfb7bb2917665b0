/* A node's answers to its web process's questions for stored keys (services/host/stored_keys.h). */
#ifndef OTTLA_CLI_RUN_WEB_KEYS_H
#define OTTLA_CLI_RUN_WEB_KEYS_H

#include <stdbool.h>

struct node;

/* Answers until the socket ends, which blocks. takes_512: the web process can log in by SCRAM-SHA-512 if it
 * is given a password. */
void web_keys_serve(struct node *node, int fd, bool takes_512);

#endif
