#include "node/storage/cut_file.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"

enum { CRC_LINE = 9 };

size_t cut_file_format(int64_t offset, char text[CUT_TEXT_MAX]) {
    ASSERT(offset >= 0);
    size_t n = (size_t)snprintf(text, CUT_TEXT_MAX, "%lld\n", (long long)offset);
    snprintf(text + n, CUT_TEXT_MAX - n, "%08x\n", crc32c(0, text, n));
    return n + CRC_LINE;
}

int64_t cut_file_parse(const char *text, size_t n) {
    int64_t offset = strtoll(text, NULL, 10);
    if (offset < 0) return 0;

    char expected[CUT_TEXT_MAX];
    size_t len = cut_file_format(offset, expected);
    bool is_intact = (n == len || n == len - CRC_LINE) && !memcmp(text, expected, n);
    return is_intact ? offset : 0;
}
