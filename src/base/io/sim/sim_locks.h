/* The simulator's side of the rule that nobody waits for the disk with a log's lock
 * (node/storage/log_lock.h). Only for a simulation that runs. */
#ifndef OTTLA_BASE_IO_SIM_SIM_LOCKS_H
#define OTTLA_BASE_IO_SIM_SIM_LOCKS_H

/* The running task holds so many more, or fewer, locks to which the rule applies. */
void sim_count_log_locks(int more);
/* The running task does something that needs the disk. That fails the run if it holds such a lock. */
void sim_check_no_log_lock(const char *does, const char *path);
/* The running task has released a log's state. Now and then the disk keeps it for some milliseconds, so that
 * readers come in between. */
void sim_may_stall(void);

#endif
