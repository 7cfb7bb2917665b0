/* See markers.h. Earlier versions read these files too, so their formats stay as they are. */
#include "node/storage/markers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "node/storage/log_internal.h"

enum { ENCODED_MAX = 64, CRC_LINE = 9, RANGE_AT_CRC = 16, RANGE_BYTES = 20 };

enum format {
    NO_VALUE,
    /* A line with the number, and one with that line's CRC-32C in hex, which earlier versions leave out. If
     * it is damaged, it reads as 0: a cut that is too high would restore the end that was truncated. */
    SUMMED_LINE,
    /* One line with both numbers. What is missing or unreadable reads as 0. */
    PLAIN_LINE,
    /* Both numbers in 8 bytes each, big-endian, and their CRC-32C. If it is damaged, it has all offsets. */
    SUMMED_RANGE,
    /* The number in 8 bytes, big-endian. A file of another size reads as 0. */
    PLAIN_NUMBER,
};

static const struct {
    const char *name;
    enum format format;
    size_t limit; /* the most bytes that are read */
    int (*replace)(struct fs *fs, const char *path, const void *bytes, size_t size);
} markers[] = {
    [MARKER_CUT] = {CUT_FILE, SUMMED_LINE, ENCODED_MAX, fs_write_atomic},
    [MARKER_GAPS] = {".ottla-gaps", NO_VALUE, 0, NULL},
    [MARKER_INCOMPLETE] = {".ottla-incomplete", NO_VALUE, 64 << 20, fs_write_atomic},
    [MARKER_LACKS] = {".ottla-lacks", PLAIN_LINE, ENCODED_MAX, fs_write_atomic},
    [MARKER_REFILL] = {".ottla-refill", NO_VALUE, 0, fs_write_atomic},
    [MARKER_REMOTE] = {".ottla-remote", SUMMED_RANGE, RANGE_BYTES, fs_write_atomic},
    [MARKER_REWIND] = {".ottla-rewind", PLAIN_NUMBER, sizeof(int64_t), fs_replace},
    [MARKER_UNCHECKED] = {".ottla-unchecked", SUMMED_RANGE, RANGE_BYTES, fs_write_atomic},
    [MARKER_USE_STORE] = {".ottla-use-store", NO_VALUE, 0, NULL},
};

/* Returns the size. */
static size_t encode(enum format format, int64_t first, int64_t second, uint8_t out[ENCODED_MAX]) {
    char *text = (char *)out;
    if (format == PLAIN_LINE)
        return (size_t)snprintf(text, ENCODED_MAX, "%lld %lld\n", (long long)first, (long long)second);
    if (format == SUMMED_LINE) {
        ASSERT(first >= 0);
        size_t line = (size_t)snprintf(text, ENCODED_MAX, "%lld\n", (long long)first);
        snprintf(text + line, ENCODED_MAX - line, "%08x\n", crc32c(0, text, line));
        return line + CRC_LINE;
    }

    put_i64(out, first);
    if (format == PLAIN_NUMBER) return sizeof first;

    ASSERT(format == SUMMED_RANGE);
    put_i64(out + sizeof first, second);
    put_u32(out + RANGE_AT_CRC, crc32c(0, out, RANGE_AT_CRC));
    return RANGE_BYTES;
}

/* The bytes are followed by a NUL. */
static struct marker_value decode(enum format format, const uint8_t *bytes, size_t size) {
    long long first = 0, second = 0;
    if (format == PLAIN_LINE) {
        sscanf((const char *)bytes, "%18lld %1lld", &first, &second);
    } else if (format == SUMMED_LINE) {
        uint8_t expected[ENCODED_MAX];
        first = strtoll((const char *)bytes, NULL, 10);
        if (first < 0) first = 0;
        size_t full = encode(format, first, 0, expected);
        if ((size != full && size != full - CRC_LINE) || memcmp(bytes, expected, size) != 0) first = 0;
    } else if (format == SUMMED_RANGE) {
        bool is_intact =
            size == RANGE_BYTES && get_u32(bytes + RANGE_AT_CRC) == crc32c(0, bytes, RANGE_AT_CRC);
        first = is_intact ? get_i64(bytes) : 0;
        second = is_intact ? get_i64(bytes + sizeof(int64_t)) : INT64_MAX;
    } else if (format == PLAIN_NUMBER && size == sizeof(int64_t)) {
        first = get_i64(bytes);
    }
    return (struct marker_value){first, second, size};
}

const char *marker_name(enum marker marker) { return markers[marker].name; }

int marker_stat(const struct log *l, enum marker marker) {
    char path[LOG_PATH];
    struct fs_stat st;
    return fs_stat(log_fs(l), log_entry_path(l, marker_name(marker), path), &st);
}

int marker_read_bytes(const struct log *l, enum marker marker, uint8_t **bytes, size_t *size) {
    char path[LOG_PATH];
    return fs_read_all(log_fs(l), log_entry_path(l, marker_name(marker), path), markers[marker].limit, bytes,
                       size);
}

int marker_read(const struct log *l, enum marker marker, struct marker_value *value) {
    uint8_t *bytes = NULL;
    size_t size = 0;
    int err = marker_read_bytes(l, marker, &bytes, &size);

    *value = (struct marker_value){0};
    if (err != OE_NOTFOUND) *value = decode(markers[marker].format, err ? (const uint8_t *)"" : bytes, size);
    free(bytes);
    return err;
}

int marker_write_bytes(const struct log *l, enum marker marker, const void *bytes, size_t size) {
    char path[LOG_PATH];
    return markers[marker].replace(log_fs(l), log_entry_path(l, marker_name(marker), path), bytes, size);
}

int marker_write_as(struct fs *fs, const char *path, enum marker marker, int64_t first, int64_t second) {
    uint8_t bytes[ENCODED_MAX];
    size_t size = encode(markers[marker].format, first, second, bytes);
    return markers[marker].replace(fs, path, bytes, size);
}

int marker_write(const struct log *l, enum marker marker, int64_t first, int64_t second) {
    char path[LOG_PATH];
    return marker_write_as(log_fs(l), log_entry_path(l, marker_name(marker), path), marker, first, second);
}

int marker_create(const struct log *l, enum marker marker, unsigned flags) {
    char path[LOG_PATH];
    struct file *file = NULL;
    int err =
        fs_open(log_fs(l), log_entry_path(l, marker_name(marker), path), FS_WRITE | FS_CREATE | flags, &file);
    file_unref(file);
    return err;
}

int marker_remove(const struct log *l, enum marker marker) {
    char path[LOG_PATH];
    return fs_unlink(log_fs(l), log_entry_path(l, marker_name(marker), path));
}
