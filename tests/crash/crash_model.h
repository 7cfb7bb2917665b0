/* What a log should contain: every batch that was appended, in order, and the state that follows from the
 * batches. */
#ifndef OTTLA_TESTS_CRASH_MODEL_H
#define OTTLA_TESTS_CRASH_MODEL_H

#include <stdio.h>
#include <stdlib.h>

#include "node/storage/directory/logdir.h"

extern char crash_context[256]; /* printed when a check fails */
#define CHECK(x)                                                                                             \
    do {                                                                                                     \
        if (!(x)) {                                                                                          \
            fprintf(stderr, "%s:%d: %s\n  in %s\n", __FILE__, __LINE__, #x, crash_context);                  \
            abort();                                                                                         \
        }                                                                                                    \
    } while (0)

struct model_batch {
    uint8_t *bytes;
    size_t len;
    int64_t base, last;
};
struct model {
    struct model_batch *batches;
    int count, cap;
    int64_t written, flushed, start; /* offsets that must exist; start: the one that was set */
    int64_t epochs_from;             /* the highest start ever set */
    int64_t floor;                   /* everything below was lost, and the log continues from here */
};

void model_add(struct model *m, const uint8_t *bytes, size_t len);
void model_cut(struct model *m, int64_t end); /* forgets batches from this offset on */
void model_copy(struct model *to, const struct model *from);
void model_free(struct model *m);
int64_t model_end(const struct model *m);

/* Checks that the log has a prefix of the model that reaches at least to `least`. Reads all of it, and looks
 * everything up. alternative: another correct history, or NULL. Returns which of the two the log has. */
const struct model *model_verify(const struct model *m, const struct model *alternative, struct log *l,
                                 int64_t least);

#endif
