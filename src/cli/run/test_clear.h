/* The command `clear` of `ottla server --test`: removes what one test has left for the next. That is its
 * topics, groups with their members, and open transactions. What a suite sets up once for all its tests
 * stays: users, ACLs, quotas, configurations and transactional ids. */
#ifndef OTTLA_CLI_RUN_TEST_CLEAR_H
#define OTTLA_CLI_RUN_TEST_CLEAR_H

#include <stdbool.h>
#include <stdint.h>

struct json;

struct test_clear {
    const char *bootstrap;

    /* From the configuration with which the nodes have started. */
    int32_t transaction_timeout_ms, session_timeout_ms; /* the longest that a client may have */
    bool has_web_process;                               /* which keeps running, so its own groups stay */

    /* Moves the time of all nodes forward, and then returns their wall clocks to the real time. */
    void (*skip_time)(void *arg, int64_t ms);
    void *arg;
};

/* Blocks. Adds the names of the deleted topics to the open array in `deleted`. Returns NULL, or a message
 * that the caller frees. */
char *test_clear(const struct test_clear *options, struct json *deleted);

#endif
