#include "client/admin/sort.h"

#include <stdlib.h>

static int compare_numbers(int64_t a, int64_t b) { return (a > b) - (a < b); }

static int compare_key(const void *x, const void *y, struct sort_key key) {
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
    const struct sort_key *keys = arg;
    int order = compare_key(a, b, keys[0]);
    return order ? order : compare_key(a, b, keys[1]);
}

void sort_items(void *items, int64_t n, size_t size, struct sort_key first, struct sort_key second) {
    struct sort_key keys[] = {first, second};
    if (n > 1) qsort_r(items, (size_t)n, size, compare_items, keys);
}
