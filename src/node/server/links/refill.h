/* Private to links/. Copies a compacted log again after a rewind has truncated it, beside the old one. */
#ifndef OTTLA_NODE_SERVER_LINKS_REFILL_H
#define OTTLA_NODE_SERVER_LINKS_REFILL_H

#include <stdbool.h>

struct image;
struct links;
struct replica;

#define REFILL_PROBLEM "a replica copies the compacted log again, because it was truncated"

/* Control thread, after any change of a configuration. While there is a link, a task looks for
 * refills after such a change or a replica's request, and ends when there are none. */
void refills_start(struct links *links, const struct image *image);
/* Has this replica yet to be replaced? Any thread that may wait for its log's lock. */
bool refill_is_due(struct replica *p);

#endif
