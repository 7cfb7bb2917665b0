/* The order in which the control thread carries out waiting requests, and how many in one round. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/io/clock.h"
#include "node/server/control/backlog.h"

enum { MANY = 1000 };

struct letter {
    struct mail mail;
    int *delivered; /* so far, of all */
    int place;      /* 1: the first; 0: not delivered */
    int takes_ms;
};

static void deliver(struct mail *m) {
    struct letter *l = (struct letter *)m;
    l->place = ++*l->delivered;
    if (l->takes_ms) clock_sleep_ms(l->takes_ms);
}

static void add(struct backlog *b, enum backlog_kind kind, struct letter *l, int *delivered) {
    *l = (struct letter){.mail.deliver = deliver, .delivered = delivered};
    backlog_add(b, kind, &l->mail);
}

static void a_heartbeat_does_not_wait_for_a_crowd(void **state) {
    static struct letter fetches[MANY], changes[MANY];
    struct letter heartbeat;
    struct backlog b = {0};
    int delivered = 0;
    for (int i = 0; i < MANY; i++) add(&b, BACKLOG_OBSERVERS, &fetches[i], &delivered);
    for (int i = 0; i < MANY; i++) add(&b, BACKLOG_OTHERS, &changes[i], &delivered);

    backlog_deliver_some(&b);
    int before = delivered;
    assert_in_range(before, 1, MANY / 2); /* the loop has its turn in between */

    add(&b, BACKLOG_SESSIONS, &heartbeat, &delivered);
    while (b.waiting) backlog_deliver_some(&b);
    assert_in_range(heartbeat.place, before + 1, before + BACKLOG_KINDS);
    for (int i = 1; i < MANY; i++) {
        assert_true(fetches[i - 1].place < changes[i - 1].place);
        assert_true(changes[i - 1].place < fetches[i].place);
    }
}

static void a_long_request_ends_the_round(void **state) {
    struct letter slow, next, late;
    struct backlog b = {0};
    int delivered = 0;
    add(&b, BACKLOG_OTHERS, &slow, &delivered);
    add(&b, BACKLOG_OTHERS, &next, &delivered);
    slow.takes_ms = 10;

    backlog_deliver_some(&b);
    assert_int_equal(delivered, 1);

    /* When the node stops, nothing is left waiting. */
    backlog_close(&b);
    add(&b, BACKLOG_OTHERS, &late, &delivered);
    assert_int_equal(next.place, 2);
    assert_int_equal(late.place, 3);
}

/* */
static void only_observers_are_served_while_decisions_wait(void **state) {
    struct letter heartbeat, change, fetch;
    struct backlog b = {.only_observers = true};
    int delivered = 0;
    add(&b, BACKLOG_SESSIONS, &heartbeat, &delivered);
    add(&b, BACKLOG_OTHERS, &change, &delivered);
    add(&b, BACKLOG_OBSERVERS, &fetch, &delivered);

    while (backlog_is_ready(&b)) backlog_deliver_some(&b);
    assert_int_equal(fetch.place, 1);
    assert_int_equal(delivered, 1);

    b.only_observers = false;
    while (backlog_is_ready(&b)) backlog_deliver_some(&b);
    assert_int_equal(delivered, 3);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_heartbeat_does_not_wait_for_a_crowd),
        cmocka_unit_test(a_long_request_ends_the_round),
        cmocka_unit_test(only_observers_are_served_while_decisions_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
