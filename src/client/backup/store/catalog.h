/* The points and objects in a store. A point is known by the time in its name, which gives its place in
 * their order. dates.h says when it was taken. */
#ifndef OTTLA_CLIENT_BACKUP_STORE_CATALOG_H
#define OTTLA_CLIENT_BACKUP_STORE_CATALOG_H

#include "base/hashmap.h"
#include "client/backup/backup.h"
#include "client/backup/store/point.h"

struct catalog {
    VEC_OF(int64_t); /* times of points in ms since 1970, ascending */
};

enum { CATALOG_NAME_MAX = 64 };

/* "points/2026-01-31T12-00-00.123Z.json". Returns `name`. */
char *catalog_point_name(int64_t time_ms, char name[CATALOG_NAME_MAX]);
/* Overwrites *catalog. The second also fails if there is no point. */
int catalog_list(struct backup *backup, struct catalog *catalog);
int catalog_list_some(struct backup *backup, struct catalog *catalog);
/* Like the first, but returns an error of the store, with its line in the main worker's `error`. */
int catalog_try_list(struct backup *backup, struct catalog *catalog);

/* Has a point that was listed been deleted since, as by a prune? Overwrites the main worker's `error`. */
bool catalog_point_is_gone(struct backup *backup, int64_t time_ms);

/* The sizes of objects by their names. One list is much cheaper than a request for each. */
struct inventory {
    struct hashmap sizes;
    struct arena arena;
};

/* Lists the objects whose names begin with the prefix. Call inventory_free in any case. */
int inventory_list(struct backup *backup, const char *prefix, struct inventory *inventory);
void inventory_free(struct inventory *inventory);

/* The following return 0; OE_CORRUPT if the thing is missing or damaged; or another error of the store. The
 * line is then in the worker's `error`, and the backup has not failed yet. */

/* Into a point that is fresh from point_init. OE_NOTFOUND: it has been pruned since it was listed. */
int catalog_read_point(struct backup_worker *worker, int64_t time_ms, struct point *point);
/* Is the object there, with the size that its point says? Reading it would not notice bytes behind that. */
int inventory_check(struct backup_worker *worker, const struct inventory *inventory, const char *name,
                    const struct point_object *object);
/* Reads an object into the worker's buffer, and checks that it consists of batches with the offsets that its
 * point says. `prove`: also checks its SHA-256, and the CRC of each batch. */
int catalog_read_object(struct backup_worker *worker, const char *name, const struct point_object *object,
                        bool prove);

#endif
