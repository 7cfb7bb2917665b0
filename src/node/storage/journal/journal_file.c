/* A file is a header and the groups of one generation, each padded to whole blocks:
 *
 *   header   version 4 | salt 8 | generation 8 | 0 4      | CRC-32C 4
 *   group    version 4 | salt 8 | generation 8 | length 4 | CRC-32C 4 | entries
 *   entry    kind 1 | length of the name 1 | name | base 8 | position 4 | length 4 | batches
 *            kind 1 | length of the name 1 | name | from 8 | to 8
 *            kind 1 | length of the name 1 | name | topic id 16
 *
 * A file is used again and again, so a sync has only data to write, and nothing of the file system's own.
 * What an earlier generation has left in it counts for nothing. The salt is random, so that no record of a
 * client can pass for a group.
 *
 * A group never shares a block with another, and is synced before the next is written. So a power cut can
 * tear only the last one, and a whole group behind a bad one proves damage. */
#include "node/storage/journal/journal_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/full_disk.h"
#include "base/io/pages.h"
#include "base/mem.h"
#include "node/storage/log_internal.h"

enum { VERSION = 1, AT_SALT = 4, AT_GENERATION = 12, AT_LENGTH = 20, AT_CRC = 24, HEADER = 28 };
enum { ENTRY_HEAD = 2, ENTRY_FIELDS = 16 }; /* bytes before and after the name */
enum { SMALL_GROUP = 64 << 10 };            /* bytes */
enum { GROWTH = 1 << 20 };                  /* bytes of zeros by which a file is extended */

static int64_t whole_blocks(int64_t n) { return (n + JOURNAL_BLOCK - 1) / JOURNAL_BLOCK * JOURNAL_BLOCK; }

static void file_path(const char *dir, int index, char path[LOG_PATH]) {
    snprintf(path, LOG_PATH, "%s/.ottla-journal-%d", dir, index);
}

/* Aligned for direct I/O. */
static uint8_t *zeroed_blocks(size_t n) {
    uint8_t *blocks = pages_alloc(n);
    ASSERT(blocks);
    return blocks;
}

static uint32_t checksum(const uint8_t *group, size_t len) {
    return crc32c(crc32c(0, group, AT_CRC), group + HEADER, len);
}

static void seal(uint8_t *group, uint64_t salt, int64_t generation, size_t len) {
    put_u32(group, VERSION);
    put_u64(group + AT_SALT, salt);
    put_i64(group + AT_GENERATION, generation);
    put_u32(group + AT_LENGTH, (uint32_t)len);
    put_u32(group + AT_CRC, checksum(group, len));
}

/* ---- groups in memory ---- */

int64_t journal_group_size(const struct journal_group *g) {
    return g->len ? whole_blocks(HEADER + (int64_t)g->len) : 0;
}

static uint8_t *extend_group(struct journal_group *g, size_t more) {
    size_t needed = (size_t)whole_blocks((int64_t)(HEADER + g->len + more));
    if (needed > g->cap) {
        /* A direct write from scattered pages takes up to twice as long. */
        bool is_large = needed > SMALL_GROUP;
        size_t cap = is_large ? HUGE_PAGE : SMALL_GROUP;
        while (cap < needed) cap *= 2;
        uint8_t *bytes = is_large ? pages_alloc_huge(cap) : pages_alloc(cap);
        ASSERT(bytes);

        if (g->len) memcpy(bytes + HEADER, g->bytes + HEADER, g->len);
        pages_free(g->bytes, g->cap);
        g->bytes = bytes;
        g->cap = cap;
    }

    g->len += more;
    return g->bytes + HEADER + g->len - more;
}

void journal_group_add(struct journal_group *g, const struct journal_entry *e, const struct iovec *bytes,
                       int count) {
    uint8_t *p = extend_group(g, (size_t)ENTRY_HEAD + e->name_len + ENTRY_FIELDS + e->len);
    p[0] = (uint8_t)e->kind;
    p[1] = e->name_len;
    p = mempcpy(p + ENTRY_HEAD, e->name, e->name_len);

    if (e->kind == JOURNAL_FORGET) {
        put_i64(p, e->from);
        put_i64(p + 8, e->to);
    } else if (e->kind == JOURNAL_CREATE) {
        memcpy(p, &e->topic, sizeof e->topic);
    } else {
        put_i64(p, e->base);
        put_u32(p + 8, e->position);
        put_u32(p + 12, e->len);
    }
    p += ENTRY_FIELDS;

    for (int i = 0; i < count; i++) p = mempcpy(p, bytes[i].iov_base, bytes[i].iov_len);
    ASSERT(p == g->bytes + HEADER + g->len);
}

void journal_group_free(struct journal_group *g) {
    pages_free(g->bytes, g->cap);
    *g = (struct journal_group){0};
}

/* ---- writing ---- */

int journal_file_reset(struct journal_file *f, int64_t generation) {
    uint8_t *block = zeroed_blocks(JOURNAL_BLOCK);
    seal(block, f->salt, generation, 0);
    int err = file_pwrite(f->file, block, JOURNAL_BLOCK, 0);
    pages_free(block, JOURNAL_BLOCK);
    return err ? err : file_datasync(f->file);
}

int journal_files_create(struct fs *fs, const char *dir, struct journal_file *files) {
    uint64_t salt = clock_entropy();
    int err = 0;
    for (int generation = 1; generation <= 2 && !err; generation++) {
        char path[LOG_PATH];
        struct journal_file *f = &files[generation % 2];
        *f = (struct journal_file){.size = JOURNAL_BLOCK, .salt = salt};
        file_path(dir, generation % 2, path);
        err = fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNC | FS_DIRECT, &f->file);
        if (!err) err = journal_file_reset(f, generation);
    }
    if (!err) err = fs_sync_dir(fs, dir);

    for (int i = 0; i < 2 && err; i++) {
        file_unref(files[i].file);
        files[i].file = NULL;
    }
    return err;
}

/* Writes zeros ahead of small groups. Otherwise each of their syncs would also save the file's size. */
static int grow_file(struct journal_file *f, int64_t end, int64_t group_size) {
    f->size = end;
    if (group_size > SMALL_GROUP) return 0;

    size_t n = end < GROWTH ? (size_t)end : GROWTH;
    uint8_t *zeros = zeroed_blocks(n);
    enum reserve_claim claim = full_disk_set_claim(CLAIM_NONE);
    int err = file_pwrite(f->file, zeros, n, end);
    full_disk_set_claim(claim);
    pages_free(zeros, n);
    if (err == OE_NOSPC) return 0; /* the zeros only save time */

    f->size += (int64_t)n;
    return err;
}

int journal_file_write(struct journal_file *f, int64_t generation, int64_t at, struct journal_group *g) {
    int64_t size = journal_group_size(g);
    ASSERT(size > 0 && at >= JOURNAL_BLOCK && at % JOURNAL_BLOCK == 0);
    memset(g->bytes + HEADER + g->len, 0, (size_t)size - HEADER - g->len);
    seal(g->bytes, f->salt, generation, g->len);

    int err = file_pwrite(f->file, g->bytes, (size_t)size, at);
    if (!err && at + size > f->size) err = grow_file(f, at + size, size);
    return err ? err : file_datasync(f->file);
}

int journal_files_remove(struct fs *fs, const char *dir, int older) {
    for (int i = older; i < older + 2; i++) {
        char path[LOG_PATH];
        file_path(dir, i % 2, path);
        int err = fs_unlink(fs, path);
        if (!err) err = fs_sync_dir(fs, dir);
        if (err && err != OE_NOTFOUND) return err;
    }
    return 0;
}

/* ---- reading ---- */

/* Reads the group or header at a block, if it is intact and of the reader's generation, where that is known.
 * 1 and its bytes, which the caller frees; 0; or an error. */
static int read_group(const struct journal_reader *r, int64_t at, uint8_t **group) {
    uint8_t header[HEADER];
    int64_t got = file_pread(r->file, header, HEADER, at);
    if (got < HEADER) return got < 0 ? (int)got : 0;

    size_t len = get_u32(header + AT_LENGTH);
    bool is_ours = get_u64(header + AT_SALT) == r->salt && get_i64(header + AT_GENERATION) == r->generation;
    if ((r->generation && !is_ours) || at + HEADER + (int64_t)len > r->size) return 0;

    *group = xmalloc(HEADER + len);
    got = file_pread(r->file, *group, HEADER + len, at);
    if (got == HEADER + (int64_t)len && get_u32(*group + AT_CRC) == checksum(*group, len)) return 1;
    free(*group);
    return got < 0 ? (int)got : 0;
}

int journal_reader_open(struct journal_reader *r, struct fs *fs, const char *dir, int index) {
    char path[LOG_PATH];
    *r = (struct journal_reader){0};
    file_path(dir, index, path);
    int err = fs_open(fs, path, FS_READ, &r->file);
    if (err) return err == OE_NOTFOUND ? 0 : err;
    file_forget(r->file);
    r->size = file_size(r->file);
    if (r->size < 0) return (int)r->size;

    /* If the header is damaged, the first group says the same. */
    uint8_t *header;
    int found = read_group(r, 0, &header);
    if (!found) found = read_group(r, JOURNAL_BLOCK, &header);
    if (found <= 0) {
        r->damaged = r->size > JOURNAL_BLOCK; /* a file grows only once its header is durable */
        return found;
    }

    uint32_t version = get_u32(header);
    r->salt = get_u64(header + AT_SALT);
    r->generation = get_i64(header + AT_GENERATION);
    free(header);
    return version == VERSION ? 0 : OE_UNSUPPORTED;
}

/* A replay makes paths of these names, and creates and writes files there. */
static bool names_a_log(const struct journal_entry *e) {
    return memchr(e->name, '-', e->name_len) && !memchr(e->name, '/', e->name_len) &&
           !memchr(e->name, 0, e->name_len);
}

static int visit_entries(const uint8_t *group, int64_t at, journal_visit *each, void *to) {
    const uint8_t *p = group + HEADER, *end = p + get_u32(group + AT_LENGTH);
    while (p < end) {
        if (end - p < ENTRY_HEAD || end - p < ENTRY_HEAD + p[1] + ENTRY_FIELDS) return OE_MALFORMED;
        struct journal_entry e = {.kind = p[0], .name = (const char *)p + ENTRY_HEAD, .name_len = p[1]};
        p += ENTRY_HEAD + e.name_len;

        if (e.kind == JOURNAL_FORGET) {
            e.from = get_i64(p);
            e.to = get_i64(p + 8);
        } else if (e.kind == JOURNAL_CREATE) {
            memcpy(&e.topic, p, sizeof e.topic);
        } else {
            e.base = get_i64(p);
            e.position = get_u32(p + 8);
            e.len = get_u32(p + 12);
        }
        p += ENTRY_FIELDS;

        if (e.kind < JOURNAL_WRITE || e.kind > JOURNAL_CREATE || e.len > end - p) return OE_MALFORMED;
        if (!names_a_log(&e)) return OE_MALFORMED;
        each(to, &e, p, at + (p - group));
        p += e.len;
    }
    return 0;
}

int journal_reader_scan(struct journal_reader *r, journal_visit *each, void *to) {
    bool skipped = false;
    for (int64_t at = JOURNAL_BLOCK; r->generation && at < r->size;) {
        uint8_t *group;
        int found = read_group(r, at, &group);
        if (found < 0 && found != OE_IO) return found;
        if (found <= 0) {
            r->damaged |= found == OE_IO;
            skipped = true;
            at += JOURNAL_BLOCK;
            continue;
        }

        r->damaged |= skipped;
        int err = visit_entries(group, at, each, to);
        at += whole_blocks(HEADER + (int64_t)get_u32(group + AT_LENGTH));
        free(group);
        if (err) return err;
    }
    return 0;
}

void journal_reader_close(struct journal_reader *r) {
    file_unref(r->file);
    r->file = NULL;
}
