/* A fingerprint deep in a compressed file can take minutes to reach. A probe gets there in steps, between
 * which the other logs are read. Only one runs at a time, because it takes much memory. All calls are on the
 * follower's thread. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_PROBE_H
#define OTTLA_SERVICES_COLLECT_FILES_PROBE_H

#include "services/collect/files/match.h"

/* fingerprint_move for a member, whose open content this borrows. Returns 1; OE_IO with the reason in errno;
 * or 0 if a probe is on its way. The plan is then stale, and a later one gets the result. */
int probe_fingerprint(struct plan *plan, const struct member *member, struct content *content,
                      int64_t position, struct fingerprint *print);
/* Takes one step, which blocks for about STEP_MS. */
void probes_advance(struct follower *f);
/* Ends all probes, and forgets their results. */
void probes_clear(struct follower *f);

#endif
