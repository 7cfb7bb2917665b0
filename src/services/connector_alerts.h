/* Shows the connectors to the alerts, so that neither of the two services knows the other. */
#ifndef OTTLA_SERVICES_CONNECTOR_ALERTS_H
#define OTTLA_SERVICES_CONNECTOR_ALERTS_H

#include "services/alerts/watch.h"

/* Its context is a struct connect_service. */
connector_lister connector_alerts_list;

#endif
