#include "base/io/sim/sim_shmem.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/mem.h"

struct sim_piece {
    struct sim_piece *next;
    struct shmem memory;
    uint8_t *at_death; /* NULL while its process lives */
    bool held;
};

static struct sim_shmem *of(struct fs *fs) { return (struct sim_shmem *)(fs + 1); }

static struct sim_piece **find(struct fs *fs, const char *name) {
    struct sim_piece **p = &of(fs)->first;
    while (*p && strcmp((*p)->memory.name, name) != 0) p = &(*p)->next;
    return p;
}

static void drop(struct sim_piece **p) {
    struct sim_piece *gone = *p;
    *p = gone->next;
    munmap(gone->memory.at, gone->memory.limit);
    free(gone->at_death);
    free(gone);
}

static int sim_read(struct fs *fs, const char *name, size_t most, uint8_t **bytes, size_t *n) {
    const struct sim_piece *p = *find(fs, name);
    if (!p || of(fs)->dead) return OE_NOTFOUND;
    if (p->held) return OE_AGAIN;
    *n = p->memory.size < most ? p->memory.size : most;
    *bytes = xmalloc(*n + 1);
    memcpy(*bytes, p->memory.at, *n);
    return 0;
}

static int sim_make(struct fs *fs, const char *name, size_t size, size_t limit, struct shmem *m) {
    struct sim_piece **before = find(fs, name);
    if (of(fs)->dead) return OE_IO;
    if (*before && (*before)->held) return OE_AGAIN;
    if (*before) drop(before);
    struct sim_piece *p = xcalloc(1, sizeof *p);
    void *at = mmap(NULL, limit, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    ASSERT(at != MAP_FAILED && strlen(name) < SHMEM_NAME);
    p->memory = (struct shmem){.at = at, .size = size, .limit = limit, .fd = -1};
    snprintf(p->memory.name, sizeof p->memory.name, "%s", name);
    p->held = true;
    p->next = of(fs)->first;
    of(fs)->first = p;
    *m = p->memory;
    return 0;
}

static int sim_grow(struct fs *fs, struct shmem *m, size_t size) {
    if (size > m->limit) return OE_LIMIT;
    if (of(fs)->dead) return OE_IO;
    m->size = size;
    struct sim_piece *p = *find(fs, m->name);
    if (p) p->memory.size = size;
    return 0;
}

static int sim_rename(struct fs *fs, struct shmem *m, const char *name) {
    struct sim_piece **before = find(fs, name);
    if (of(fs)->dead) return OE_IO;
    ASSERT(!*before || !(*before)->held);
    if (*before) drop(before);
    struct sim_piece *p = *find(fs, m->name);
    ASSERT(p && p->held);
    snprintf(p->memory.name, sizeof p->memory.name, "%s", name);
    snprintf(m->name, sizeof m->name, "%s", name);
    return 0;
}

static void sim_leave(struct fs *fs, struct shmem *m) {
    struct sim_piece *p = *find(fs, m->name);
    if (p && p->memory.at == m->at) p->held = false;
    m->at = NULL;
}

static void sim_forget(struct fs *fs, const char *name) {
    struct sim_piece **p = find(fs, name);
    if (*p && !(*p)->held && !of(fs)->dead) drop(p);
}

static void sim_each(struct fs *fs, void (*each)(void *to, const char *name), void *to) {
    for (struct sim_piece *p = of(fs)->first, *next; p; p = next) {
        next = p->next; /* because p may be freed */
        each(to, p->memory.name);
    }
}

const struct shmem_ops shmem_sim = {sim_read,  sim_make,   sim_grow, sim_rename,
                                    sim_leave, sim_forget, sim_each};

void sim_shmem_died(struct sim_shmem *l) {
    if (l->dead) return;
    l->dead = true;
    for (struct sim_piece *p = l->first; p; p = p->next) {
        p->at_death = xmalloc(p->memory.size + 1);
        memcpy(p->at_death, p->memory.at, p->memory.size);
    }
}

void sim_shmem_restart(struct sim_shmem *l, bool lost) {
    while (lost && l->first) drop(&l->first);
    for (struct sim_piece *p = l->first; p; p = p->next) {
        if (p->at_death) memcpy(p->memory.at, p->at_death, p->memory.size);
        free(p->at_death);
        p->at_death = NULL;
        p->held = false;
    }
    l->dead = false;
}
