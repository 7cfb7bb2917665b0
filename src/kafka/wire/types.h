/* The values of messages for which C has no type. All of them borrow: after decoding from a request's buffer,
 * before encoding from the memory of the code that filled the struct. {0} is the empty value, len -1 is null.
 */
#ifndef OTTLA_KAFKA_WIRE_TYPES_H
#define OTTLA_KAFKA_WIRE_TYPES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

/* Record batches: len bytes at p or, if file is set, len bytes of that file from pos. The type of file is
 * agreed between the code that fills it and the code that sends it; the codec only passes it on (see struct
 * splice in kafka/wire/writer.h). Decoding always sets p. */
struct krecords {
    const uint8_t *p;
    int32_t len;
    void *file;
    int64_t pos;
    bool old; /* for records in a file: they may have to come from the disk */
};

#endif
