/* See refused_batches.h. handlers/produce.c makes the notes and asks for them. */
#include "node/server/partitions/refused_batches.h"

#include <stdlib.h>

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "client/client.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum { NOTES_PER_GENERATION = 65536 };

/* A note is the hash of a place in a producer's sequence. It is both key and value. */
struct refused_batches {
    struct mutex lock;
    uint64_t seed;
    struct hashmap young, old; /* when `young` is full, it replaces `old` */
};

struct refused_batches *refused_batches_create(uint64_t seed) {
    struct refused_batches *refused = xcalloc(1, sizeof *refused);
    mutex_init(&refused->lock);
    refused->seed = seed;
    hashmap_init(&refused->young, seed);
    hashmap_init(&refused->old, seed);
    return refused;
}

void refused_batches_free(struct refused_batches *refused) {
    if (!refused) return;
    hashmap_free_with_values(&refused->young);
    hashmap_free_with_values(&refused->old);
    mutex_destroy(&refused->lock);
    free(refused);
}

static uint64_t hash_place(const struct refused_batches *refused, struct sent_batch batch, int32_t sequence) {
    int64_t place[] = {batch_producer_id(batch.header), batch_producer_epoch(batch.header), batch.partition,
                       sequence};
    uint64_t topic = hash_bytes(batch.topic.s, (size_t)batch.topic.len, refused->seed);
    return hash_bytes(place, sizeof place, topic);
}

void refused_batches_note(struct refused_batches *refused, struct sent_batch batch, int16_t error) {
    /* Java's producer splits a batch that is too large, and the parts keep its sequence numbers. */
    if (!client_retriable(error) && error != KERR_MESSAGE_TOO_LARGE) return;

    /* Nobody has checked this header yet. */
    int32_t first = batch_base_sequence(batch.header), count = batch_count(batch.header);
    if (first < 0 || count <= 0) return;

    uint64_t *note = xmalloc(sizeof *note);
    *note = hash_place(refused, batch, sequence_add(first, count));

    mutex_lock(&refused->lock);
    if (refused->young.count == NOTES_PER_GENERATION) {
        hashmap_free_with_values(&refused->old);
        refused->old = refused->young;
        hashmap_init(&refused->young, refused->seed);
    }
    free(hashmap_del(&refused->old, note, sizeof *note));
    free(hashmap_put(&refused->young, note, sizeof *note, note));
    mutex_unlock(&refused->lock);
}

bool refused_batches_precede(struct refused_batches *refused, struct sent_batch batch) {
    uint64_t place = hash_place(refused, batch, batch_base_sequence(batch.header));

    mutex_lock(&refused->lock);
    uint64_t *note = hashmap_del(&refused->young, &place, sizeof place);
    if (!note) note = hashmap_del(&refused->old, &place, sizeof place);
    mutex_unlock(&refused->lock);

    bool was_noted = note;
    free(note);
    return was_noted;
}
