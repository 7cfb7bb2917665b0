/* Checks a compacted replica after a repair from a copy that was compacted differently.
 *
 * If one of the two cleaners was ahead by more than delete.retention.ms, the copy may lack a tombstone that
 * an older record here needs, or have a record whose tombstone is gone here. Either brings a deleted key
 * back. The same goes for markers and aborted records. Only the whole logs can tell. Nor can anything else
 * tell a gap from a loss in a log that has lost its checksums. */
#ifndef OTTLA_NODE_SERVER_REPAIR_REPAIR_CHECK_H
#define OTTLA_NODE_SERVER_REPAIR_REPAIR_CHECK_H

struct repair_round;
struct replica;

/* Compares the replica's digest with that of an in-sync one, and has it rebuilt if they differ. Without a
 * verdict, log_needs_check stays true. On a worker: it blocks until both logs are read. */
void repair_check(struct replica *p, const struct repair_round *round);

#endif
