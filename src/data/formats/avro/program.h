/* A schema as a flat program that accepts ordinary data quickly. It never refuses: whatever it does not
 * accept, right or wrong, goes to the walk in check.c, which knows all of the encoding and can say why. */
#ifndef OTTLA_DATA_FORMATS_AVRO_PROGRAM_H
#define OTTLA_DATA_FORMATS_AVRO_PROGRAM_H

#include "data/formats/avro/types.h"

/* The caller frees it. NULL if the type is recursive, or takes more than `most` words. */
uint32_t *program_compile(const struct avro_type *t, size_t most, size_t *words);
/* true: the bytes are exactly one value. Allocates nothing; the time is linear in the bytes. */
bool program_accepts(const void *program, const uint8_t *begin, const uint8_t *end);

#endif
