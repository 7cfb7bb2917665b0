/* Private to storage/: the key index of one segment, in the file .ottla-keys-<base offset>. Apache Kafka
 * takes that name for none of its own, and leaves the file alone (LogLoader).
 *
 * The file is a chain of pieces. Each covers the next 16 MiB or so of the segment, so the index grows with an
 * active segment by appending. A piece divides its batches into blocks of about 128 KiB, and has one Bloom
 * filter of the pairs (key, block). A key's bits for all blocks lie in one page, so a search reads one page
 * of each piece. The filter takes 32 bits for a record, but never more than 1.8 % of the bytes that it
 * covers: small records cost precision, not space.
 *
 *   head   0 CRC-32C 4, of the rest of the head, continuing that of the head before
 *          4 version 1      5 bits that a pair sets in a word 1      6 blocks 2      8 pages 4
 *         12 position of the last batch 4      16 CRC-32C of that batch's first 21 bytes 4
 *         20 for each block: its end as a relative offset 4, and as a position 4 (top bit: keys unknown)
 *   page   0 CRC-32C 4, of the rest of the page, continuing the head's plus the page's number
 *          4 zero 4      8 words of 64 bits, little-endian
 *
 * Why an index cannot hide a record:
 *  1. Blocks are ranges of offsets, and compaction only removes records.
 *  2. The first 21 bytes of a batch are its offset, length, leader epoch and CRC. If the segment has those at
 *     that position, its history up to there is the one that was indexed (KIP-101). A chain counts up to its
 *     last piece for which that is so.
 *  3. A torn head ends the chain. A torn page rules nothing out.
 *
 * No locks; any thread. */
#ifndef OTTLA_NODE_STORAGE_KEY_FILE_H
#define OTTLA_NODE_STORAGE_KEY_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct codec;
struct file;

enum {
    KEY_BLOCK_BYTES = 128 << 10,
    KEY_BLOCKS = 128, /* the most blocks in a piece */
    KEY_PIECE_BYTES = KEY_BLOCKS * KEY_BLOCK_BYTES,
    KEY_PIECE_KEYS = 1 << 20,    /* a piece ends early with so many */
    KEY_PIECE_LEAST = 256 << 10, /* fewer bytes are quicker to read than to index */
};

struct key_block {
    uint32_t end_offset; /* relative to the segment's base */
    uint32_t end;        /* position */
    bool opaque;         /* a batch of it could not be read, or is lost: any key may be in it */
};

/* The batches that a piece covers. */
struct key_span {
    uint32_t from, to; /* positions */
    uint32_t last_at, last_mark;
    int blocks_n;
    struct key_block blocks[KEY_BLOCKS];
};

/* A piece that is not written yet. */
struct key_draft {
    struct key_draft *next; /* its owner's */
    int64_t base;           /* the segment's base offset */
    int64_t first_offset;   /* its owner's */
    struct key_span span;
    uint32_t keys_end[KEY_BLOCKS]; /* where each block's hashes end */
    uint32_t *hashes;              /* key_hash */
    uint32_t keys, cap;
    int64_t plain; /* bytes that key_draft_read has decompressed */
};

/* A piece in a file. */
struct key_piece {
    struct key_span span;
    int64_t pages_at;
    uint32_t pages, crc;
    int probes;
};

/* Where a file's chain ends. */
struct key_chain {
    int64_t bytes;    /* position in the key file */
    uint32_t covered; /* position in the segment */
    uint32_t crc;
    int pieces;
};

/* keys: how many to make room for at once. */
struct key_draft *key_draft_new(int64_t base, uint32_t position, uint32_t keys);
void key_draft_free(struct key_draft *d); /* NULL is allowed */
size_t key_draft_memory(const struct key_draft *d);
bool key_draft_is_full(const struct key_draft *d);
/* Adds the batch that follows in the segment; the draft is not full. 0 or OE_NOMEM, which changes nothing. */
int key_draft_add(struct key_draft *d, const uint8_t *batch, uint32_t size, const uint32_t *hashes,
                  int32_t n);
/* Adds batches from the segment's file, until the draft is full or at the position `limit`. 0, or an error of
 * scan_next. */
int key_draft_read(struct key_draft *d, struct file *data, uint32_t limit, struct codec *codec);
/* May a key with this hash be in the block? */
bool key_draft_has(const struct key_draft *d, int block, uint32_t hash);

/* The pieces of `index` that are true of the segment in `data`; the caller frees them. Returns their number.
 * What cannot be read is left out. */
int key_file_load(struct file *index, struct file *data, int64_t base, struct key_piece **pieces);
/* The end of the first n of those. */
struct key_chain key_file_chain(int64_t base, const struct key_piece *pieces, int n);
/* Appends the draft, which begins where the chain ends, and moves the chain. 0, OE_NOMEM, OE_IO, OE_NOSPC. */
int key_file_append(struct file *index, struct key_chain *chain, const struct key_draft *d);
/* Sets may[b] if a key with this hash may be in block b. False: the piece is damaged, and nothing is set. */
bool key_piece_search(struct file *index, const struct key_piece *p, uint32_t hash, bool may[KEY_BLOCKS]);
/* Reads all its pages. */
bool key_piece_is_intact(struct file *index, const struct key_piece *p);

#endif
