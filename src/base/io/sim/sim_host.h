/* Simulations, for those that build them: hosts, their processes, and their faults.
 *
 * A simulation belongs to one OS thread. Hosts are created before sim_run by that thread, or during it by
 * tasks. A host runs one process at a time: its first task, and the tasks that this one starts. When the
 * first task returns, or the process is killed, all its tasks stop where they are, as with kill -9. Their
 * stacks are freed, but not their memory, because nobody knows which was theirs. So a simulation runs for a
 * limited time, and its OS process ends soon afterwards.
 *
 * The seed decides which ready task runs next. A task runs until it waits, and sometimes (settings.preempt)
 * until it takes or releases a lock. Each switch takes a moment of simulated time; when all tasks wait, time
 * jumps to the next event. The same seed and the same program give the same run, which sim_hash shows. */
#ifndef OTTLA_BASE_IO_SIM_SIM_HOST_H
#define OTTLA_BASE_IO_SIM_SIM_HOST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fs;
struct sim;
struct sim_disk;
struct sim_host;

enum { SIM_HOST_NAME = 32 };

struct sim_settings {
    uint64_t seed;
    int preempt;           /* one in this many lock operations switches tasks; 0: none */
    int64_t sync_ns;       /* waiting for the disk takes up to this, sometimes 20 times as long */
    int64_t wall_start_ms; /* since 1970 */
    int skew_ppm;          /* each host's clocks run faster or slower by up to this */
};

/* Sets sim_running; only one simulation exists at a time. */
struct sim *sim_create(const struct sim_settings *settings);
void sim_destroy(struct sim *s);
/* Runs until a task calls sim_stop, or no task can ever run again. */
void sim_run(struct sim *s);
void sim_stop(struct sim *s);
/* Lets chance take another course from here on. Each number gives another one. */
void sim_reschedule(struct sim *s, uint64_t number);
/* A hash of everything that has happened so far: equal for equal runs. */
uint64_t sim_hash(const struct sim *s);
uint64_t sim_switches(const struct sim *s);
int64_t sim_now_ns(const struct sim *s); /* since the simulation began */
/* A random number that follows from the seed. */
uint64_t sim_draw(struct sim *s);
/* Adds bytes to what sim_hash covers. */
void sim_saw(struct sim *s, const void *bytes, size_t n);
/* "host/task" of the running task, for logs. */
const char *sim_who(char text[64]);

/* Gives the host one more disk, which the caller owns and may give to others too: the folders of object
 * stores are on it. Waiting for it takes as long as for a host's own disk. It outlives kills and power cuts
 * of hosts, and must have none of its own. The host uses it through `fs`, which is the disk's own or passes
 * calls on to that. */
void sim_share_disk(struct sim_host *h, struct sim_disk *disk, struct fs *fs);
/* For a task: that file system, or its host's own if it shares no disk. */
struct fs *sim_shared_fs(void);

/* Makes a machine with a name that others find it by. disk: owned by the caller; NULL: the host has none. */
struct sim_host *sim_host_add(struct sim *s, const char *name, struct sim_disk *disk);
const char *sim_host_name(const struct sim_host *h);
/* Starts the host's process with one task. No process may be running on it. */
void sim_host_start(struct sim_host *h, const char *name, void *(*run)(void *arg), void *arg);
bool sim_host_runs(const struct sim_host *h);
/* Waits until the host's process has ended, for at most this many milliseconds; -1: forever. false: it still
 * runs. */
bool sim_host_wait(struct sim_host *h, int64_t ms);
int sim_host_status(const struct sim_host *h); /* exit status of the last process; -1: killed */
/* How many tasks and sockets the host's process has left behind: 0 after a clean stop. */
int sim_host_sockets(const struct sim_host *h);

/* kill -9: completed writes survive, and peers are notified. */
void sim_host_kill(struct sim_host *h);
/* The machine loses power until sim_host_power_on: unsynced data is in doubt, and peers are not notified. */
void sim_host_power_off(struct sim_host *h);
void sim_host_power_on(struct sim_host *h);
/* Limits the open files and connections of each process that starts on the host from now on. 0: no limit,
 * and the process that runs gets a higher one. */
void sim_host_limit_descriptors(struct sim_host *h, int n);
/* Stops the host's process for a while; the machine runs on. */
void sim_host_pause(struct sim_host *h, int64_t ns);
/* For benchmarks: from now on the host has one processor like the real one. Whatever its tasks really take is
 * counted, and the host is busy for that long. Such a run does not replay. */
void sim_host_meter(struct sim_host *h);
int64_t sim_host_cpu_ns(const struct sim_host *h);
/* For a while, waiting for the host's disk takes this many times as long. */
void sim_host_slow_disk(struct sim_host *h, int times, int64_t ns);
/* What is added to each operation of a host's disk, and to each piece that it sends or gets. With pause_ns,
 * its process stands still for that long, again and again, and runs only for moments. Zeros: nothing is
 * slow. */
struct sim_slowness {
    int64_t disk_ns, link_ns, pause_ns;
};
/* It lasts until the next call, whatever happens to the host. */
void sim_host_set_slowness(struct sim_host *h, struct sim_slowness slowness);
/* Makes the host's wall clock jump. */
void sim_host_jump(struct sim_host *h, int64_t ms);

#endif
