/* The memory that one user of the web process may take, and what connectors may take of a worker. */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/net/socket.h"
#include "services/connect/runtime/budget.h"
#include "services/host/budget.h"
#include "services/http/holders.h"

enum { MIB = 1 << 20 };

static void waiting_requests_leave_half_of_the_parsers_memory(void **state) {
    struct tenants all;
    struct web_budget budget = {.limit = 64 * MIB};
    tenants_init(&all);
    struct tenant *alice = tenant_hold(&all, "user alice", "::1"),
                  *bob = tenant_hold(&all, "user bob", "::1");

    int taken = 0;
    while (!budget_take(&budget, alice, MIB, 0)) taken++;
    assert_int_equal(taken, 32);
    assert_int_equal(budget_take(&budget, bob, 20 * MIB, 0), 0);
    budget_give(&budget, bob, 20 * MIB);
    budget_give(&budget, alice, 32 * MIB);

    /* A single request may be larger, and then others still have the reserve. */
    assert_int_equal(budget_take(&budget, alice, 57 * MIB, 0), OE_LIMIT);
    assert_int_equal(budget_take(&budget, alice, 56 * MIB, 0), 0);
    assert_int_equal(budget_take(&budget, alice, MIB, 0), OE_NOMEM);
    assert_int_equal(budget_take(&budget, bob, 3 * MIB, 0), 0);

    tenant_release(&all, alice);
    tenant_release(&all, bob);
    tenants_free(&all);
}

static void whoever_reads_nothing_is_disconnected_first(void **state) {
    enum { ANSWERS = 9 };
    struct tenants all;
    struct holders holders = {.limit = 8 * MIB};
    struct holder answers[ANSWERS] = {0};
    int ends[ANSWERS][2];
    tenants_init(&all);
    mutex_init(&holders.lock);

    /* Bob's answer is the oldest. */
    for (int i = 0; i < ANSWERS; i++) {
        assert_int_equal(socket_pair(ends[i]), 0);
        answers[i].tenant = tenant_hold(&all, i ? "user alice" : "user bob", "::1");
        holders_note(&holders, &answers[i], ends[i][0], MIB);
    }
    for (int i = 0; i < ANSWERS; i++) assert_int_equal(socket_peer_ended(ends[i][1]), i == 1);

    for (int i = 0; i < ANSWERS; i++) {
        holders_note(&holders, &answers[i], ends[i][0], 0);
        tenant_release(&all, answers[i].tenant);
        socket_close(ends[i][0]);
        socket_close(ends[i][1]);
    }
    tenants_free(&all);
}

/* Adds tasks to one connector until one is refused. */
static enum connect_shortage fill_worker(const struct connect_budget *budget, struct connect_load *load) {
    enum connect_shortage shortage;
    *load = (struct connect_load){1, 1};
    while (!(shortage = connect_budget_check(budget, load, &(struct connect_load){.tasks = 1})))
        load->tasks++;
    return shortage;
}

static void further_tasks_leave_room_for_other_connectors(void **state) {
    static const struct connect_budget budgets[] = {
        [CONNECT_LACKS_MEMORY] = {64 * MIB, INT_MAX, INT_MAX, 64},
        [CONNECT_LACKS_THREADS] = {INT64_C(1) << 40, 1000, INT_MAX, 64},
        [CONNECT_LACKS_DESCRIPTORS] = {INT64_C(1) << 40, INT_MAX, 1000, 64},
        [CONNECT_LACKS_CORES] = {INT64_C(1) << 40, INT_MAX, INT_MAX, 2},
    };
    for (enum connect_shortage lack = CONNECT_LACKS_MEMORY; lack < CONNECT_SHORTAGES; lack++) {
        struct connect_load load;
        assert_int_equal(fill_worker(&budgets[lack], &load), lack);
        assert_in_range(load.tasks, 100, 512);
        assert_int_equal(connect_budget_check(&budgets[lack], &load, &(struct connect_load){1, 1}),
                         CONNECT_FITS);
    }
}

static void idle_tasks_leave_the_memory_to_busy_ones(void **state) {
    const struct connect_budget budget = {1024 * MIB, INT_MAX, INT_MAX, 2};
    struct connect_load load = {.processes = 29, .tasks = 449};
    assert_true(connect_budget_batch_bytes(&budget, &load) < MIB);

    load.idle_tasks = 448;
    assert_true(connect_budget_batch_bytes(&budget, &load) > 4 * MIB);
    assert_true(connect_budget_buffer_bytes(&budget, &load, true) > 8 * MIB);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_requests_leave_half_of_the_parsers_memory),
        cmocka_unit_test(whoever_reads_nothing_is_disconnected_first),
        cmocka_unit_test(further_tasks_leave_room_for_other_connectors),
        cmocka_unit_test(idle_tasks_leave_the_memory_to_busy_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
