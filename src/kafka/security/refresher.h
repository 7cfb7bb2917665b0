/* Keeps something fresh that comes from another server, such as an identity provider's keys or a revocation
 * list. A thread of its own loads it again and again, so a server that hangs delays nobody who can do with
 * what was loaded before, and does not delay a stop either. Any thread. */
#ifndef OTTLA_KAFKA_SECURITY_REFRESHER_H
#define OTTLA_KAFKA_SECURITY_REFRESHER_H

#include <stdbool.h>
#include <stdint.h>

struct refresher;

struct refresher_kind {
    const char *name; /* the thread's name */
    /* Loads and publishes it. Returns the milliseconds until the next load, or a negative error, after which
     * the next comes soon and then ever later. May block. */
    int64_t (*load)(void *ctx);
    void (*free)(void *ctx);
};

/* Begins the first load, and takes over ctx. NULL: no thread could be started, and ctx is still the
 * caller's. */
struct refresher *refresher_start(const struct refresher_kind *kind, void *ctx);
/* Returns at once; ctx is freed when a load that is running has ended. Nobody may be waiting any more. */
void refresher_stop(struct refresher *r);

/* Asks for a load that begins from now on. */
void refresher_request(struct refresher *r);
/* Has the first load, or one that was requested, not ended yet? */
bool refresher_is_pending(struct refresher *r);
/* Blocks until that is no longer so, for at most timeout_ms. */
void refresher_wait(struct refresher *r, int timeout_ms);

#endif
