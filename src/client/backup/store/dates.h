/* When were the points taken? Their names give their order, because a run names its point after the last one
 * even if its clock says otherwise. So after one point with a date in the future, all names lie in the
 * future.
 *
 * A point notes its true time apart from its name, by the cluster's clock. One of an earlier release has only
 * its name, from the clock of whatever machine ran the command. A date is not believed in these cases:
 *
 *   the point                                                         because
 *   has only a name, one millisecond after that of the point before   the run's own time was earlier still
 *   was dated before an earlier one that is not shown to be wrong     the cluster's clock may have lagged
 *   has only a name, and was in the store before that time            its clock or the store's was wrong
 *   has only a name, and the next point is of the first kind          one of the two clocks was wrong
 *   has a later time than a point that follows it                     likewise
 *
 * The last three are certainly not later than they say. A point that is left out may have records that the
 * next one lacks, so a restore warns. The owner's thread. */
#ifndef OTTLA_CLIENT_BACKUP_STORE_DATES_H
#define OTTLA_CLIENT_BACKUP_STORE_DATES_H

#include "client/backup/store/catalog.h"

/* The points around a time, as indexes of the catalog. Those between the two have dates that are not
 * believed. */
struct points_around {
    int before;           /* the last one that was taken up to that time; -1: none */
    int after;            /* the next that was taken later, or else the last of all; -1: none follows */
    bool is_after_unsure; /* it is the last of all, and may be from before that time */
};

/* The catalog has a point. One that cannot be read counts with its name. Returns a status. */
int dates_find_around(struct backup *backup, const struct catalog *catalog, int64_t time_ms,
                      struct points_around *around);

/* A time that has certainly come, even if one run had a wrong clock. 0: the points show none. Returns a
 * status. */
int dates_find_reached(struct backup *backup, const struct catalog *catalog, int64_t *reached_ms);

#endif
