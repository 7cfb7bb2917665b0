/* What one check or one comparison may spend: steps of work, and stack. One thread. */
#ifndef OTTLA_DATA_FORMATS_JSON_BUDGET_H
#define OTTLA_DATA_FORMATS_JSON_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Bytes. Workers have 512 KiB, and the deepest JSON value needs a part of that to be compared. */
enum { BUDGET_STACK = 320 << 10 };

struct budget {
    int64_t steps;   /* left; negative: answers no longer mean anything */
    uintptr_t stack; /* where the work began */
    /* pattern.c's, for its searches: */
    void *limits, *found;
    size_t position, weight;
};

static inline struct budget budget_of(int64_t steps) {
    return (struct budget){.steps = steps, .stack = (uintptr_t)__builtin_frame_address(0)};
}

/* Pays for one more level of recursion. false: the budget is used up. */
static inline bool budget_descend(struct budget *b) {
    if ((uintptr_t)__builtin_frame_address(0) + BUDGET_STACK < b->stack) b->steps = -1;
    return --b->steps >= 0;
}

static inline bool budget_has_half_the_stack(const struct budget *b) {
    return (uintptr_t)__builtin_frame_address(0) + BUDGET_STACK / 2 >= b->stack;
}

void budget_free(struct budget *b); /* in pattern.c */

#endif
