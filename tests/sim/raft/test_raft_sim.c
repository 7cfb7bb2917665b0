/* Worlds of the quorum break no rule. If a bug is planted into a node, the rule that it breaks finds it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { GOOD_WORLDS = 300, WORLDS_A_BUG = 500 };

/* An environment variable: SEEDS=n plays so many worlds, beginning with seed FIRST. */
static uint64_t number(const char *name, uint64_t otherwise) {
    const char *text = getenv(name);
    return text && *text ? strtoull(text, NULL, 10) : otherwise;
}

static void worlds_hold_the_rules(void **state) {
    uint64_t first = number("FIRST", 1), n = number("SEEDS", GOOD_WORLDS);
    int64_t committed = 0, installs = 0, changes = 0, truncations = 0, upgrades = 0, disks = 0;
    int64_t damages = 0;
    for (uint64_t seed = first; seed < first + n; seed++) {
        struct world_options o = world_options_of(seed);
        struct world_result r;
        world_run(&o, &r);
        if (r.found)
            fail_msg("seed %llu at %lld ms: %s", (unsigned long long)seed, (long long)r.at_ms, r.why);
        committed += r.committed;
        installs += r.installs;
        changes += r.changes;
        truncations += r.truncations;
        upgrades += r.upgrades;
        disks += r.disks;
        damages += r.damages;
    }
    if (n < GOOD_WORLDS) return;
    assert_true(committed > 100 * (int64_t)n); /* otherwise the worlds have tested nothing */
    assert_true(installs > 0 && changes > 0 && truncations > 0 && upgrades > 0 && disks > 0 && damages > 0);
}

static void a_seed_is_replayed(void **state) {
    struct world_options o = world_options_of(7);
    struct world_result a, b;
    world_run(&o, &a);
    world_run(&o, &b);
    assert_memory_equal(&a, &b, sizeof a);
}

/* From seed `from` on, one must find the bug, by one of these rules. */
static void finds(enum bug bug, uint64_t from, const char *const *rules) {
    for (uint64_t seed = from; seed < from + WORLDS_A_BUG; seed++) {
        struct world_options o = world_options_of(seed);
        struct world_result r;
        o.bug = bug;
        o.rivals |= bug == BUG_FORGET_VOTE || bug == BUG_ANSWER_FIRST;
        world_run(&o, &r);
        for (int i = 0; r.found && rules[i]; i++)
            if (strncmp(r.why, rules[i], strlen(rules[i])) == 0) return;
        if (r.found && strncmp(r.why, "liveness", 8) != 0) /* the bug may also prevent progress */
            fail_msg("bug %d, seed %llu: found by another rule: %s", bug, (unsigned long long)seed, r.why);
    }
    fail_msg("bug %d is not found in %d worlds", bug, WORLDS_A_BUG);
}

#define RULES(...) ((const char *const[]){__VA_ARGS__, NULL})

static void finds_a_forgotten_vote(void **state) { finds(BUG_FORGET_VOTE, 1, RULES("R-1:", "R-7:")); }
static void finds_an_answer_before_the_vote_is_durable(void **state) {
    finds(BUG_ANSWER_FIRST, 1, RULES("R-1:", "R-2:", "R-7:"));
}
static void finds_truncation_by_high_watermark(void **state) {
    finds(BUG_TRUNCATE_BY_HW, 1, RULES("R-2:", "R-3:", "R-4:", "R-5:"));
}
static void finds_divergence_that_is_not_looked_for(void **state) {
    finds(BUG_NO_DIVERGENCE, 1, RULES("R-2:", "R-3:", "R-4:", "R-5:"));
}
static void finds_a_skipped_epoch_check(void **state) {
    finds(BUG_NO_EPOCH_CHECK, 1, RULES("R-1:", "R-2:", "R-3:", "R-4:", "R-5:", "R-7:"));
}
static void finds_an_acknowledgement_before_the_flush(void **state) {
    finds(BUG_ACK_BEFORE_FLUSH, 1, RULES("R-5:"));
}
static void finds_an_absent_voter_counted(void **state) { finds(BUG_COUNT_ABSENT, 1, RULES("R-5:")); }
static void finds_a_damaged_voter_that_votes(void **state) {
    finds(BUG_NO_DOUBT, 1, RULES("R-1:", "R-2:", "R-3:", "R-7:"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(worlds_hold_the_rules),
        cmocka_unit_test(a_seed_is_replayed),
        cmocka_unit_test(finds_a_forgotten_vote),
        cmocka_unit_test(finds_an_answer_before_the_vote_is_durable),
        cmocka_unit_test(finds_truncation_by_high_watermark),
        cmocka_unit_test(finds_divergence_that_is_not_looked_for),
        cmocka_unit_test(finds_a_skipped_epoch_check),
        cmocka_unit_test(finds_an_acknowledgement_before_the_flush),
        cmocka_unit_test(finds_an_absent_voter_counted),
        cmocka_unit_test(finds_a_damaged_voter_that_votes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
