/* The order of a family's files. Dates tell it, but programs count in either direction:
 *
 *   names            usually the oldest has    reversed by
 *   app.log.N        the highest number        log4j2's default, fileIndex=max
 *   app-DATE-N.log   the lowest number         log4j2's fileIndex=min
 *
 * A family keeps its directions until a plan shows the opposite.
 *
 * A template does not say what its numbers mean, so files in dated folders or with other forms of names are
 * ordered by their times. A temporary file has just been rotated, and comes right before the base. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_ORDER_H
#define OTTLA_SERVICES_COLLECT_FILES_ORDER_H

#include "services/collect/files/match.h"

/* Puts the oldest first, by the plan's `reversed`. */
void order_sort_members(struct plan *plan);
/* What `reversed` should be, in the light of a finished plan. */
unsigned order_judge(struct plan *plan);

#endif
