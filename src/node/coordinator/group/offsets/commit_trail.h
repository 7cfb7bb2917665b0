/* The way that a committed offset has come: where it began, where it was lately, and whether it keeps going
 * back. Only in memory; pure. Times are those of the coordinator's wall clock. Private to group/. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_OFFSETS_COMMIT_TRAIL_H
#define OTTLA_NODE_COORDINATOR_GROUP_OFFSETS_COMMIT_TRAIL_H

#include <stdbool.h>
#include <stdint.h>

enum { TRAIL_POINTS = 3 };

struct commit_point {
    int64_t offset, ms;
};

struct commit_trail {
    struct commit_point first;
    struct commit_point recent[TRAIL_POINTS]; /* the newest first, at least half the stall threshold apart */

    /* A series of moves back, each to before the offset at which the first one began. */
    struct commit_point first_rewind;
    int64_t last_rewind_ms;
    int32_t rewinds;
    int32_t advances; /* moves forward; only the first few are counted */
};

struct commit_trail commit_trail_begin(struct commit_point first);
/* A commit has changed the offset. */
void commit_trail_move(struct commit_trail *t, int64_t from, struct commit_point to,
                       int64_t stall_threshold_ms);

/* An estimate of how far the offset has moved forward since that time. last: its last change. */
int64_t commit_trail_moved_since(const struct commit_trail *t, struct commit_point last, int64_t ms);
/* Were its last moves less than the stall threshold apart, over at least half of that time? One move,
 * such as a reset soon after a commit, is not regular. */
bool commit_trail_is_regular(const struct commit_trail *t, int64_t stall_threshold_ms);
/* How often it has gone back, if it still goes round in circles; else 0. A reset or two are no circle. */
int32_t commit_trail_circles(const struct commit_trail *t, int64_t now_ms, int64_t stall_threshold_ms);

#endif
