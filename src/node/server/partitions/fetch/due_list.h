/* The partitions that have changed since a fetcher last read them. Their replicas add them, and signal the
 * request that waits. So a fetch of thousands of partitions reads only those on its list.
 *
 * Any thread adds. One request at a time takes. The list's lock is taken last, because a replica adds with
 * its log's lock held. No change is lost, as long as a partition is read after it was taken. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FETCH_DUE_LIST_H
#define OTTLA_NODE_SERVER_PARTITIONS_FETCH_DUE_LIST_H

#include <stdbool.h>

#include "base/io/thread.h"

struct fetch_wait;

/* Is the partition on the list, and must the fetcher be notified with the next answer, or at once? */
enum due { DUE_NOT, DUE_LATER, DUE_NOW };

/* Embedded in a partition's struct; begins as zeros. */
struct due_entry {
    struct due_entry *next;
    _Atomic enum due due;
};

struct due_list {
    struct mutex lock; /* protects the rest */
    struct due_entry *first, **last;
    struct fetch_wait *wait; /* NULL: no request waits */
    enum due signals_from;
};

void due_list_init(struct due_list *list);
void due_list_free(struct due_list *list);
void due_list_add(struct due_list *list, struct due_entry *entry, enum due due);

/* ---- with the list's lock held ---- */

/* Takes the oldest entry off the list, or returns NULL. */
struct due_entry *due_list_take(struct due_list *list);
/* From now on, additions that are at least that urgent signal `wait`; NULL ends this. Returns whether the
 * list has entries already. */
bool due_list_set_wait(struct due_list *list, struct fetch_wait *wait, enum due signals_from);

#endif
