/* A crowd of descriptors that yield is served, and does not stand in the way of one that does not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/io/loop.h"

enum { CROWD = 600 };

static struct loop *loop;
static struct loop_fd crowd[CROWD], resident;
static int left, since_resident, longest_wait;

static void add_ready(struct loop_fd *f, void (*on_events)(struct loop_fd *, uint32_t), bool yields) {
    *f = (struct loop_fd){.on_events = on_events, .fd = eventfd(1, 0), .yields = yields};
    assert_int_equal(loop_add(loop, f, LOOP_READ), 0);
}

static void dismiss(struct loop_fd *f) {
    if (f->fd < 0) return;
    loop_remove(loop, f);
    close(f->fd);
    f->fd = -1;
    if (--left == 0) loop_stop(loop);
}

/* It takes the next one along, whose event the loop may have fetched already. */
static void on_crowd(struct loop_fd *f, uint32_t events) {
    assert_true(f->fd >= 0);
    since_resident++;
    dismiss(f);
    if ((f - crowd) % 10 == 0) dismiss(f + 1);
}

/* It reads nothing, so it is always ready. */
static void on_resident(struct loop_fd *f, uint32_t events) {
    if (since_resident > longest_wait) longest_wait = since_resident;
    since_resident = 0;
}

/* The most of the crowd that were served between two turns of the resident. */
static int wait_behind(bool yields) {
    loop = loop_create();
    left = CROWD;
    since_resident = longest_wait = 0;
    for (int i = 0; i < CROWD; i++) add_ready(&crowd[i], on_crowd, yields);
    add_ready(&resident, on_resident, false);
    loop_run(loop);
    on_resident(&resident, 0);
    loop_remove(loop, &resident);
    close(resident.fd);
    loop_destroy(loop);
    return longest_wait;
}

static void a_crowd_that_yields_goes_in_small_groups(void **state) {
    assert_in_range(wait_behind(false), CROWD / 2, CROWD);
    assert_in_range(wait_behind(true), 1, 32);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_crowd_that_yields_goes_in_small_groups)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
