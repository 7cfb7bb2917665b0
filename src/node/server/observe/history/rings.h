/* .ottla-history, the file in which a node keeps its history: rings of rows, each ring with its own step of
 * time. It has a fixed size of about 5 MB. Any thread that may wait for the disk. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_HISTORY_RINGS_H
#define OTTLA_NODE_SERVER_OBSERVE_HISTORY_RINGS_H

#include <stdint.h>

#include "base/kstr.h"
#include "base/uuid.h"
#include "node/server/observe/history/row.h"

#define RINGS_FILE ".ottla-history"

struct fs;
struct rings;

struct ring {
    int32_t steps; /* in one row */
    int32_t rows, row_bytes;
};
enum { RINGS = 4 };
/* From fine to coarse. Row i of a ring has the steps from i * steps on; step i begins i * step_ms after
 * 1970. */
extern const struct ring ring_table[RINGS];

/* Opens the file, or creates it. One that is damaged, or that another owner or another step has written,
 * starts over; *fresh says whether the history is empty for one of these reasons. owner: a text that only
 * this node has. entropy: for a new file's secret. 0, or an error of base/io/fs/file.h. */
int rings_open(struct fs *fs, const char *path, const char *owner, int64_t step_ms, uint64_t entropy,
               struct rings **r, bool *fresh);
void rings_close(struct rings *r); /* NULL: nothing */

/* Adds what was measured in a step to every ring. One thread. 0, or an error of base/io/fs/file.h. */
int rings_add(struct rings *r, int64_t step, const struct row *sample);
/* Calls `each` for those rows from `first` to `last` that are there, in order; it may change them. A row that
 * is torn, overwritten or unreadable is not there. At most as many rows as the ring has. */
void rings_read(struct rings *r, int ring, int64_t first, int64_t last,
                void (*each)(void *to, int64_t index, struct row *row), void *to);

/* The keys of entries. They depend on the file's secret, so nobody can choose a name that has the key of
 * another. A topic that is created again has another id, and so no history. */
uint64_t rings_topic_key(const struct rings *r, const struct uuid *id);
uint64_t rings_group_key(const struct rings *r, struct kstr name);

#endif
