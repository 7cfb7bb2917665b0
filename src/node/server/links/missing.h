/* Private to links/: finds out what the mirrors lack when they end, repairs what can be repaired, and names
 * the rest. Nothing here keeps a failover from happening: whatever fails becomes a warning. */
#ifndef OTTLA_NODE_SERVER_LINKS_MISSING_H
#define OTTLA_NODE_SERVER_LINKS_MISSING_H

#include "node/server/links/verb.h"

struct missing;

/* After progress_gather, while the topics are still mirrors. Unless the verb only validates, it commits the
 * open transactions that are known to be committed at the source. */
struct missing *missing_survey(struct verb *v);
/* After the mirrors have ended, or instead of that: gives the response its warnings and its torn
 * transactions, and keeps these in the link. */
void missing_report(struct missing *m);
/* NULL is allowed. */
void missing_free(struct missing *m);

/* After progress_gather: names the topics and the losses that the driver and the metadata know of. */
void missing_warn_of_topics(struct verb *v);
/* What missing_report has kept. */
void missing_describe(const struct link_config *link, struct arena *a,
                      struct describe_links_response_link *out);

#endif
