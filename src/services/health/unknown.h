/* What an inspection could not check. It follows from the rules that were blind
 * (services/health/rules/judge.h), so a new rule needs nothing here. Pure. */
#ifndef OTTLA_SERVICES_HEALTH_UNKNOWN_H
#define OTTLA_SERVICES_HEALTH_UNKNOWN_H

#include "services/health/inspection.h"

/* Sets in->unknowns, in the admin's arena, after the rules have run. false: the arena is full. */
bool unknowns_gather(struct inspection *in, const struct judge *judge);

#endif
