/* The names of subjects. A subject is in a context, which has ids of its own: "orders-value" is in the
 * default context, and ":.eu:orders-value" in the context ".eu". A name with nothing after the context stands
 * for the context itself: ":.eu:", or "" for the default one. Pure. */
#ifndef OTTLA_DATA_SUBJECTS_SUBJECT_H
#define OTTLA_DATA_SUBJECTS_SUBJECT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/arena.h"

#define ANY_CONTEXT ":*:"            /* before a prefix */
#define GLOBAL_CONTEXT ":.__GLOBAL:" /* has no subjects, only the settings that all contexts fall back on */

enum { SUBJECT_MAX = 4096 }; /* bytes of a new one, with its context */

/* How many of its bytes name the context; 0 in the default one. */
size_t subject_context_len(const char *subject);
static inline bool subject_is_context(const char *subject) { return !subject[subject_context_len(subject)]; }
/* The one spelling that the registry keeps: ":.:a" is "a", and ":.eu" is ":.eu:". If it names no context, it
 * gets that of `parent`, which may be NULL. NULL: the arena is full. */
const char *subject_qualify(struct arena *a, const char *subject, const char *parent);
/* A prefix matches only within its own context, unless it begins with ANY_CONTEXT. */
bool subject_has_prefix(const char *subject, const char *prefix);
/* UTF-8 without what Java calls ISO control characters. */
bool subject_is_printable(const char *text);
/* Whether schemas may be registered under it. for_settings: whether it may have a configuration or a mode. */
bool subject_is_valid(const char *subject, bool for_settings);
/* The topic whose ACLs apply to it: *len bytes within `subject`. That is T for "T-key", "T-value" and
 * "T-com.acme.Order" (a record's name, whose last part begins with a capital). Any other subject counts as a
 * topic of its own name. */
const char *subject_topic(const char *subject, size_t *len);

#endif
