/* Keeps, for each replica on this broker, the offset since which it has flushed every write (R-163,
 * log_has_flushed_all). Today's flush.messages says nothing about the writes before the last power cut.
 * Control thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FLUSH_NOTES_H
#define OTTLA_NODE_SERVER_PARTITIONS_FLUSH_NOTES_H

#include <stdbool.h>
#include <stdint.h>

struct flush_notes;
struct image_delta;
struct log;
struct node;
struct uuid;

/* Reads the notes of the last run. Call before the replicas are loaded. Waits for the disk. */
struct flush_notes *flush_notes_create(struct node *n);
/* Call before a topic's logs get a configuration. flushes: it has flush.messages=1. Waits for the disk if the
 * topic had that until now. False: the notes could not be withdrawn, so the logs must keep flushing. */
bool flush_notes_configure(struct flush_notes *notes, const struct uuid *topic, bool flushes);
/* Gives a log, which has its configuration, the note of the last run. */
void flush_notes_restore(struct flush_notes *notes, const struct uuid *topic, struct log *log);
void flush_notes_apply(struct flush_notes *notes, const struct image_delta *delta);
/* Call when a log has moved to another directory, because a note holds for only one. */
void flush_notes_log_moved(struct flush_notes *notes);
/* After the control thread and the workers have ended. Takes NULL. */
void flush_notes_destroy(struct flush_notes *notes);

#endif
