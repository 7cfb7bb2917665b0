/* See refused_batches.h. handlers/produce.c makes the notes. It and validation/screening.c ask for them. */
#include "node/server/partitions/refused_batches.h"

#include <stdlib.h>

#include "api/produce.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "client/client.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

enum { NOTES_PER_GENERATION = 65536, FIRST_VERSION_WITH_IDS = 13 };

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

/* ---- places ---- */

/* A batch as its request has it. A topic that the node does not know has only its name or only its id. */
struct sent_batch {
    const struct request *request;
    const struct uuid *topic_id;
    struct kstr topic_name;
    int32_t partition;
    const uint8_t *bytes;
    size_t len;
};

static struct sent_batch sent_to(const struct request *r, const struct replica *replica, const uint8_t *batch,
                                 size_t len) {
    const struct replica_topic *topic = replica->topic;
    return (struct sent_batch){r, &topic->id, {topic->name, topic->name_len}, replica->index, batch, len};
}

static bool has_sequence(const uint8_t *batch, size_t len) {
    return len >= BATCH_HEADER && batch_magic(batch) == 2 && batch_producer_id(batch) >= 0 &&
           batch_base_sequence(batch) >= 0 && batch_last_offset_delta(batch) >= 0;
}

static uint64_t hash_place(const struct sent_batch *batch, int32_t sequence, uint64_t seed) {
    uint64_t topic = batch->request->version >= FIRST_VERSION_WITH_IDS
                         ? hash_bytes(batch->topic_id, sizeof *batch->topic_id, seed)
                         : hash_bytes(batch->topic_name.s, (size_t)batch->topic_name.len, seed);
    int64_t place[] = {batch_producer_id(batch->bytes), batch_producer_epoch(batch->bytes), batch->partition,
                       sequence};
    return hash_bytes(place, sizeof place, topic);
}

/* ---- notes ---- */

static void add_note(const struct sent_batch *batch, int16_t error) {
    /* Java's producer splits a batch that is too large, and the parts keep its sequence numbers. */
    bool comes_again = client_retriable(error) || error == KERR_MESSAGE_TOO_LARGE;
    if (!comes_again || !has_sequence(batch->bytes, batch->len)) return;

    struct refused_batches *refused = batch->request->node->partitions->refused_batches;
    uint64_t *note = xmalloc(sizeof *note);
    *note = hash_place(batch, sequence_add(batch_last_sequence(batch->bytes), 1), refused->seed);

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

void refused_batches_note(const struct request *r, const struct replica *replica, const uint8_t *batch,
                          size_t len, int16_t error) {
    struct sent_batch sent = sent_to(r, replica, batch, len);
    add_note(&sent, error);
}

void refused_batches_note_asked(const struct request *r,
                                const struct produce_request_topic_produce_data *topic,
                                const struct produce_request_partition_produce_data *partition,
                                int16_t error) {
    const struct krecords *batch = &partition->records;
    if (batch->len <= 0) return;

    struct sent_batch sent = {r,        &topic->topic_id,  topic->name, partition->index,
                              batch->p, (size_t)batch->len};
    add_note(&sent, error);
}

bool refused_batches_precede(const struct request *r, const struct replica *replica, const uint8_t *batch,
                             size_t len) {
    if (!has_sequence(batch, len) || batch_base_sequence(batch) == 0) return false;
    if (log_knows_producer(replica->log, batch_producer_id(batch))) return false;

    struct refused_batches *refused = r->node->partitions->refused_batches;
    struct sent_batch sent = sent_to(r, replica, batch, len);
    uint64_t place = hash_place(&sent, batch_base_sequence(batch), refused->seed);

    mutex_lock(&refused->lock);
    uint64_t *note = hashmap_del(&refused->young, &place, sizeof place);
    if (!note) note = hashmap_del(&refused->old, &place, sizeof place);
    mutex_unlock(&refused->lock);

    bool was_noted = note;
    free(note);
    return was_noted;
}
