/* A piece has its size before it. Small ones are powers of two, cut out of chunks that stay, and wait in a
 * list of their size when they are free; a large one has pages of its own. */
#include "base/secret.h"

#include <openssl/crypto.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/strbuf.h"

enum {
    PAGE = 4096,
    CHUNK = 64 << 10,
    LEAST_LOG = 6,
    MOST_LOG = 12,
    CLASSES = MOST_LOG - LEAST_LOG + 1,
    ARENA = 4 << 20
};

struct piece {
    size_t size; /* with this header */
    union {
        struct piece *next; /* while it is free */
        size_t unused;
    };
};

static struct {
    void *(*give_pages)(size_t n);
    void (*take_pages)(void *p, size_t n);
    CRYPTO_ONCE heap_of_keys;
    atomic_flag held; /* for a few instructions: what follows */
    struct piece *free[CLASSES];
    uint8_t *chunk_at, *chunk_end;
} pool = {.heap_of_keys = CRYPTO_ONCE_STATIC_INIT, .held = ATOMIC_FLAG_INIT};

void secret_pages_from(void *(*give)(size_t n), void (*take)(void *p, size_t n)) {
    pool.give_pages = give;
    pool.take_pages = take;
}

/* It also has the key that each connection made for its handshake, 64 bytes, and without room for one no
 * client gets in. What is not used costs addresses only. */
static void create_heap_of_keys(void) {
#ifndef ARENA_WATCHED /* AddressSanitizer cannot see into it, and would report leaks at the exit */
    enum { SIZE = 1 << 23, LEAST = 32 };
    CRYPTO_secure_malloc_init(SIZE, LEAST);
#endif
}

/* OpenSSL aborts if two threads create that heap at once. */
void secret_protect_private_keys(void) { CRYPTO_THREAD_run_once(&pool.heap_of_keys, create_heap_of_keys); }

static void lock(void) {
    while (atomic_flag_test_and_set_explicit(&pool.held, memory_order_acquire)) continue;
}
static void unlock(void) { atomic_flag_clear_explicit(&pool.held, memory_order_release); }

static int class_of(size_t size) {
    int k = 0;
    while ((size_t)1 << (LEAST_LOG + k) < size) k++;
    return k;
}

static struct piece *cut(size_t size) {
    if ((size_t)(pool.chunk_end - pool.chunk_at) < size) {
        uint8_t *chunk = pool.give_pages(CHUNK);
        if (!chunk) return NULL;
        pool.chunk_at = chunk;
        pool.chunk_end = chunk + CHUNK;
    }
    struct piece *p = (struct piece *)pool.chunk_at;
    pool.chunk_at += size;
    p->size = size;
    return p;
}

static struct piece *take_small(size_t size) {
    int k = class_of(size);
    lock();
    struct piece *p = pool.free[k];
    if (p)
        pool.free[k] = p->next;
    else
        p = cut((size_t)1 << (LEAST_LOG + k));
    unlock();
    return p;
}

void *secret_alloc(size_t n) {
    if (n > SIZE_MAX - sizeof(struct piece) - PAGE) return NULL;
    size_t size = n + sizeof(struct piece);
    struct piece *p;
    if (pool.give_pages && size <= (size_t)1 << MOST_LOG) {
        p = take_small(size);
    } else {
        if (pool.give_pages) size = (size + PAGE - 1) & ~(size_t)(PAGE - 1);
        p = pool.give_pages ? pool.give_pages(size) : malloc(size);
        if (p) p->size = size;
    }
    return p ? p + 1 : NULL;
}

void secret_free(void *secret) {
    if (!secret) return;
    struct piece *p = (struct piece *)secret - 1;
    if (pool.give_pages && p->size > (size_t)1 << MOST_LOG) { /* the kernel wipes what was used of them */
        pool.take_pages(p, p->size);
        return;
    }
    explicit_bzero(secret, p->size - sizeof *p);
    if (!pool.give_pages) {
        free(p);
    } else {
        int k = class_of(p->size);
        lock();
        p->next = pool.free[k];
        pool.free[k] = p;
        unlock();
    }
}

static void *need(size_t n) {
    void *p = secret_alloc(n);
    if (p) return p;
    fputs("FATAL out of memory\n", stderr);
    abort();
}

char *secret_copy(const char *s) {
    size_t n = s ? strlen(s) + 1 : 0;
    return s ? memcpy(need(n), s, n) : NULL;
}

void secret_arena_init(struct arena *a) { arena_init_with(a, need(ARENA), ARENA, SIZE_MAX); }

void secret_arena_free(struct arena *a) {
    uint8_t *first = a->first;
    arena_free(a);
    secret_free(first);
}

void wipe_strbuf(struct strbuf *text) {
    if (text->s) explicit_bzero(text->s, text->cap);
    strbuf_free(text);
}

void wipe_string(char *text) {
    if (text) explicit_bzero(text, strlen(text));
    free(text);
}
