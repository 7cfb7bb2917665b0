#include "node/storage/open_files.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/process/descriptors.h"
#include "base/mem.h"
#include "node/storage/log_internal.h"

enum {
    MOST = 1 << 17, /* segments: the kernel keeps some KiB for each file that is open */
    AT_ONCE = 8,    /* closed under one lock */
    FILES = 3       /* per segment */
};

/* ---- closing ---- */

struct closing {
    struct file *files[AT_ONCE * FILES];
    int n;
};

static void queue_for_closing(struct closing *x, struct file **f) {
    ASSERT(x->n < AT_ONCE * FILES);
    if (*f) x->files[x->n++] = *f;
    *f = NULL;
}

/* A writer that has released the log's state may be working on the active segment, or on the next one. */
static bool is_used_by_writer(const struct segment_files *f) {
    const struct log *l = f->log;
    return l->is_state_released && (!l->open->count || f->base >= log_active(l)->base);
}

/* Such a writer opens only the segment that it creates, which is not in the log yet. Any other caller has the
 * state lock. */
static bool is_opened_by_writer(const struct segment_files *f) {
    const struct log *l = f->log;
    return l->is_state_released && (!l->open->count || f->base > log_active(l)->base);
}

/* With the cache's lock, and the state lock of the log of `opening`, unless that is NULL. False: some of it
 * is in use. */
static bool close_one(struct open_files *c, struct segment_files *f, const struct segment_files *opening,
                      struct closing *x) {
    struct log *l = f->log;
    const struct log *own = opening ? opening->log : NULL;
    ASSERT(f->in == c);
    if (l != own && !mutex_trylock(&l->state_lock)) return false;

    /* A writer that creates a segment has finished the active one. */
    bool is_rolled = opening && l == own && is_opened_by_writer(opening);
    if (is_used_by_writer(f) && !is_rolled) {
        if (l != own) mutex_unlock(&l->state_lock);
        return false;
    }

    bool idle = !f->data || atomic_load(&f->data->refs) == 1; /* else it is being sent */
    queue_for_closing(x, &f->offsets.file);
    queue_for_closing(x, &f->times.file);
    if (idle) {
        queue_for_closing(x, &f->data);
        heap_remove(&c->by_age, &f->age);
        segment_was_closed(l, f);
    }
    if (l != own) mutex_unlock(&l->state_lock);
    return idle;
}

static void age_again(struct open_files *c, struct segment_files *f, int64_t when) {
    heap_remove(&c->by_age, &f->age);
    f->age.key = when;
    heap_insert(&c->by_age, &f->age);
}

/* Closes files of n segments at most, none that was used since the call began, or is `opening`. Returns how
 * many files. */
static int close_oldest(struct open_files *c, const struct segment_files *opening, int n) {
    struct closing x = {.n = 0};
    struct heap_node *first;
    bool is_writer = opening && is_opened_by_writer(opening);
    if (is_writer) mutex_lock(&opening->log->state_lock);

    mutex_lock(&c->lock);
    int64_t now = atomic_fetch_add(&c->opened, 1) + 1;
    while (n > 0 && (first = heap_min(&c->by_age)) && first->key < now) {
        struct segment_files *f = (struct segment_files *)first;
        int64_t used = atomic_load_explicit(&f->used, memory_order_relaxed);
        if (used > first->key) {
            age_again(c, f, used);
            continue;
        }
        int before = x.n;
        if (f == opening || !close_one(c, f, opening, &x)) age_again(c, f, now);
        n -= x.n > before;
    }
    mutex_unlock(&c->lock);

    if (is_writer) mutex_unlock(&opening->log->state_lock);
    for (int i = 0; i < x.n; i++) file_unref(x.files[i]);
    return x.n;
}

void open_files_leave(struct segment_files *f) {
    struct open_files *c = f->in;
    if (!c) return;
    mutex_lock(&c->lock);
    if (heap_has(&f->age)) heap_remove(&c->by_age, &f->age);
    mutex_unlock(&c->lock);
}

/* ---- opening ---- */

/* True: there are too many now. */
static bool enter(struct open_files *c, struct segment_files *f) {
    mutex_lock(&c->lock);
    int64_t now = atomic_fetch_add(&c->opened, 1) + 1;
    atomic_store_explicit(&f->used, now, memory_order_relaxed);
    f->age.key = heap_has(&f->age) ? f->age.key : now;
    if (!heap_has(&f->age)) heap_insert(&c->by_age, &f->age);
    bool many = c->by_age.count > c->most;
    mutex_unlock(&c->lock);
    return many;
}

int open_files_open(struct segment_files *f, const char *path, unsigned flags, struct file **file) {
    struct open_files *c = f->in;
    if (enter(c, f)) close_oldest(c, f, 1);
    for (;;) {
        int err = fs_open_now(log_fs(f->log), path, flags, file);
        if (err && err != OE_DESCRIPTORS) return err;
        if (!err && !descriptor_is_reserved(file_fd(*file), FOR_FILE)) return 0;
        bool closed = close_oldest(c, f, AT_ONCE) > 0;
        if (!err && closed) (*file)->fd = descriptor_lower((*file)->fd);
        if (!err && (closed || !this_thread.own)) return 0;
        if (!err) {
            file_unref(*file);
            *file = NULL;
            return OE_DESCRIPTORS;
        }
        if (!closed && !descriptors_wait()) return err;
    }
}

/* ---- the cache ---- */

static bool close_some(struct fs_relief *r) {
    return close_oldest((struct open_files *)r, NULL, AT_ONCE) > 0;
}

struct open_files *open_files_create(struct fs *fs, size_t most) {
    struct open_files *c = xcalloc(1, sizeof *c);
    struct fs_relief *none = NULL;
    int half = descriptors_limit() / 2;
    c->most = most ? most : half < MOST ? (size_t)half : MOST;
    mutex_init(&c->lock);
    c->fs = fs;
    c->relief.close_some = close_some;
    atomic_compare_exchange_strong(&fs->relief, &none, &c->relief);
    return c;
}

void open_files_free(struct open_files *c) {
    if (!c) return;
    struct fs_relief *own = &c->relief;
    ASSERT(!c->by_age.count);
    atomic_compare_exchange_strong(&c->fs->relief, &own, NULL);
    heap_free(&c->by_age);
    mutex_destroy(&c->lock);
    free(c);
}
