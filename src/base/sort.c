#include "base/sort.h"

#include <stdlib.h>

static int compare_key(const void *x, const void *y, struct sort_key key) {
    if (key.is_behind_pointer) {
        x = *(const void *const *)x;
        y = *(const void *const *)y;
    }
    const void *a = (const char *)x + key.offset, *b = (const char *)y + key.offset;

    switch (key.type) {
    case SORT_KSTR: return kstr_compare(*(const struct kstr *)a, *(const struct kstr *)b);
    case SORT_TEXT: return strcmp(*(const char *const *)a, *(const char *const *)b);
    case SORT_INT32: return compare_numbers(*(const int32_t *)a, *(const int32_t *)b);
    case SORT_INT64: return compare_numbers(*(const int64_t *)a, *(const int64_t *)b);
    case SORT_NOTHING: break;
    }
    return 0;
}

static int compare_items(const void *a, const void *b, void *arg) {
    int order = 0;
    for (const struct sort_key *key = arg; !order && key->type != SORT_NOTHING; key++)
        order = compare_key(a, b, *key);
    return order;
}

void sort_items(void *items, int64_t n, size_t size, struct sort_key *keys) {
    if (n > 1) qsort_r(items, (size_t)n, size, compare_items, keys);
}
