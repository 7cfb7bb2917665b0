/* Apache Avro, by its specification 1.12. Where that leaves a choice, Avro's Java library decides, because
 * Confluent's registry is built on it. formats/avro/types.h is the place to start reading. */
#ifndef OTTLA_FORMATS_AVRO_AVRO_H
#define OTTLA_FORMATS_AVRO_AVRO_H

#include "formats/format.h"

extern const struct format avro_format;

#endif
