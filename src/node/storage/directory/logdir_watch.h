/* Whether the disk of a log directory answers, and how quickly. The owner probes it and judges. Any
 * thread. */
#ifndef OTTLA_NODE_STORAGE_LOGDIR_WATCH_H
#define OTTLA_NODE_STORAGE_LOGDIR_WATCH_H

#include <stdbool.h>
#include <stdint.h>

struct logdir;

/* Returns when the disk has answered, if only with an error. Takes no lock. */
void logdir_probe(struct logdir *d);
/* How many writes its device has completed, for any program; -1: not known. Does not wait for the disk. */
int64_t logdir_writes_completed(const struct logdir *d);

/* While a directory hangs, threads that also serve other directories must not lock its logs. Unlike a
 * failure, a hang can end. */
bool logdir_hangs(const struct logdir *d);
void logdir_set_hangs(struct logdir *d, bool hangs);

/* Have its writes been quick? After a stall that takes a quick write, and a while without a slow one. */
bool logdir_is_quick(const struct logdir *d);
/* A write of so many bytes to the page cache has ended. began_ns: by clock_mono_ns. is_data: it is not one of
 * the metadata log. */
void logdir_note_write(struct logdir *d, int64_t began_ns, int64_t bytes, bool is_data);
/* How long the writes of data have taken, as wait_meter_take. */
double logdir_take_write_delay(struct logdir *d);
/* A write is overdue. */
void logdir_note_stall(struct logdir *d);

/* The bytes of producers that wait for its threads. */
void logdir_count_queued(struct logdir *d, int64_t more);
int64_t logdir_queued_bytes(const struct logdir *d);

#endif
