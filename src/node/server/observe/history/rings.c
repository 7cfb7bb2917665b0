/* The file is a page with the header, and then the rings of ring_table, one after the other. The header:
 *
 *    0  "ottla history 1\n"
 *   16  u64  step, ms
 *   24  u32  CRC-32C of the owner's text
 *   28  16 bytes: the secret
 *   44  u32  CRC-32C of all before
 *
 * A row's place follows from its time alone, so there is no end to find after a crash, and no index that
 * could be wrong. Its seal (row.h) is its index, mixed with the secret. That makes one check of all that can
 * be in the place of a row: a torn one, one of an earlier round, one from before the file started over,
 * zeros. Each is a gap. For the same reason a clock that jumps harms only the rows to whose times it jumps.
 *
 * The newest row of each ring is written again with every step, so a kill loses nothing. Nothing is ever
 * synced: a power cut costs the last half minute, and no flush of records waits for the history. */
#include "node/server/observe/history/rings.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/siphash.h"

enum { PAGE = 4096, AT_STEP = 16, AT_OWNER = 24, AT_SECRET = 28, AT_CRC = 44, HEADER = 48, CHUNK = 32 << 10 };

static const char magic[AT_STEP + 1] = "ottla history 1\n";

/* With steps of 10 s. Each ring is a little longer than the time that it is for. */
const struct ring ring_table[RINGS] = {
    {1, 384, 2048},    /* an hour, with 166 topics and groups */
    {1, 8704, 256},    /* a day, with 17 */
    {30, 300, 2048},   /* a day in steps of 5 minutes, with 166 */
    {180, 1500, 1024}, /* 31 days in steps of 30 minutes, with 81 */
};

struct rings {
    struct file *file;
    struct siphash_key secret;
    struct mutex lock; /* serializes reads and writes, so that no reader sees half a row */
    /* The writer's: the newest row of each ring, as exact as it was measured. */
    struct newest {
        int64_t index; /* −1: none yet */
        struct row row;
    } newest[RINGS];
};

static int64_t start_of(int ring) {
    int64_t at = PAGE;
    for (int i = 0; i < ring; i++) at += (int64_t)ring_table[i].rows * ring_table[i].row_bytes;
    return at;
}

static int64_t place_of(int ring, int64_t index) {
    return start_of(ring) + index % ring_table[ring].rows * ring_table[ring].row_bytes;
}

static uint64_t seal_of(const struct rings *r, int64_t index) {
    return (uint64_t)index ^ r->secret.k[0] ^ r->secret.k[1];
}

/* ---- the file ---- */

static int start_over(struct file *f, uint8_t header[HEADER], uint64_t entropy) {
    struct random random;
    random_seed(&random, entropy);
    struct uuid secret = uuid_random(&random);
    memcpy(header + AT_SECRET, secret.b, sizeof secret.b);
    put_u32(header + AT_CRC, crc32c(0, header, AT_CRC));
    int err = file_truncate(f, 0);
    return err ? err : file_pwrite(f, header, HEADER, 0);
}

int rings_open(struct fs *fs, const char *path, const char *owner, int64_t step_ms, uint64_t entropy,
               struct rings **r, bool *fresh) {
    uint8_t header[HEADER], found[HEADER] = {0};
    struct file *f = NULL;
    int err = fs_open_now(fs, path, FS_WRITE | FS_CREATE, &f);
    if (err) return err;
    memcpy(header, magic, AT_STEP);
    put_i64(header + AT_STEP, step_ms);
    put_u32(header + AT_OWNER, crc32c(0, owner, strlen(owner)));
    int64_t n = file_pread(f, found, HEADER, 0);
    bool fits = !memcmp(found, header, AT_SECRET) && get_u32(found + AT_CRC) == crc32c(0, found, AT_CRC);
    *fresh = n > 0 && !fits;
    if (fits) memcpy(header, found, HEADER);
    if (!fits) err = n < 0 ? (int)n : start_over(f, header, entropy);
    /* With its room reserved, the history is still recorded when the disk is full. */
    if (!err && file_size(f) < start_of(RINGS)) err = file_allocate(f, start_of(RINGS));
    if (err) {
        file_unref(f);
        return err;
    }
    *r = xcalloc(1, sizeof **r);
    (*r)->file = f;
    (*r)->secret = (struct siphash_key){{get_u64(header + AT_SECRET), get_u64(header + AT_SECRET + 8)}};
    mutex_init(&(*r)->lock);
    for (int i = 0; i < RINGS; i++) (*r)->newest[i].index = -1;
    return 0;
}

void rings_close(struct rings *r) {
    if (!r) return;
    file_unref(r->file);
    mutex_destroy(&r->lock);
    free(r);
}

/* ---- rows ---- */

void rings_read(struct rings *r, int ring, int64_t first, int64_t last,
                void (*each)(void *to, int64_t index, struct row *row), void *to) {
    const int64_t rows = ring_table[ring].rows, size = ring_table[ring].row_bytes;
    ASSERT(first >= 0 && last - first < rows);
    uint8_t *bytes = xmalloc(CHUNK);
    struct row *row = xmalloc(sizeof *row);
    for (int64_t n; first <= last; first += n) {
        n = last - first + 1;
        if (n > CHUNK / size) n = CHUNK / size;
        if (n > rows - first % rows) n = rows - first % rows;
        mutex_lock(&r->lock);
        int64_t got = file_pread(r->file, bytes, (size_t)(n * size), place_of(ring, first));
        mutex_unlock(&r->lock);
        if (got < 0) break;
        for (int64_t i = 0; i < got / size; i++)
            if (row_decode(row, seal_of(r, first + i), bytes + i * size, (size_t)size))
                each(to, first + i, row);
    }
    free(row);
    free(bytes);
}

static void resume(void *to, int64_t index, struct row *row) { row_merge(to, row); }

int rings_add(struct rings *r, int64_t step, const struct row *sample) {
    uint8_t bytes[PAGE];
    int err = 0;
    for (int i = 0; i < RINGS && !err; i++) {
        struct newest *newest = &r->newest[i];
        int64_t index = step / ring_table[i].steps;
        if (index != newest->index) {
            row_clear(&newest->row);
            /* After a restart, or when the clock was set back, the row may have been begun before. */
            if (index != newest->index + 1) rings_read(r, i, index, index, resume, &newest->row);
            newest->index = index;
        }
        row_merge(&newest->row, sample);
        row_encode(&newest->row, seal_of(r, index), bytes, (size_t)ring_table[i].row_bytes);
        mutex_lock(&r->lock);
        err = file_pwrite(r->file, bytes, (size_t)ring_table[i].row_bytes, place_of(i, index));
        mutex_unlock(&r->lock);
    }
    return err;
}

/* ---- keys ---- */

static uint64_t key_of(const struct rings *r, const void *bytes, size_t n) {
    uint64_t hash[2];
    siphash128(&r->secret, bytes, n, hash);
    return hash[0] >> (64 - ROW_KEY_BITS);
}

uint64_t rings_topic_key(const struct rings *r, const struct uuid *id) {
    return key_of(r, id->b, sizeof id->b);
}

uint64_t rings_group_key(const struct rings *r, struct kstr name) {
    return key_of(r, name.len > 0 ? name.s : "", name.len > 0 ? (size_t)name.len : 0);
}
