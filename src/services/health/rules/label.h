/* Labels for names that clients choose. A name that is too long for a label, or has a zero byte, is replaced
 * by its start and a hash of the whole. */
#ifndef OTTLA_SERVICES_HEALTH_RULES_LABEL_H
#define OTTLA_SERVICES_HEALTH_RULES_LABEL_H

#include "base/arena.h"
#include "base/kstr.h"

/* The same in every process and release. Never NULL. */
const char *label_of_name(struct arena *arena, struct kstr name);
/* Such a label names nothing, so neither a command nor an ACL can use it. label: may be NULL. */
bool label_is_shortened(const char *label);

#endif
