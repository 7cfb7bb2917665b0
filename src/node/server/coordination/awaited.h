/* Answers that a thread waits for, which arrive on another one. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_AWAITED_H
#define OTTLA_NODE_SERVER_COORDINATION_AWAITED_H

#include "base/io/thread.h"

struct awaited {
    struct mutex lock;
    struct cond all;
    int left; /* set it before the first question is sent */
};

static inline void awaited_init(struct awaited *a) {
    mutex_init(&a->lock);
    cond_init(&a->all);
}

static inline void awaited_destroy(struct awaited *a) {
    cond_destroy(&a->all);
    mutex_destroy(&a->lock);
}

static inline void awaited_arrive(struct awaited *a) {
    mutex_lock(&a->lock);
    if (--a->left == 0) cond_signal(&a->all);
    mutex_unlock(&a->lock);
}

static inline void awaited_wait(struct awaited *a) {
    mutex_lock(&a->lock);
    while (a->left) cond_wait(&a->all, &a->lock);
    mutex_unlock(&a->lock);
}

#endif
