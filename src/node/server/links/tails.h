/* Private to links/: what a broker reports to a failover about the last records of the mirrors that it leads.
 * The question and the answer are tagged fields of MirrorCommits, which only brokers may send:
 *
 *     wantsTails      every partition of the link that it leads gets a Tail
 *     tailsToRead     of these, the last batches are read; tailsSinceMs says how far back at least
 *     schemaIdsAbove  unless -1: count the records there whose schema has a higher id
 *     tailMarkers     commit markers to append first, for transactions that are known to be committed
 *
 * A tail ends where the copy does, also after the mirror has ended. */
#ifndef OTTLA_NODE_SERVER_LINKS_TAILS_H
#define OTTLA_NODE_SERVER_LINKS_TAILS_H

#include "api/mirror_commits.h"
#include "node/server/links/work.h"

typedef struct mirror_commits_response_tail mirror_tail;

/* The source may have other records at the offsets of appended markers. So these begin an epoch with a tag of
 * its own: the last one of the era, which the source is unlikely to have reached. The failover raises the
 * partition to it first. */
static inline int32_t tails_marker_epoch(int32_t epoch) {
    return era_of(epoch) << ERA_BITS | (ERA_EPOCHS - 1);
}

/* Any thread that may wait for a disk. It reads for about TAILS_READ_MS at most. The answer is in the
 * arena. */
enum { TAILS_READ_MS = 2000 };
void tails_report(struct node *n, const struct mirror_commits_request *in, struct arena *a,
                  struct mirror_commits_response *out);
/* Network loop: lets a worker answer the request in that way. */
void tails_serve(struct request *r, const struct mirror_commits_request *in);

#endif
