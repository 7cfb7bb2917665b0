/* Keeps bad records out of topics that ask for validation (docs/reference/data/validation.md). Each batch of
 * a Produce gets a verdict before it is appended: at once, if its records are valid and quickly checked, or
 * else after a wait. On the request's loop; everything lives in the request's memory. */
#ifndef OTTLA_NODE_SERVER_VALIDATION_SCREENING_H
#define OTTLA_NODE_SERVER_VALIDATION_SCREENING_H

#include <stddef.h>
#include <stdint.h>

struct appender;
struct replica;
struct request;
struct screening;
struct validation;

struct to_screen {
    struct replica *replica;
    uint8_t *bytes; /* they are copied if the batch must wait */
    size_t len;
    int16_t acks;
    /* Once: append v->bytes with v as log_append_args.checked, whether it has a fault or not. The records
     * that were taken out are committed in the dead-letter topic. */
    void (*verdict)(void *owner, struct replica *replica, const struct validation *v);
    void *owner;
};

/* Gives the verdict from within, or adds the batch to *waiting, which is NULL at first. Then `tasks` gets one
 * that looks at its log. 0, or OE_NOMEM without a verdict. */
int screening_add(struct screening **waiting, struct request *r, const struct to_screen *batch,
                  struct appender *tasks);
/* If batches wait, once their tasks are done. Nobody else may use the request's memory until the verdicts
 * come. `done` is called after them. */
void screening_await(struct screening *s, int32_t timeout_ms, void (*done)(struct request *r));

#endif
