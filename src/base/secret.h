/* Memory for passwords and keys: it is wiped when it is freed, and core dumps do not have it, once
 * secret_pages_from() has said where such memory comes from. Any thread. */
#ifndef OTTLA_BASE_SECRET_H
#define OTTLA_BASE_SECRET_H

#include <stddef.h>

/* Before the first secret: give returns zeroed memory, or NULL; take takes it back. Without it malloc's is
 * used. */
void secret_pages_from(void *(*give)(size_t n), void (*take)(void *p, size_t n));
/* From now on OpenSSL keeps private keys in memory that is neither swapped out nor written to core dumps. */
void secret_protect_private_keys(void);
/* 16-aligned, not cleared; NULL without memory. */
void *secret_alloc(size_t n);
void secret_free(void *p); /* NULL is allowed */
/* NULL of NULL; aborts without memory. */
char *secret_copy(const char *s);

struct arena;
/* An arena whose first megabytes, more than any configuration takes, are such memory. Only what is used costs
 * anything. End it by secret_arena_free. */
void secret_arena_init(struct arena *a);
void secret_arena_free(struct arena *a); /* also one that is all zeros */

/* For secrets in ordinary memory: these wipe it before they free it. */
struct strbuf;
void wipe_strbuf(struct strbuf *text);
void wipe_string(char *text); /* from malloc; NULL is allowed */

#endif
