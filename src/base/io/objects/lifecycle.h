/* Reads a bucket's lifecycle rules, to find one that would take objects from under a store. Rules for
 * noncurrent versions and for unfinished uploads do no harm. Azure shows its rules only to those who manage
 * the account. Private to this folder.
 *
 * Both are for struct object_store_ops. They make one short attempt, and return HARMS_NONE if it fails:
 * reading the rules takes a right that a store does not need otherwise. */
#ifndef OTTLA_BASE_IO_OBJECTS_LIFECYCLE_H
#define OTTLA_BASE_IO_OBJECTS_LIFECYCLE_H

struct object_store;

/* Which of the objects under the store's prefix a rule takes. A store does not know its owner's names. */
enum lifecycle_harm { HARMS_NONE, HARMS_SOME_NAMES, HARMS_ALL };

enum lifecycle_harm s3_ask_harm(struct object_store *store);
enum lifecycle_harm google_ask_harm(struct object_store *store);

#endif
