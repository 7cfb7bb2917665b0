/* Copies records from the sources of links into the mirrors that this broker leads.
 *
 * The metadata says what to copy: the links, their mirrors, and who leads each partition. The copier fetches
 * from the source's leaders as a consumer does, and appends whole batches (node/replica/mirror.h). It asks
 * the controller to raise a mirror's epoch, to count records that the source deleted first, and to stop a
 * mirror whose source has lost records. Its thread starts with the first mirror that this broker leads, so a
 * node without one has none. */
#ifndef OTTLA_NODE_SERVER_LINKS_COPY_COPIER_H
#define OTTLA_NODE_SERVER_LINKS_COPY_COPIER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/uuid.h"

struct copier;
struct image;
struct image_delta;
struct node;

enum { COPY_PROBLEM_MAX = 320 };

/* How far one partition of a mirror is. Whatever is not known is -1, never 0. */
struct copy_progress {
    int64_t end;       /* the end offset of the mirror's log */
    int64_t committed; /* the mirror's high watermark */
    /* Every record that the source has below this offset is here and committed. It is known only while the
     * mirror is known to continue the source's log. A promotion waits for it. */
    int64_t complete_to;
    bool settled;       /* complete_to is known: it agrees with the source, and followers have every cut */
    int64_t source_end; /* the source's high watermark, when it was last seen */
    int64_t seen_ms;    /* when that was; wall clock */
    bool current;       /* the source answers for this partition, so source_end is that of now */
    int64_t lag;        /* offsets from `end` to source_end; known only if `current` */
    /* For how long the mirror has lacked a record of the source. If the source is silent for more than a
     * second: for how long it may have, which is the time since it was last known to have them all. */
    int64_t lag_ms;
    int64_t complete_ms;     /* wall clock: when it last had all that the source had, as far as is known */
    int64_t lost;            /* offsets that the source had deleted before they were copied */
    int64_t bytes;           /* that this broker has copied since it leads the partition */
    int64_t max_producer_id; /* the largest in the mirror's log, except the registry's; -1: there is none */
    char problem[COPY_PROBLEM_MAX]; /* why nothing is copied, for a human; "": there is no problem */
};

/* ---- the control thread ---- */

/* Starts no thread, and sets no timer. */
struct copier *copier_create(struct node *n);
/* The broker's replicas have been loaded from this image. Until then, changes are ignored. */
void copier_load(struct copier *c, struct image *image);
/* After the replicas and node_image have the change. */
void copier_apply(struct copier *c, const struct image_delta *delta);

/* ---- the thread that stops the node; NULL is allowed ---- */

/* After the control thread has ended, and before replicas_stop: ends the thread. */
void copier_stop(struct copier *c);
/* After the workers have ended and to_controller_end was called, and before the replicas are destroyed. */
void copier_destroy(struct copier *c);

/* ---- any thread that may wait for a log's lock ---- */

/* False: this broker does not lead that partition, or its topic is not a link's mirror. `topic` is the
 * mirror's own id. Stopped mirrors and those of a paused link have their progress, too. */
bool copier_progress(struct copier *c, const struct uuid *topic, int32_t partition,
                     struct copy_progress *out);

/* ---- any thread ---- */

/* The totals of one mirror, over the partitions that this broker leads. */
struct copy_totals {
    char *link, *topic;
    bool stopped;
    int64_t lag, lag_ms; /* the sum, and the largest; -1: not known for some partition */
    int64_t bytes;
    int64_t lost; /* offsets lost in all its partitions, whoever leads them */
};

/* Opens no log. c may be NULL. Free the result with copy_totals_free. */
struct copy_totals *copier_totals(struct copier *c, size_t *n);
void copy_totals_free(struct copy_totals *totals, size_t n);

#endif
