/* SHA-256 for the workers, which is most of a backup's work on a processor that has no instructions for it.
 * One message cannot be hashed faster there, but eight can be hashed at once in the lanes of AVX-512's
 * vectors. So threads that hash at the same time share the work. Elsewhere this is OpenSSL's SHA256. */
#ifndef OTTLA_CLIENT_BACKUP_STORE_HASHER_H
#define OTTLA_CLIENT_BACKUP_STORE_HASHER_H

#include "base/io/thread.h"

enum { HASHER_LANES = 8, HASHER_DIGEST = 32 /* bytes */ };

struct hash_job;

struct hasher {
    bool uses_lanes;
    size_t smallest; /* bytes: a shorter message is not worth waking another thread for */
    struct mutex lock;
    struct cond changed;
    struct hash_job *lanes[HASHER_LANES]; /* NULL: free */
    bool is_running;                      /* a thread is hashing all lanes */
};

void hasher_init(struct hasher *hasher);
void hasher_destroy(struct hasher *hasher);
/* Any thread. Blocks, and meanwhile may hash the messages of other threads. */
void hasher_sha256(struct hasher *hasher, const uint8_t *bytes, size_t len, uint8_t digest[HASHER_DIGEST]);

#endif
