/* See key_file.h for the layout. The hashing below is part of the format: change it only with VERSION. */
#include "node/storage/keys/key_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/record/hole.h"
#include "kafka/record/key_hash.h"
#include "kafka/record/record.h"
#include "node/storage/log_internal.h"

enum {
    VERSION = 1,
    HEAD = 20,
    BLOCK_ENTRY = 8,
    PAGE = 2048,
    WORDS = PAGE / 8 - 1,
    PAGE_BITS = WORDS * 64,
    BITS_PER_KEY = 32,
    PER_MILLE = 18,  /* the filter's share of the bytes that a piece covers */
    PROBES_MOST = 3, /* in a word; more would cost time, and gain little */
    MARKED = BATCH_AT_ATTRIBUTES,
    PIECES_MOST = INT32_MAX / KEY_PIECE_LEAST + 1,
    PLAIN_MOST = 64 << 20, /* bytes of a batch after decompression */
    /* A draft's limit, so that a step of the indexer stays short. The draft ends there; if it is still too
     * small for a piece, its further batches are opaque. */
    DRAFT_PLAIN = 256 << 20,
};
#define OPAQUE 0x80000000u

/* ---- drafts ---- */

struct key_draft *key_draft_new(int64_t base, uint32_t position, uint32_t keys) {
    struct key_draft *d = xcalloc(1, sizeof *d);
    if (keys && (d->hashes = malloc(keys * sizeof *d->hashes))) d->cap = keys;
    d->base = base;
    d->span.from = d->span.to = position;
    return d;
}

void key_draft_free(struct key_draft *d) {
    if (d) free(d->hashes);
    free(d);
}

size_t key_draft_memory(const struct key_draft *d) { return sizeof *d + d->cap * sizeof *d->hashes; }

bool key_draft_is_full(const struct key_draft *d) {
    uint32_t bytes = d->span.to - d->span.from;
    return bytes >= (d->plain < DRAFT_PLAIN ? KEY_PIECE_BYTES : KEY_PIECE_LEAST) || d->keys >= KEY_PIECE_KEYS;
}

static int make_room(struct key_draft *d, uint32_t more) {
    if (d->keys + more <= d->cap) return 0;
    uint32_t cap = 2 * d->cap > d->keys + more ? 2 * d->cap : d->keys + more;
    uint32_t *hashes = realloc(d->hashes, cap * sizeof *hashes);
    if (!hashes) return OE_NOMEM;
    d->hashes = hashes;
    d->cap = cap;
    return 0;
}

/* The batch's hashes are there already. */
static void end_batch(struct key_draft *d, const uint8_t *batch, uint32_t size, bool opaque) {
    struct key_span *s = &d->span;
    uint32_t begins = s->blocks_n > 1 ? s->blocks[s->blocks_n - 2].end : s->from;
    if (!s->blocks_n || s->to - begins >= KEY_BLOCK_BYTES) s->blocks_n++;
    ASSERT(s->blocks_n <= KEY_BLOCKS);
    struct key_block *b = &s->blocks[s->blocks_n - 1];
    s->last_at = s->to;
    s->last_mark = crc32c(0, batch, MARKED);
    b->end = s->to += size;
    b->end_offset = (uint32_t)(batch_last_offset(batch) + 1 - d->base);
    b->opaque |= opaque;
    d->keys_end[s->blocks_n - 1] = d->keys;
}

int key_draft_add(struct key_draft *d, const uint8_t *batch, uint32_t size, const uint32_t *hashes,
                  int32_t n) {
    ASSERT(!key_draft_is_full(d));
    if (n > 0) {
        if (make_room(d, (uint32_t)n)) return OE_NOMEM;
        memcpy(d->hashes + d->keys, hashes, (size_t)n * sizeof *hashes);
        d->keys += (uint32_t)n;
    }
    end_batch(d, batch, size, false);
    return 0;
}

static int hash_keys(struct key_draft *d, const uint8_t *batch, uint32_t size, struct codec *codec) {
    struct record_iter it;
    struct record r;
    int err = record_iter_start(&it, codec, batch, size, PLAIN_MOST);
    while (!err && (err = record_iter_next(&it, &r)) > 0)
        if (!(err = make_room(d, 1)) && r.key) d->hashes[d->keys++] = key_hash(r.key, (size_t)r.key_len);
    d->plain += err == OE_LIMIT ? PLAIN_MOST : (int64_t)it.plain.len;
    record_iter_end(&it);
    return err;
}

int key_draft_read(struct key_draft *d, struct file *data, uint32_t limit, struct codec *codec) {
    struct scan c;
    const uint8_t *b;
    uint32_t size, at;
    int more = 0;
    scan_start(&c, data, d->base, d->span.to, limit, true);
    while (!key_draft_is_full(d) && (more = scan_next(&c, &b, &size, &at)) > 0)
        end_batch(d, b, size,
                  d->plain >= DRAFT_PLAIN || batch_check(b, size) || batch_is_hole(b) ||
                      hash_keys(d, b, size, codec));
    scan_end(&c);
    return more < 0 ? more : 0;
}

bool key_draft_has(const struct key_draft *d, int block, uint32_t hash) {
    bool found = d->span.blocks[block].opaque;
    for (uint32_t i = block ? d->keys_end[block - 1] : 0; i < d->keys_end[block]; i++)
        found |= d->hashes[i] == hash;
    return found;
}

/* ---- the filter ---- */

/* x / 2^32 of n. */
static inline uint32_t part_of(uint32_t x, uint32_t n) { return (uint32_t)((uint64_t)x * n >> 32); }

/* It differs from piece to piece, so that no key shares its page with a frequent one in all of them. */
static inline uint32_t page_of(uint32_t hash, uint32_t head_crc, uint32_t pages) {
    return part_of((hash ^ head_crc) * 0x9e3779b1, pages);
}

/* A pair has up to three bits in each of two words. That is nearly as precise as six bits anywhere, and takes
 * much less time. */
struct probe {
    size_t at[2]; /* bytes into the page */
    uint64_t choice[2];
};

/* The word with the bits that a probe chooses. */
static inline uint64_t with_bits(uint64_t word, uint64_t choice, int probes) {
    const uint64_t one = 1;
    word |= one << (choice & 63);
    if (probes > 1) word |= one << (choice >> 6 & 63);
    if (probes > 2) word |= one << (choice >> 12 & 63);
    return word;
}

static inline struct probe probe_of(uint32_t hash, const struct key_block *b) {
    uint64_t x = key_hash_mix((uint64_t)b->end << 32 | hash, 0xd6e8feb86659fd93);
    return (struct probe){{8 + 8 * ((x >> 50) * WORDS >> 14), 8 + 8 * ((x >> 36 & 0x3fff) * WORDS >> 14)},
                          {x, x >> 18}};
}

static size_t head_size(int blocks) { return HEAD + (size_t)blocks * BLOCK_ENTRY; }

static uint32_t pages_for(const struct key_draft *d) {
    int64_t wanted = ((int64_t)d->keys * BITS_PER_KEY + PAGE_BITS - 1) / PAGE_BITS;
    int64_t room = (int64_t)(d->span.to - d->span.from) * PER_MILLE / 1000;
    int64_t allowed = (room - (int64_t)head_size(d->span.blocks_n)) / PAGE;
    return (uint32_t)(wanted <= allowed ? wanted : allowed > 1 ? allowed : d->keys > 0);
}

/* The best number, for both words together, is ln 2 times the bits for each key. */
static int probes_for(uint32_t keys, uint32_t pages) {
    int64_t best = keys ? ((int64_t)pages * PAGE_BITS * 69 / keys + 100) / 200 : 1;
    return best < 1 ? 1 : best > PROBES_MOST ? PROBES_MOST : (int)best;
}

static inline void set_bits(uint8_t *at, uint64_t choice, int probes) {
    uint64_t word = with_bits(key_hash_word(at), choice, probes);
    memcpy(at, &word, sizeof word);
}

static void fill_pages(uint8_t *restrict to, uint32_t pages, int probes, uint32_t crc,
                       const struct key_draft *d) {
    const uint32_t *hash = d->hashes;
    for (int b = 0; pages && b < d->span.blocks_n; b++) {
        const struct key_block block = d->span.blocks[b];
        for (const uint32_t *end = d->hashes + d->keys_end[b]; hash < end; hash++) {
            uint8_t *page = to + (size_t)page_of(*hash, crc, pages) * PAGE;
            struct probe p = probe_of(*hash, &block);
            set_bits(page + p.at[0], p.choice[0], probes);
            set_bits(page + p.at[1], p.choice[1], probes);
        }
    }
    for (uint32_t n = 0; n < pages; n++, to += PAGE) put_u32(to, crc32c(crc + n, to + 4, PAGE - 4));
}

static bool read_page(struct file *index, const struct key_piece *p, uint32_t n, uint8_t page[PAGE]) {
    return file_pread(index, page, PAGE, p->pages_at + (int64_t)n * PAGE) == PAGE &&
           get_u32(page) == crc32c(p->crc + n, page + 4, PAGE - 4);
}

bool key_piece_search(struct file *index, const struct key_piece *p, uint32_t hash, bool may[KEY_BLOCKS]) {
    uint8_t page[PAGE];
    if (p->pages && !read_page(index, p, page_of(hash, p->crc, p->pages), page)) return false;
    for (int b = 0; b < p->span.blocks_n; b++) {
        struct probe probe = probe_of(hash, &p->span.blocks[b]);
        bool all = p->pages > 0;
        for (int k = 0; all && k < 2; k++) {
            uint64_t word = key_hash_word(page + probe.at[k]);
            all = with_bits(word, probe.choice[k], p->probes) == word;
        }
        may[b] = all || p->span.blocks[b].opaque;
    }
    return true;
}

bool key_piece_is_intact(struct file *index, const struct key_piece *p) {
    uint8_t page[PAGE];
    for (uint32_t n = 0; n < p->pages; n++)
        if (!read_page(index, p, n, page)) return false;
    return true;
}

/* ---- the file ---- */

struct key_chain key_file_chain(int64_t base, const struct key_piece *pieces, int n) {
    uint8_t name[8];
    put_i64(name, base);
    if (!n) return (struct key_chain){.crc = crc32c(0, name, sizeof name)};
    const struct key_piece *p = &pieces[n - 1];
    return (struct key_chain){p->pages_at + (int64_t)p->pages * PAGE, p->span.to, p->crc, n};
}

int key_file_append(struct file *index, struct key_chain *chain, const struct key_draft *d) {
    const struct key_span *s = &d->span;
    ASSERT(s->blocks_n > 0 && s->from == chain->covered);
    uint32_t pages = pages_for(d);
    int probes = probes_for(d->keys, pages);
    size_t head = head_size(s->blocks_n), size = head + (size_t)pages * PAGE;
    uint8_t *b = calloc(1, size);
    if (!b) return OE_NOMEM;
    b[4] = VERSION;
    b[5] = (uint8_t)probes;
    put_u16(b + 6, (uint16_t)s->blocks_n);
    put_u32(b + 8, pages);
    put_u32(b + 12, s->last_at);
    put_u32(b + 16, s->last_mark);
    for (int i = 0; i < s->blocks_n; i++) {
        put_u32(b + head_size(i), s->blocks[i].end_offset);
        put_u32(b + head_size(i) + 4, s->blocks[i].end | (s->blocks[i].opaque ? OPAQUE : 0));
    }
    uint32_t crc = crc32c(chain->crc, b + 4, head - 4);
    put_u32(b, crc);
    fill_pages(b + head, pages, probes, crc, d);
    int err = file_pwrite(index, b, size, chain->bytes);
    free(b);
    if (!err) *chain = (struct key_chain){chain->bytes + (int64_t)size, s->to, crc, chain->pieces + 1};
    return err;
}

/* The piece that follows the chain. */
static bool read_head(struct file *index, int64_t file_bytes, struct key_chain after, struct key_piece *p) {
    uint8_t b[HEAD + KEY_BLOCKS * BLOCK_ENTRY];
    struct key_span *s = &p->span;
    int64_t n = file_pread(index, b, sizeof b, after.bytes);
    if (n < HEAD || b[4] != VERSION) return false;
    s->blocks_n = get_u16(b + 6);
    size_t head = head_size(s->blocks_n);
    if (!s->blocks_n || head > (size_t)n || get_u32(b) != crc32c(after.crc, b + 4, head - 4)) return false;
    p->crc = get_u32(b);
    p->probes = b[5];
    p->pages = get_u32(b + 8);
    p->pages_at = after.bytes + (int64_t)head;
    s->last_at = get_u32(b + 12);
    s->last_mark = get_u32(b + 16);
    s->from = s->to = after.covered;
    for (int i = 0; i < s->blocks_n; i++) {
        uint32_t end = get_u32(b + head_size(i) + 4);
        s->blocks[i] = (struct key_block){get_u32(b + head_size(i)), end & ~OPAQUE, end & OPAQUE};
        if (s->blocks[i].end <= s->to) return false;
        s->to = s->blocks[i].end;
    }
    return p->pages_at + (int64_t)p->pages * PAGE <= file_bytes;
}

static bool ends_in_segment(const struct key_span *s, struct file *data, int64_t data_bytes) {
    uint8_t b[MARKED];
    return s->to <= data_bytes && file_pread(data, b, MARKED, s->last_at) == MARKED &&
           crc32c(0, b, MARKED) == s->last_mark;
}

int key_file_load(struct file *index, struct file *data, int64_t base, struct key_piece **pieces) {
    int64_t file_bytes = file_size(index), data_bytes = file_size(data);
    VEC(struct key_piece) all = {0};
    for (; all.n < PIECES_MOST; all.n++) {
        vec_reserve(&all, 1);
        if (!read_head(index, file_bytes, key_file_chain(base, all.at, all.n), &all.at[all.n])) break;
    }

    while (all.n && !ends_in_segment(&all.at[all.n - 1].span, data, data_bytes)) all.n--;
    *pieces = all.at;
    return all.n;
}
