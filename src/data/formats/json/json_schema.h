/* JSON Schema as a format of the registry. model.h describes the design. */
#ifndef OTTLA_DATA_FORMATS_JSON_JSON_SCHEMA_H
#define OTTLA_DATA_FORMATS_JSON_JSON_SCHEMA_H

#include "data/formats/format.h"

extern const struct format json_schema_format;

#endif
