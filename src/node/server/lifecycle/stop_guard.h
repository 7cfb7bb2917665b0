/* A stop waits for all threads, but a hung disk blocks the threads that use it. If a stop takes long, the
 * guard takes over: it cleanly closes the directories on healthy disks, and ends the process. The other
 * directories are left as after a kill, which costs nothing as long as the machine runs
 * (node/storage/directory/write_marks.h).
 *
 * The stop consists of parts. Each is done either by the thread that stops the node, in this order, or, once
 * the guard has taken over, by the guard. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_STOP_GUARD_H
#define OTTLA_NODE_SERVER_LIFECYCLE_STOP_GUARD_H

#include <stdbool.h>

struct logdir;
struct node;
struct stop_guard;

enum {
    STOP_CONTROL,     /* control_stop */
    STOP_METADATA,    /* control_destroy, which closes the metadata log */
    STOP_DIRECTORY_0, /* the first of log.dirs; the others follow */
};

/* May the directory be closed as after a clean stop? */
bool node_may_close(const struct node *n, const struct logdir *d);

/* NULL in a simulation, where a stop has no time limit. The other functions do nothing then. */
struct stop_guard *stop_guard_begin(struct node *n);
/* Other nodes have taken over. The time limit begins now, or earlier if the metadata's disk hangs. */
void stop_guard_handed_over(struct stop_guard *g);
/* Does not return once the guard has taken over. */
void stop_guard_take(struct stop_guard *g, int part);
void stop_guard_done(struct stop_guard *g, int part);
/* After the last part. */
void stop_guard_end(struct stop_guard *g);

#endif
