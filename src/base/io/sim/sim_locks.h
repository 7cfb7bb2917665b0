/* The simulator's side of the rule that nobody waits for the disk with a log's lock
 * (node/storage/log_lock.h). Only for a simulation that runs. */
#ifndef OTTLA_BASE_IO_SIM_SIM_LOCKS_H
#define OTTLA_BASE_IO_SIM_SIM_LOCKS_H

#include <stdbool.h>

/* The running task holds so many more, or fewer, locks to which the rule applies. */
void sim_count_log_locks(int more);
/* The running task does something that needs the disk. That fails the run if it holds such a lock. */
void sim_check_no_log_lock(const char *does, const char *path);
/* The running task has released a log's state. Now and then the disk keeps it for some milliseconds, so that
 * readers come in between. */
void sim_may_stall(void);

/* ---- the rule that the control thread waits for no data log; these do nothing outside a simulation ---- */

/* Sets whether the rule applies to the running task, and returns whether it did. Such a task fails the run if
 * it waits for a data log's lock, or calls the disk while it holds one. */
bool sim_forbid_data_waits(bool forbids);
/* The running task is about to wait for the lock of this data log. */
void sim_check_may_wait_for_data(const char *log);
/* The running task holds so many more, or fewer, locks of data logs. */
void sim_count_data_locks(int more);

#endif
