/* Chooses the change that has most likely caused a symptom. Pure. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_EVENTS_SUSPECT_CHANGE_H
#define OTTLA_NODE_SERVER_OBSERVE_EVENTS_SUSPECT_CHANGE_H

#include "node/server/observe/events/recent_changes.h"

/* A cause may be this old, because a client notices a new password only when it reconnects. */
enum { CHANGE_SUSPECT_MS = 24 * 3600 * 1000 };

/* NULL: there is none. *explains: such a change is known to cause such a symptom. Otherwise it only concerns
 * the same topic, group or broker, and came just before. */
const struct recent_change *suspect_change(const struct symptom *symptom, const struct recent_change *changes,
                                           int32_t n, bool *explains);

#endif
