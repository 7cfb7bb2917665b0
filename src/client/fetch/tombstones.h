/* For a reader that applies deletes. Compaction removes a tombstone after delete.retention.ms, and a reader
 * that comes later would keep the deleted key forever. So it stops if two things are true:
 *
 * 1. It has not read the partition for longer than that, or has been that far behind.
 * 2. An offset that was filled meanwhile has no record any more.
 *
 * The second condition avoids stopping for a topic that was quiet, or that was not cleaned. The clock only
 * decides whether to stop, never what is read. admin_fetch_read keeps the watch, and ends before such a gap.
 * One owner. */
#ifndef OTTLA_CLIENT_FETCH_TOMBSTONES_H
#define OTTLA_CLIENT_FETCH_TOMBSTONES_H

#include "client/admin/admin.h"

/* A reader stores its time at least this often, so that a quiet topic does not make it look absent. */
enum { TOMBSTONES_STORE_MS = 5 * 60000 };
#define TOMBSTONES_TIME_KEY "touched="

/* One partition. All zeros: the reader has not read it before. Times are in ms since 1970. */
struct tombstone_watch {
    int64_t touched_ms; /* when it last heard from the leader */
    int64_t behind_ms;  /* when the partition ended at behind_end, which the reader has not reached yet */
    int64_t behind_end;
    int64_t absence_ms;  /* the longest absence in which offsets below suspect_end were filled */
    int64_t suspect_end; /* a gap below this offset has to be judged */
    int64_t allowed_ms;  /* the topic's delete.retention.ms, if it has been asked for such a gap */
};

/* The reader, at the offset `next`, has just learned where the partition starts and ends. Pure. */
void tombstone_watch_touch(struct tombstone_watch *watch, int64_t next, int64_t start, int64_t end,
                           int64_t now_ms);
/* The same for a reader that measures by itself how long it has been absent, and how far it is behind.
 * Pure. */
void tombstone_watch_note(struct tombstone_watch *watch, int64_t next, int64_t start, int64_t end,
                          int64_t absence_ms, int64_t behind_ms);
/* Does the reader at `next` meet a gap in or before this batch that must be judged? Pure. */
bool tombstone_watch_doubts(const struct tombstone_watch *watch, int64_t next, const uint8_t *batch);
/* Asks for the topic's configuration. If no tombstone can be missing, the reader may pass the gap from now
 * on. Blocks, and uses the admin's arena. 0 or Kafka's error code. */
int16_t tombstone_watch_judge(struct tombstone_watch *watch, struct admin *admin, struct kstr topic,
                              bool *has_missed);
/* The `touched_ms` to store with the position at this offset; 0: there is none. Pure. */
int64_t tombstone_watch_time(const struct tombstone_watch *watch, int64_t offset);

/* The sentence for has_missed. Its arguments are the partition (int), the topic (a string) and the reader's
 * offset (long long). */
#define TOMBSTONES_MISSED                                                                                    \
    "partition %d of %s was not read for longer than its delete.retention.ms, and compaction has removed "   \
    "records "                                                                                               \
    "after offset %lld. They may have been deletes"

#endif
