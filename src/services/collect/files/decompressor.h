/* Decompresses a file from its beginning, a piece at a time. One owner; blocks. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_DECOMPRESSOR_H
#define OTTLA_SERVICES_COLLECT_FILES_DECOMPRESSOR_H

#include <stdint.h>

#include "services/collect/files/names.h"

struct decompressor;

/* Is the format read with a library of the system, which may be missing? */
static inline bool decompressor_needs_library(enum name_compression format) {
    return format == NAME_BZIP2 || format == NAME_XZ;
}

/* Why files of this format cannot be read here, as a static text; NULL: they can. Any thread. */
const char *decompressor_obstacle(enum name_compression format);

/* Borrows the descriptor. The format must have no obstacle. Of a zip, the first entry is read; any
 * further one counts as damage. */
struct decompressor *decompressor_create(int fd, enum name_compression format);
void decompressor_free(struct decompressor *d); /* takes NULL */

/* Returns the number of bytes, at most n. 0 at the end; OE_MALFORMED if the file ends too early or is
 * damaged; or OE_IO with the reason in errno. */
int64_t decompressor_read(struct decompressor *d, void *to, uint32_t n);

#endif
