/* Apache Avro, by its specification 1.12. Where that leaves a choice, Avro's Java library decides, because
 * Confluent's registry is built on it. data/formats/avro/types.h is the place to start reading. */
#ifndef OTTLA_DATA_FORMATS_AVRO_AVRO_H
#define OTTLA_DATA_FORMATS_AVRO_AVRO_H

#include "data/formats/format.h"

extern const struct format avro_format;

#endif
