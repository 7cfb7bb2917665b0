/* The target of an HTTP request: its path and its query. The path is split at its slashes before it is
 * decoded, because names of groups and subjects may have an encoded slash. "+" is a blank in the query only.
 * Pure. */
#ifndef OTTLA_SERVICES_HTTP_TARGET_H
#define OTTLA_SERVICES_HTTP_TARGET_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/number.h"

enum { TARGET_PARTS = 16, TARGET_VALUES = 32 };

struct target {
    struct kstr parts[TARGET_PARTS]; /* the segments of the path; "/" has none */
    int parts_n;
    struct target_value {
        struct kstr name, value; /* "?a" has the value "" */
    } query[TARGET_VALUES];
    int query_n;
};

/* What it finds borrows from the arena, each text with a NUL after it. 0; OE_MALFORMED: no path, or a "%"
 * without two digits or for a NUL; OE_LIMIT: more parts or values than there is room for. */
int target_parse(struct target *t, const char *uri, struct arena *a);
/* Takes the parts of `prefix`, such as "/kafka", off the path if it begins with them. */
void target_drop_prefix(struct target *t, const char *prefix);
/* The first value of that name; null: there is none. */
struct kstr target_value(const struct target *t, const char *name);
/* As a whole number, or `standard` if there is none. OE_MALFORMED if not a number in [min, max]. */
int target_number(const struct target *t, const char *name, int64_t min, int64_t max, int64_t standard,
                  int64_t *v);

#endif
