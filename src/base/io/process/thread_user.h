/* Lets one thread of root's process act as another user for a few system calls. Meanwhile the thread has none
 * of root's capabilities or groups. Its real and saved ids remain root's, so the user cannot signal or trace
 * it. Any thread; nothing is logged. */
#ifndef OTTLA_BASE_IO_PROCESS_THREAD_USER_H
#define OTTLA_BASE_IO_PROCESS_THREAD_USER_H

#include <stdbool.h>
#include <sys/types.h>

struct user_ids {
    uid_t user;
    gid_t group;
    const gid_t *groups; /* the supplementary ones */
    int groups_n;
};

struct thread_user {
    struct user_ids ids, own_ids;
    bool was_dumpable; /* the process, before any change of ids */
};

/* Is the process root's, with the capabilities to change its ids and to use other users' files? */
bool thread_user_is_possible(void);
/* The user gets the groups that a login would have, or none if the system does not know the user. May block.
 * The lists are never freed. */
void thread_user_init(struct thread_user *user, uid_t id);
/* Returns what the function returns, with its errno; or -1 with EACCES if the ids cannot be changed. */
int thread_user_run(const struct thread_user *user, int (*function)(void *context), void *context);

#endif
