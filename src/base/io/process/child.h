/* Another process of this program, for work that may crash, hang or take too much memory. It shares two
 * sockets with its parent, and nothing else. Not in a simulation. */
#ifndef OTTLA_BASE_IO_PROCESS_CHILD_H
#define OTTLA_BASE_IO_PROCESS_CHILD_H

#include <stdbool.h>
#include <stdint.h>

/* ---- in the parent ---- */

/* arguments: its argv. folder: its $TMPDIR; NULL: ours. Of the rest of the environment it gets only what
 * libraries need. It dies with the calling thread. The caller closes *data and *control, which do not block.
 * 0, or OE_LIMIT or OE_UNSUPPORTED with a static text in *why. */
int child_start(char *const *arguments, const char *folder, int *pid, int *data, int *control,
                const char **why);
/* For a child that does the parent's own work, and reads variables that its settings name: it gets the whole
 * environment, and only the socket `control`. */
int child_start_trusted(char *const *arguments, int *pid, int *control, const char **why);
void child_kill(int pid);
/* The bytes of memory that it has to itself, so without its code. 0: unknown. */
int64_t child_memory(int pid);

enum { CHILD_ENDING = 64 };
/* Call it once, usually when the sockets have ended. Kills the child if it still runs. False if it has not
 * exited with 0; then `ending` says how: "signal 11 (Segmentation fault)". */
bool child_reap(int pid, char ending[CHILD_ENDING]);

enum child_fate {
    CHILD_LIVES,
    CHILD_SUCCEEDED, /* it has exited with 0 */
    CHILD_GAVE_UP,   /* with another status */
    CHILD_KILLED,    /* by SIGKILL, which is also how the kernel frees memory */
    CHILD_CRASHED,   /* by another signal */
};
/* Instead of child_reap, for a thread that must not wait: even a killed child lives on while it is stuck in
 * the kernel, as on a frozen disk. Call it until the result is not CHILD_LIVES. */
enum child_fate child_try_reap(int pid, char ending[CHILD_ENDING]);

/* ---- in the child ---- */

enum { CHILD_DATA_FD = 0, CHILD_CONTROL_FD = 3 };

/* First of all. From now on it gives way to other processes, and is the first to be killed if the machine
 * runs out of memory. name: for ps, at most 15 characters. */
void child_begin(const char *name);
/* Wipes it from the environment, also from what /proc shows. Before any thread starts. */
void child_forget_variable(const char *name);
/* Lets the thread that reads CHILD_CONTROL_FD see an end. The parent sees none until the process has
 * ended. */
void child_end_control(void);

#endif
