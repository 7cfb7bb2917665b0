#include "node/replica/missed_reads.h"

#include <string.h>

#include "base/io/ahead.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "node/replica/replica.h"

void missed_reads_note(struct replica *p, int64_t offset, int64_t log_start) {
    if (!p->missed_reads) p->missed_reads = xcalloc(1, sizeof *p->missed_reads);
    struct missed_reads *all = p->missed_reads;

    /* A consumer that does not reset its offset repeats the fetch, and must not push out the others. */
    for (int i = 0; i < all->n; i++)
        if (all->at[i].offset == offset && all->at[i].log_start == log_start) return;

    if (all->n == MISSED_READS_MAX) memmove(all->at, all->at + 1, (size_t)--all->n * sizeof *all->at);
    all->at[all->n++] = (struct missed_read){offset, log_start, clock_mono_ms() + clock_ahead_ms()};
}
