#include "sim/client_history.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hashmap.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/random.h"
#include "base/vec.h"
#include "kafka/record/compress.h"

enum { VALUE_LEAST = 8 };

void client_history_init(struct client_history *h, const char *name, int partitions) {
    ASSERT(partitions <= HISTORY_PARTITIONS);
    struct random r;
    *h = (struct client_history){.name = name, .partitions_n = partitions, .codec = codec_create()};
    random_seed(&r, 1);
    random_bytes(&r, h->noise, sizeof h->noise);
    for (int g = 0; g < HISTORY_GROUPS; g++)
        for (int p = 0; p < HISTORY_PARTITIONS; p++)
            h->groups[g][p] = (struct client_history_group){.acknowledged = -1, .tried = -1};
}

void client_history_free(struct client_history *h) {
    for (int p = 0; p < h->partitions_n; p++) {
        vec_free(&h->partitions[p].numbers);
        vec_free(&h->partitions[p].sequences);
        vec_free(&h->partitions[p].cuts);
    }
    vec_free(&h->records);
    codec_destroy(h->codec);
}

void client_history_broken(struct client_history *h, const char *format, ...) {
    va_list args;
    if (!h->broken[0]) {
        int n = snprintf(h->broken, sizeof h->broken, "%s: ", h->name);
        va_start(args, format);
        vsnprintf(h->broken + n, sizeof h->broken - (size_t)n, format, args);
        va_end(args);
    }
    sim_stop(sim_running);
}

uint32_t client_history_send(struct client_history *h, int32_t partition, int64_t id) {
    vec_push(&h->records,
             (struct sent_record){.acknowledged = -1, .seen = -1, .partition = partition, .id = id});
    return (uint32_t)h->records.n - 1;
}

void client_history_send_as(struct client_history *h, uint32_t number, int64_t id) {
    h->records.at[number].id = id;
    h->records.at[number].seen = -1;
}

/* The length of a record's value, and where its bytes begin in the noise. */
static size_t value_of(const struct client_history *h, uint32_t number, const uint8_t **noise) {
    uint64_t x = hash_bytes(&number, sizeof number, 0);
    *noise = h->noise + (x >> 32) % HISTORY_VALUE_MAX;
    return VALUE_LEAST + (x & 0xffff) % ((x >> 16 & 0xffff) % 32 ? 200 : HISTORY_VALUE_MAX - VALUE_LEAST);
}

size_t client_history_value(const struct client_history *h, uint32_t number, uint8_t *to) {
    const uint8_t *noise;
    size_t n = value_of(h, number, &noise);
    memcpy(to, noise, n);
    put_i32(to, (int32_t)number);
    return n;
}

static uint32_t *slot(struct client_history_partition *p, int64_t offset) {
    while (p->numbers.n <= offset) vec_push(&p->numbers, 0);
    return &p->numbers.at[offset];
}

/* Notes which record is at the offset. H2. */
static void set(struct client_history *h, int32_t partition, int64_t offset, uint32_t number) {
    uint32_t *at = slot(&h->partitions[partition], offset);
    if (*at && *at != number + 1)
        client_history_broken(h, "H2: offset %lld of partition %d was record %u and is record %u now",
                              (long long)offset, partition, *at - 1, number);
    *at = number + 1;
}

void client_history_acknowledged(struct client_history *h, uint32_t number, int64_t offset) {
    struct sent_record *r = &h->records.at[number];
    struct client_history_partition *p = &h->partitions[r->partition];
    ASSERT(offset >= 0);
    set(h, r->partition, offset, number);
    if (r->id >= 0 && r->seen >= 0 && r->seen != offset)
        client_history_broken(h, "H3: record %u is acknowledged at offset %lld and was read at %lld", number,
                              (long long)offset, (long long)r->seen);
    r->acknowledged = offset;
    if (offset >= p->end) p->end = offset + 1;
    h->acknowledged++;
}

/* Finds the record that was sent, by its value. Returns its number, or -1 after breaking H5. */
static int64_t identify(struct client_history *h, const struct client_history_seen *r) {
    const uint8_t *noise;
    uint32_t number = r->n >= VALUE_LEAST ? get_u32(r->value) : UINT32_MAX;
    if (number < (uint32_t)h->records.n && h->records.at[number].partition == r->partition &&
        value_of(h, number, &noise) == (size_t)r->n && !memcmp(noise + 4, r->value + 4, (size_t)r->n - 4))
        return number;
    client_history_broken(h, "H5: offset %lld of partition %d is nothing that anybody sent there",
                          (long long)r->offset, r->partition);
    return -1;
}

/* H3, H4. Copies under an earlier producer id are checked when the whole partition is read. */
static void check_once(struct client_history *h, uint32_t number, const struct client_history_seen *r) {
    struct sent_record *s = &h->records.at[number];
    if (s->id != r->id) return;
    if ((s->id >= 0 || s->times <= 1) && s->seen >= 0 && s->seen != r->offset)
        client_history_broken(h, "%s: record %u of partition %d is at offset %lld and at %lld",
                              s->id >= 0 ? "H3" : "H4", number, s->partition, (long long)s->seen,
                              (long long)r->offset);
    s->seen = r->offset;
}

/* A leader accepts any first sequence number of a producer that it does not know, as the reference does. In a
 * cluster this may happen, because the batch before was refused for lack of replicas. */
static struct client_history_sequence *sequence_of(struct client_history_partition *p, int64_t id,
                                                   int32_t first) {
    for (int i = 0; i < p->sequences.n; i++)
        if (p->sequences.at[i].id == id) return &p->sequences.at[i];
    vec_push(&p->sequences, (struct client_history_sequence){.id = id, .next = first});
    return &p->sequences.at[p->sequences.n - 1];
}

static void check_whole(struct client_history *h, const struct client_history_seen *r) {
    struct client_history_partition *p = &h->partitions[r->partition];
    if (r->offset != p->next)
        client_history_broken(h, "H5: offset %lld of partition %d follows %lld", (long long)r->offset,
                              r->partition, (long long)p->next - 1);
    p->next = r->offset + 1;
    vec_each (cut, &p->cuts)
        if (*cut == r->offset) p->sequences.n = 0;
    if (r->id < 0) return;
    struct client_history_sequence *s = sequence_of(p, r->id, h->replicated ? r->sequence : 0);
    if (r->sequence != s->next)
        client_history_broken(h,
                              "H3: offset %lld of partition %d has sequence %d of producer %lld, due is %d",
                              (long long)r->offset, r->partition, r->sequence, (long long)r->id, s->next);
    s->next = r->sequence + 1;
}

void client_history_read(struct client_history *h, const struct client_history_seen *r) {
    int64_t number = identify(h, r);
    if (number < 0) return;
    set(h, r->partition, r->offset, (uint32_t)number);
    check_once(h, (uint32_t)number, r);
    if (r->whole) check_whole(h, r);
    if (r->offset >= h->partitions[r->partition].read_to) h->partitions[r->partition].read_to = r->offset + 1;
    h->read++;
}

void client_history_whole_begin(struct client_history *h, int32_t partition) {
    h->partitions[partition].next = 0;
    h->partitions[partition].sequences.n = 0;
}

void client_history_whole_end(struct client_history *h, int32_t partition) {
    struct client_history_partition *p = &h->partitions[partition];
    if (p->next < p->end)
        client_history_broken(h, "H1: partition %d ends at offset %lld, but %lld is acknowledged", partition,
                              (long long)p->next, (long long)p->end - 1);
    for (uint32_t i = 0; i < (uint32_t)h->records.n; i++) {
        const struct sent_record *r = &h->records.at[i];
        if (r->partition == partition && r->acknowledged >= 0 && *slot(p, r->acknowledged) != i + 1)
            client_history_broken(h, "H1: record %u is not at offset %lld of partition %d", i,
                                  (long long)r->acknowledged, partition);
    }
}

void client_history_cut(struct client_history *h, int32_t partition, int64_t offset) {
    struct client_history_partition *p = &h->partitions[partition];
    if (p->numbers.n > offset) p->numbers.n = (int)offset;
    if (p->end > offset) p->end = offset;
    while (p->cuts.n && p->cuts.at[p->cuts.n - 1] >= offset) p->cuts.n--;
    vec_push(&p->cuts, offset);

    vec_each (r, &h->records)
        if (r->partition == partition && r->acknowledged >= offset) r->acknowledged = -1;
}

void client_history_group_begins(struct client_history *h, const char *group, int32_t partition,
                                 int64_t offset) {
    if (offset > h->given[partition])
        client_history_broken(
            h, "H11: group %s begins partition %d at %lld, and was given records up to %lld only", group,
            partition, (long long)offset, (long long)h->given[partition]);
}

void client_history_move_group(struct client_history *h, int32_t partition, int64_t end) {
    if (h->given[partition] > end) h->given[partition] = end;
    h->covered[partition] = 0;
    h->owned_in[partition] = 0;
}

bool client_history_is_in_doubt(const struct client_history_group *group, int64_t offset) {
    for (int i = 0; i < group->unknown_n && i < HISTORY_UNKNOWN; i++)
        if (group->unknown[i] == offset) return true;
    return false;
}

void client_history_power_cut(struct client_history *h) {
    h->cuts++;
    if (h->replicated) return;
    for (int i = 0; i < h->partitions_n; i++) {
        struct client_history_partition *p = &h->partitions[i];
        for (int k = 0; k < p->numbers.n; k++)
            if (p->numbers.at[k] && h->records.at[p->numbers.at[k] - 1].acknowledged != k)
                p->numbers.at[k] = 0;
    }
    for (uint32_t i = 0; i < (uint32_t)h->records.n; i++)
        if (h->records.at[i].acknowledged < 0) h->records.at[i].seen = -1;
}
