/* A row on disk, big-endian:
 *
 *    0  u32  CRC-32C of all that follows
 *    4  u64  the seal
 *   12  u16  samples
 *   14  u8   topics, u8 groups: how many entries
 *   16  u8   bit 0: topics were cut; bit 1: groups were
 *   17  the figures, 2 bytes each
 *       the entries of topics, then of groups: 6 bytes of key, 3 values of 2 bytes
 *       zeros
 *
 * A value is a floating-point number without a sign: 6 bits of exponent, from 2^-13 to 2^49, and 10 bits of
 * fraction. 0 is zero, and 0xffff is "not known". */
#include "node/server/observe/history/row.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"

enum { AT_SEAL = 4, AT_SAMPLES = 12, AT_COUNTS = 14, AT_CUT = 16, AT_FIGURES = 17 };
enum { HEAD = AT_FIGURES + 2 * FIGURES, KEY_BYTES = ROW_KEY_BITS / 8, ENTRY = KEY_BYTES + 2 * ROW_VALUES };
enum { NOT_KNOWN = 0xffff, DROPPED_BITS = 13, BIAS = (127 - 14) << 10 };

const struct figure_kind row_figures[FIGURES] = {
    [FIGURE_BYTES_IN] = {"bytes_in", false},
    [FIGURE_BYTES_OUT] = {"bytes_out", false},
    [FIGURE_RECORDS_IN] = {"records_in", false},
    [FIGURE_REPLICATION_IN] = {"replication_in", false},
    [FIGURE_REQUESTS] = {"requests", false},
    [FIGURE_ERRORS] = {"errors", false},
    [FIGURE_PRODUCE_P50] = {"produce_p50_ms", false},
    [FIGURE_PRODUCE_P99] = {"produce_p99_ms", true},
    [FIGURE_FETCH_P99] = {"fetch_p99_ms", true},
    [FIGURE_CPU] = {"cpu", false},
    [FIGURE_MEMORY] = {"memory", false},
    [FIGURE_CONNECTIONS] = {"connections", false},
    [FIGURE_DISK_PERCENT] = {"disk_percent", true},
    [FIGURE_DISK_FREE] = {"disk_free", false},
    [FIGURE_LAG_RECORDS] = {"lag_records", true},
    [FIGURE_LAG_SECONDS] = {"lag_seconds", true},
    [FIGURE_UNDER_REPLICATED] = {"under_replicated", true},
};

const struct figure_kind row_values[ROW_KINDS][ROW_VALUES] = {
    [ROW_TOPICS] = {{"bytes_in", false}, {"bytes_out", false}, {"records_in", false}},
    [ROW_GROUPS] = {{"lag_records", true}, {"lag_seconds", true}, {"records_read", false}},
};

/* ---- entries ---- */

void row_clear(struct row *r) {
    r->samples = 0;
    for (int i = 0; i < FIGURES; i++) r->figures[i] = NAN;
    for (int k = 0; k < ROW_KINDS; k++) {
        r->lists[k].n = 0;
        r->lists[k].cut = false;
    }
}

/* Ranks an entry by the sum of its values. For a topic that is roughly its bytes; for a group it is mainly
 * its lag, and then how much it reads. */
static float weight(const struct row_entry *e) {
    float sum = 0;
    for (int i = 0; i < ROW_VALUES; i++) sum += isnan(e->values[i]) ? 0 : e->values[i];
    return sum;
}

static int heaviest_first(const void *x, const void *y) {
    const struct row_entry *a = x, *b = y;
    float of_a = weight(a), of_b = weight(b);
    if (of_a > of_b) return -1;
    return of_a < of_b ? 1 : (a->key > b->key) - (a->key < b->key);
}

void row_trim(struct row *r, enum row_kind kind, int most) {
    struct row_list *l = &r->lists[kind];
    qsort(l->v, (size_t)l->n, sizeof *l->v, heaviest_first);
    l->cut |= l->n > most;
    if (l->n > most) l->n = most;
}

void row_add(struct row *r, enum row_kind kind, const struct row_entry *e) {
    struct row_list *l = &r->lists[kind];
    if (l->n == 2 * ROW_ENTRIES) row_trim(r, kind, ROW_ENTRIES);
    l->v[l->n++] = *e;
}

const struct row_entry *row_find(const struct row *r, enum row_kind kind, uint64_t key) {
    const struct row_list *l = &r->lists[kind];
    for (int i = 0; i < l->n; i++)
        if (l->v[i].key == key) return &l->v[i];
    return NULL;
}

/* ---- merging ---- */

/* share: that of b in the time of both. */
static float combine(const struct figure_kind *kind, float a, float b, float share) {
    if (isnan(a) || isnan(b)) return isnan(a) ? b : a;
    if (kind->peak) return a > b ? a : b;
    return a * (1 - share) + b * share;
}

static void combine_entries(enum row_kind kind, struct row_entry *a, const struct row_entry *b, float share) {
    for (int i = 0; i < ROW_VALUES; i++)
        a->values[i] = combine(&row_values[kind][i], a->values[i], b->values[i], share);
}

/* For a time in which it has no entry: a topic had no traffic, and of a group nothing is known. */
static const struct row_entry absent[ROW_KINDS] = {[ROW_GROUPS] = {.values = {NAN, NAN, NAN}}};

static void merge_list(struct row *to, enum row_kind kind, const struct row_list *more, float share) {
    enum { SLOTS = 8 * ROW_ENTRIES };
    uint16_t places[SLOTS] = {0}; /* in `more`, plus 1; keys are random */
    bool merged[2 * ROW_ENTRIES] = {0};
    struct row_list *l = &to->lists[kind];
    for (int i = 0; i < more->n; i++) {
        size_t slot = more->v[i].key % SLOTS;
        while (places[slot]) slot = (slot + 1) % SLOTS;
        places[slot] = (uint16_t)(i + 1);
    }
    for (int i = 0; i < l->n; i++) {
        size_t slot = l->v[i].key % SLOTS;
        while (places[slot] && more->v[places[slot] - 1].key != l->v[i].key) slot = (slot + 1) % SLOTS;
        if (places[slot]) merged[places[slot] - 1] = true;
        combine_entries(kind, &l->v[i], places[slot] ? &more->v[places[slot] - 1] : &absent[kind], share);
    }
    for (int i = 0; i < more->n; i++) {
        if (merged[i]) continue;
        struct row_entry e = absent[kind];
        e.key = more->v[i].key;
        combine_entries(kind, &e, &more->v[i], share);
        row_add(to, kind, &e);
    }
    l->cut |= more->cut;
}

void row_merge(struct row *to, const struct row *more) {
    if (!more->samples) return;
    to->samples += more->samples;
    float share = (float)more->samples / (float)to->samples;
    for (int i = 0; i < FIGURES; i++)
        to->figures[i] = combine(&row_figures[i], to->figures[i], more->figures[i], share);
    for (int k = 0; k < ROW_KINDS; k++)
        if (to->lists[k].n || more->lists[k].n || more->lists[k].cut)
            merge_list(to, (enum row_kind)k, &more->lists[k], share);
}

/* ---- bytes ---- */

static uint8_t *put_values(uint8_t *to, const float *values, int n) {
    for (int i = 0; i < n; i++, to += 2) {
        uint32_t bits;
        memcpy(&bits, &values[i], sizeof bits);
        int64_t code = (((int64_t)bits + (1 << (DROPPED_BITS - 1))) >> DROPPED_BITS) - BIAS;
        if (!(values[i] > 0) || code < 1 << 10) code = 0;
        if (code >= NOT_KNOWN) code = NOT_KNOWN - 1;
        put_u16(to, isnan(values[i]) ? NOT_KNOWN : (uint16_t)code);
    }
    return to;
}

static const uint8_t *get_values(const uint8_t *from, float *values, int n) {
    for (int i = 0; i < n; i++, from += 2) {
        uint32_t code = get_u16(from), bits = code ? (code + BIAS) << DROPPED_BITS : 0;
        memcpy(&values[i], &bits, sizeof bits);
        if (code == NOT_KNOWN) values[i] = NAN;
    }
    return from;
}

static int least(int a, int b) { return a < b ? a : b; }

void row_encode(struct row *r, uint64_t seal, uint8_t *to, size_t size) {
    int room = (int)(size - HEAD) / ENTRY, counts[ROW_KINDS];
    ASSERT(size >= HEAD && room <= UINT8_MAX);
    /* Each kind has half of the room, and what the other leaves. */
    counts[ROW_TOPICS] = least(r->lists[ROW_TOPICS].n, room - least(r->lists[ROW_GROUPS].n, room / 2));
    counts[ROW_GROUPS] = least(r->lists[ROW_GROUPS].n, room - counts[ROW_TOPICS]);
    memset(to, 0, size);
    put_u64(to + AT_SEAL, seal);
    put_u16(to + AT_SAMPLES, (uint16_t)least(r->samples, UINT16_MAX));
    uint8_t *at = put_values(to + AT_FIGURES, r->figures, FIGURES);
    for (int k = 0; k < ROW_KINDS; k++) {
        const struct row_list *l = &r->lists[k];
        row_trim(r, (enum row_kind)k, ROW_ENTRIES);
        to[AT_COUNTS + k] = (uint8_t)counts[k];
        if (l->cut || counts[k] < l->n) to[AT_CUT] |= (uint8_t)(1 << k);
        for (int i = 0; i < counts[k]; i++) {
            put_u16(at, (uint16_t)(l->v[i].key >> 32));
            put_u32(at + 2, (uint32_t)l->v[i].key);
            at = put_values(at + KEY_BYTES, l->v[i].values, ROW_VALUES);
        }
    }
    put_u32(to, crc32c(0, to + AT_SEAL, size - AT_SEAL));
}

bool row_decode(struct row *r, uint64_t seal, const uint8_t *from, size_t size) {
    if (get_u64(from + AT_SEAL) != seal || get_u32(from) != crc32c(0, from + AT_SEAL, size - AT_SEAL))
        return false;
    if (HEAD + ((size_t)from[AT_COUNTS] + from[AT_COUNTS + 1]) * ENTRY > size) return false;
    r->samples = get_u16(from + AT_SAMPLES);
    const uint8_t *at = get_values(from + AT_FIGURES, r->figures, FIGURES);
    for (int k = 0; k < ROW_KINDS; k++) {
        struct row_list *l = &r->lists[k];
        l->n = from[AT_COUNTS + k];
        l->cut = from[AT_CUT] >> k & 1;
        for (int i = 0; i < l->n; i++) {
            l->v[i].key = (uint64_t)get_u16(at) << 32 | get_u32(at + 2);
            at = get_values(at + KEY_BYTES, l->v[i].values, ROW_VALUES);
        }
    }
    return r->samples > 0;
}
