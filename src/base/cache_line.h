/* Memory that shares no cache line with other objects. If one thread writes to a line, every other core that
 * uses it must fetch it again, even if they use different bytes of it (false sharing). */
#ifndef OTTLA_BASE_CACHE_LINE_H
#define OTTLA_BASE_CACHE_LINE_H

#include <stddef.h>

enum { CACHE_LINE = 64 }; /* bytes */

/* Zeroed, in whole cache lines; free() takes it. Aborts without memory, like xcalloc. It costs about one line
 * more, so it is for objects that are written often, and whose neighbours may belong to another thread. */
void *xcalloc_lines(size_t size);

#endif
