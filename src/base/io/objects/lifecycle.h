/* Reads a bucket's lifecycle rules, to find one that would take objects from under a store. Rules for
 * noncurrent versions and for unfinished uploads do no harm. Azure shows its rules only to those who manage
 * the account. Private to this folder.
 *
 * Both are for struct object_store_ops. They make one short attempt, and return false if it fails: reading
 * the rules takes a right that a store does not need otherwise. */
#ifndef OTTLA_BASE_IO_OBJECTS_LIFECYCLE_H
#define OTTLA_BASE_IO_OBJECTS_LIFECYCLE_H

#include <stdbool.h>

struct object_store;

bool s3_has_harmful_rule(struct object_store *store);
bool google_has_harmful_rule(struct object_store *store);

#endif
