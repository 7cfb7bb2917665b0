/* Binary search in anything that is sorted and has indexes from 0 to n - 1. The last argument is an
 * expression in the index `i`, which the macro declares. The result has the type of n. Pure. */
#ifndef OTTLA_BASE_SEARCH_H
#define OTTLA_BASE_SEARCH_H

/* The first index for which `is_before` is false, or n: the place where an item is or belongs.
 *
 *     int place = lower_bound(i, count, offsets[i] < wanted); */
#define lower_bound(i, n, is_before)                                                                         \
    ({                                                                                                       \
        typeof(+(n)) low_ = 0, high_ = (n);                                                                  \
        while (low_ < high_) {                                                                               \
            typeof(low_) i = low_ + (high_ - low_) / 2;                                                      \
            if (is_before)                                                                                   \
                low_ = i + 1;                                                                                \
            else                                                                                             \
                high_ = i;                                                                                   \
        }                                                                                                    \
        low_;                                                                                                \
    })

/* An index for which `order` is 0, or -1; n is signed. `order` compares item i with the wanted one, as
 * strcmp does.
 *
 *     int found = binary_search(i, count, strcmp(names[i], wanted)); */
#define binary_search(i, n, order)                                                                           \
    ({                                                                                                       \
        typeof(+(n)) low_ = 0, high_ = (n), found_ = -1;                                                     \
        while (low_ < high_ && found_ < 0) {                                                                 \
            typeof(low_) i = low_ + (high_ - low_) / 2;                                                      \
            int order_ = (order);                                                                            \
            if (order_ < 0)                                                                                  \
                low_ = i + 1;                                                                                \
            else if (order_ > 0)                                                                             \
                high_ = i;                                                                                   \
            else                                                                                             \
                found_ = i;                                                                                  \
        }                                                                                                    \
        found_;                                                                                              \
    })

#endif
