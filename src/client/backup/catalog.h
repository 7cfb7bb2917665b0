/* The points and objects in a store. A point is known by its time. */
#ifndef OTTLA_CLIENT_BACKUP_CATALOG_H
#define OTTLA_CLIENT_BACKUP_CATALOG_H

#include "client/backup/backup.h"
#include "client/backup/point.h"

struct catalog {
    VEC_OF(int64_t); /* times of points in ms since 1970, ascending */
};

enum { CATALOG_NAME_MAX = 64 };

/* "points/2026-01-31T12-00-00.123Z.json". Returns `name`. */
char *catalog_point_name(int64_t time_ms, char name[CATALOG_NAME_MAX]);
/* Overwrites *catalog. The second also fails if there is no point. */
int catalog_list(struct backup *backup, struct catalog *catalog);
int catalog_list_some(struct backup *backup, struct catalog *catalog);

/* The following return 0; OE_CORRUPT if the thing is missing or damaged; or another error of the store. The
 * line is then in the worker's `error`, and the backup has not failed yet. */

/* Into a point that is fresh from point_init. */
int catalog_read_point(struct backup_worker *worker, int64_t time_ms, struct point *point);
/* Reads an object into the worker's buffer. `prove`: also checks its size, its SHA-256, and that it consists
 * of batches with the offsets that the point says. */
int catalog_read_object(struct backup_worker *worker, const struct point_topic *topic, int32_t partition,
                        const struct point_object *object, bool prove);

#endif
