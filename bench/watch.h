/* A consumer of all partitions of a topic that uses a fetch session (KIP-227), as Java's does: after its
 * first request it names only the partitions whose position has moved. */
#ifndef OTTLA_BENCH_WATCH_H
#define OTTLA_BENCH_WATCH_H

struct target;

/* Reads from the log ends for so many seconds, and prints a dot for each record. One node must lead all
 * partitions. Any error ends the program, and so does a broker that grants no session. */
void watch_run(struct target *t, double seconds);

#endif
