/* A partition's checksum file: any bytes give a state that the rest of storage can rely on. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "fuzz.h"
#include "node/storage/checksums/checksum_file.h"

enum { AT_LENGTH = 4, AT_KIND = 8 };

/* A fuzzer finds no CRC by itself. */
static void correct_crcs(uint8_t *bytes, size_t n) {
    for (size_t at = 0, size; n - at >= AT_KIND; at += size) {
        size = AT_KIND + (size_t)get_u32(bytes + at + AT_LENGTH);
        if (size > n - at) return;
        put_u32(bytes + at, crc32c(0, bytes + at + AT_LENGTH, size - AT_LENGTH));
    }
}

static void check(const uint8_t *bytes, size_t n) {
    struct checksum_file file;
    checksum_file_parse(&file, bytes, n);
    ASSERT(file.size <= n && file.offsets.start >= 0);

    int64_t before = -1;
    vec_each (segment, &file.segments) {
        const struct offset_sums *sums = &segment->sums.offsets;
        ASSERT(segment->base > before && offset_sums_contiguous(sums) <= sums->size);
        ASSERT(!sums->ranges || offset_sums_range(sums, sums->size - 1));
        before = segment->base;
    }
    checksum_file_free(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t *bytes = memcpy(xmalloc(size + 1), data, size);
    check(data, size);
    correct_crcs(bytes, size);
    check(bytes, size);
    free(bytes);
    return 0;
}
