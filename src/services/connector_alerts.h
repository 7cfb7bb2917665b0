/* Shows the connectors to the alerts, so that neither of the two services knows the other. */
#ifndef OTTLA_SERVICES_CONNECTOR_ALERTS_H
#define OTTLA_SERVICES_CONNECTOR_ALERTS_H

#include "services/alerts/watch.h"

struct connect_stored;

/* Needs its name, target and statuses, from which it borrows. Without a plug-in it has no slot. Pure. */
struct seen_connector connector_alerts_see(const struct connect_stored *stored);
/* Its context is a struct connect_service. */
connector_lister connector_alerts_list;

#endif
