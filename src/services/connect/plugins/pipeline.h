/* Tells a source or a sink what the rest of its connector does to records. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_PIPELINE_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_PIPELINE_H

#include "services/connect/plugins/connector.h"

struct connect_pipeline connect_pipeline_of(const struct connect_connector *connector);

#endif
