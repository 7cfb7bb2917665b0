/* The threads that clean compacted logs; there are log.cleaner.threads of them (LogCleaner). Each takes the
 * dirtiest log (node/storage/cleaner/cleaner.h), cleans it, and looks again; when no log is dirty it sleeps
 * for log.cleaner.backoff.ms. Changes of log.cleaner.* at run time apply from the next log on. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_CLEANERS_H
#define OTTLA_NODE_SERVER_PARTITIONS_CLEANERS_H

#include <stdint.h>

struct node;
struct cleaners;

/* NULL with log.cleaner.enable=false. */
struct cleaners *cleaners_start(struct node *n);
/* Any thread: they look at once whether something can be cleaned. c may be NULL. */
void cleaners_wake(struct cleaners *c);
/* Ends the threads and interrupts a running cleaning. c may be NULL. */
void cleaners_stop(struct cleaners *c);

/* For metrics, with the names that the reference uses in kafka.log. Any thread. */
struct cleaners_state {
    int max_dirty_percent;       /* max-dirty-percent */
    int64_t since_last_run_ms;   /* time-since-last-run-ms */
    int max_buffer_utilization;  /* max-buffer-utilization-percent */
    int recopy_percent;          /* cleaner-recopy-percent */
    int max_clean_seconds;       /* max-clean-time-secs */
    int max_compaction_delay_s;  /* max-compaction-delay-secs */
    int uncleanable_partitions;  /* uncleanable-partitions-count, of all directories */
    int64_t cleanings, failures; /* since the start */
};
struct cleaners_state cleaners_state(struct cleaners *c);

#endif
