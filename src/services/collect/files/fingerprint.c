#include "services/collect/files/fingerprint.h"

#include <string.h>

#include "base/crc32c.h"
#include "base/io/fs/foreign_file.h"
#include "services/collect/files/encoding.h"

enum {
    HOLE_MIN = 4, /* NULs; text in UTF-32 may begin with three */
    HOLE_VIEW = 64 << 10,
    NOISE_BYTES_MIN = 32,
    NOISE_VALUES = 140, /* 300 random bytes have about 177 different ones */
};

/* In big-endian text, the last NULs before this position belong to the first character. */
static int64_t align_start(struct content *content, int64_t start) {
    for (int64_t unit = 4; unit > 1; unit /= 2) {
        const char *bytes;
        int64_t aligned = start - start % unit, n = content_view(content, aligned, CHARSET_SAMPLE, &bytes);
        if (n < 0) return n;
        if (encoding_unit(encoding_detect(bytes, (size_t)n)) == (size_t)unit) return aligned;
    }
    return start;
}

/* Returns where the NULs at the beginning end, or an error. */
static int64_t find_start(struct content *content) {
    const char *bytes;
    int64_t n = content_view(content, 0, HOLE_MIN, &bytes);
    if (n < 0) return n;
    if (n < HOLE_MIN || memcmp(bytes, (char[HOLE_MIN]){0}, HOLE_MIN) != 0) return 0;

    for (int64_t at = content->decompressor ? 0 : foreign_hole_end(content->fd);; at += n) {
        n = content_view(content, at, HOLE_VIEW, &bytes);
        if (n <= 0) return n < 0 ? n : at;
        for (int64_t i = 0; i < n; i++)
            if (bytes[i]) return align_start(content, at + i);
    }
}

static void set_head(struct fingerprint *f, const char *bytes, size_t n) {
    if (n > FINGERPRINT_BYTES) n = FINGERPRINT_BYTES;
    const char *line_end = memchr(bytes, '\n', n);

    f->head_len = (int64_t)n;
    f->line_len = line_end ? line_end + 1 - bytes : f->head_len;
    f->head = crc32c(0, bytes, n);
    f->line = crc32c(0, bytes, (size_t)f->line_len);
}

int fingerprint_take(struct fingerprint *f, struct content *content, int64_t position) {
    const char *bytes;
    int64_t start = find_start(content);
    int64_t n = start < 0 ? start : content_view(content, start, FINGERPRINT_BYTES + PADDING_MIN, &bytes);
    if (n < 0) return (int)n;

    /* Padding will be overwritten. */
    const char *padding = memmem(bytes, (size_t)n, (char[PADDING_MIN]){0}, PADDING_MIN);
    if (padding) n = padding - bytes;

    *f = (struct fingerprint){.start = start, .position = start};
    set_head(f, bytes, (size_t)n);
    return n == 0 || position <= start ? 0 : fingerprint_move(f, content, position);
}

int fingerprint_move(struct fingerprint *f, struct content *content, int64_t position) {
    int64_t reached = content_reach(content, position);
    if (reached < 0) return (int)reached;
    f->position = reached > f->start ? reached : f->start;

    const char *bytes;
    int64_t from = fingerprint_tail_start(f);
    int64_t n = content_view(content, from, (size_t)(f->position - from), &bytes);
    if (n < 0) return (int)n;
    f->tail = crc32c(0, bytes, (size_t)n);
    return 0;
}

static int has_checksum(struct content *content, int64_t at, int64_t len, uint32_t checksum) {
    const char *bytes;
    int64_t n = content_view(content, at, (size_t)len, &bytes);
    if (n < 0) return (int)n;
    return n == len && crc32c(0, bytes, (size_t)n) == checksum;
}

int fingerprint_head_matches(const struct fingerprint *f, struct content *content) {
    return has_checksum(content, f->start, f->head_len, f->head);
}

int fingerprint_matches(const struct fingerprint *f, struct content *content) {
    int64_t from = fingerprint_tail_start(f);
    int result = fingerprint_head_matches(f, content);
    return result == 1 ? has_checksum(content, from, f->position - from, f->tail) : result;
}

int fingerprint_begins_alike(const struct fingerprint *f, struct content *content) {
    const char *bytes;
    int64_t n = content_view(content, f->start, (size_t)f->head_len, &bytes);
    if (n < 0) return (int)n;

    if (n == f->head_len) return crc32c(0, bytes, (size_t)n) == f->head;
    return n >= f->line_len && crc32c(0, bytes, (size_t)f->line_len) == f->line;
}

bool fingerprint_verify(struct fingerprint *f, const char *bytes, size_t n) {
    int64_t from = fingerprint_tail_start(f);
    size_t tail_len = (size_t)(f->position - from);
    if (n < tail_len || crc32c(0, bytes, tail_len) != f->tail) return false;
    if (from > f->start) return true;

    if (n < (size_t)f->head_len || crc32c(0, bytes, (size_t)f->head_len) != f->head) return false;
    set_head(f, bytes, n);
    return true;
}

void fingerprint_advance(struct fingerprint *f, const char *bytes, int64_t position) {
    int64_t bytes_at = fingerprint_tail_start(f);
    f->position = position;

    int64_t from = fingerprint_tail_start(f);
    f->tail = crc32c(0, bytes + (from - bytes_at), (size_t)(position - from));
}

int fingerprint_is_noise(const struct fingerprint *f, struct content *content) {
    const char *bytes;
    int64_t n = content_view(content, f->start, FINGERPRINT_BYTES, &bytes);
    if (n < 0) return (int)n;
    if (encoding_detect(bytes, (size_t)n) != CHARSET_UTF8) return 0;

    bool seen[256] = {0};
    int64_t values = 0, high = 0, controls = 0;
    for (int64_t i = 0; i < n; i++) {
        uint8_t byte = (uint8_t)bytes[i];
        values += !seen[byte];
        seen[byte] = true;
        high += byte >= 0x80;
        controls += byte < ' ' && !strchr("\t\n\r\033", byte);
    }

    /* In random data, half of the bytes are beyond ASCII, and a tenth are control characters that no text
     * has. */
    if (n < NOISE_BYTES_MIN || high < n / 4 || controls <= n / 64) return 0;
    return values >= NOISE_VALUES || values >= n / 2;
}
