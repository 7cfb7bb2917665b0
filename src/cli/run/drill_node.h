/* The temporary node of `ottla backup drill`, in a child process.
 *
 *   - It listens only on a free port of 127.0.0.1, and lets in one user, whose random password stays in the
 *     memory of the two processes. Only this machine's user who runs the command can enter its folder.
 *   - It has no web process, so no connector, query or alert can run. It deletes and compacts nothing.
 *   - It ends with this process, and its folder is deleted, also after kill -9 (base/io/fs/ephemeral_dir.h).
 *     SIGINT, SIGTERM and SIGHUP end this process only when both are gone. */
#ifndef OTTLA_CLI_RUN_DRILL_NODE_H
#define OTTLA_CLI_RUN_DRILL_NODE_H

#include "base/io/fs/ephemeral_dir.h"
#include "base/io/thread.h"

struct client_security;

enum { DRILL_USER_MAX = 48 };

struct drill_node {
    char bootstrap[32];
    char user[DRILL_USER_MAX];        /* a super user, with a random name */
    struct client_security *security; /* that user's login */
    struct ephemeral_dir dir;

    /* private */
    struct mutex lock; /* guards the fields below, which the thread that waits for signals uses too */
    bool has_dir;
    int pid; /* 0: it does not run */
};

/* Sets *node, which lives until the process ends, and returns when it serves. base: the absolute path of the
 * folder for its own one. Call it once, from the main thread, before any other one starts. 0, or an exit
 * status after one line. Call drill_node_stop in any case. */
int drill_node_start(const char *base, struct drill_node **node);
/* Kills it, and deletes its folder. If it had ended by itself, it says why, and returns CLI_FAILED. */
int drill_node_stop(struct drill_node *node);

#endif
