/* If a shortcut is late, another thread takes the loop for good, and the work ends as a job's would. */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/assert.h"
#include "base/io/loop.h"
#include "base/io/loop_watch.h"

enum { SHORTCUTS = 5, SECONDS = 20, SOON_NS = 1000 };
#define NEVER_NS (INT64_C(3600) * 1000000000)

struct story {
    struct loop *loop;
    struct loop_watch *watch;
    struct mail first, later;
    struct timer timer;
    struct shortcut shortcuts[SHORTCUTS];
    int n;
    int64_t limit_ns;
    void (*work)(struct shortcut *s);
    sem_t disk;
    bool declines;
    _Atomic int worked, lost;

    /* They belong to the loop. */
    int late, done, inside;
    bool later_came_first;
};

static struct story *the;

/* Checks that this thread has the loop, and no other one. */
static void look_alone(void) {
    ASSERT(loop_is_current(the->loop) && this_thread.own == the && ++the->inside == 1);
    usleep(100);
    ASSERT(--the->inside == 0);
}

static bool begin(struct shortcut *s, struct loop *l) {
    look_alone();
    if (the->declines) loop_stop(l);
    return !the->declines;
}

static void work_at_once(struct shortcut *s) {
    ASSERT(!this_thread.own);
    the->worked++;
}

static void wait_for_the_disk(struct shortcut *s) {
    while (sem_wait(&the->disk)) continue;
    the->lost += !loop_is_current(the->loop);
    the->worked++;
}

static void on_late(struct shortcut *s) {
    look_alone();
    the->late++;
}

static void on_done(struct mail *m) {
    if (this_thread.loop) look_alone(); /* otherwise it is the last mail */
    if (++the->done == the->n) loop_stop(the->loop);
}

static void take_shortcuts(struct mail *m) {
    for (int i = 0; i < the->n; i++) {
        the->shortcuts[i] = (struct shortcut){.begin = begin,
                                              .work = the->work,
                                              .late = on_late,
                                              .done.deliver = on_done,
                                              .limit_ns = the->limit_ns};
        loop_take_shortcut(the->loop, &the->shortcuts[i]);
    }
    ASSERT(!the->worked); /* not before this callback has returned */
}

static void play(struct story *s, void (*later)(struct mail *m)) {
    the = s;
    s->loop = loop_create();
    s->watch = loop_watch_create();
    sem_init(&s->disk, 0, 0);
    loop_put_under_watch(s->loop, s->watch, "successor", 0);
    loop_watch_start(s->watch);

    s->first.deliver = take_shortcuts;
    s->later.deliver = later;
    loop_post(s->loop, &s->first);
    loop_post(s->loop, &s->later);
    this_thread.own = s;
    alarm(SECONDS);
    loop_run(s->loop);
    alarm(0);
    assert_ptr_equal(this_thread.own, s);
    assert_false(loop_is_current(s->loop));
    this_thread.own = NULL;

    loop_watch_stop(s->watch);
    loop_destroy(s->loop);
    loop_watch_destroy(s->watch);
    sem_destroy(&s->disk);
}

static void note_order(struct mail *m) { the->later_came_first = !the->done; }

static void a_quick_shortcut_ends_before_the_next_callback(void **state) {
    struct story s = {.n = SHORTCUTS, .limit_ns = NEVER_NS, .work = work_at_once};
    play(&s, note_order);

    assert_int_equal(s.done, SHORTCUTS);
    assert_int_equal(s.late, 0);
    assert_false(s.later_came_first);
}

static void a_shortcut_that_is_taken_back_does_not_run(void **state) {
    struct story s = {.n = 1, .limit_ns = NEVER_NS, .work = work_at_once, .declines = true};
    play(&s, note_order);

    assert_int_equal(s.worked, 0);
    assert_int_equal(s.done, 0);
}

static void release_the_disk(void) {
    for (int i = 0; i < the->n; i++) sem_post(&the->disk);
}

static void on_timer(struct timer *t) {
    look_alone();
    release_the_disk();
}

static void release_by_a_timer(struct mail *m) {
    the->timer.on_due = on_timer;
    loop_timer_set(the->loop, &the->timer, loop_now(the->loop) + 1);
}

/* Only a later mail and a timer of the same loop end the waits. */
static void a_loop_continues_while_its_shortcuts_wait(void **state) {
    struct story s = {.n = SHORTCUTS, .limit_ns = SOON_NS, .work = wait_for_the_disk};
    play(&s, release_by_a_timer);

    assert_int_equal(s.late, SHORTCUTS);
    assert_int_equal(s.lost, SHORTCUTS);
    assert_int_equal(s.done, SHORTCUTS);
}

static void stop_first(struct mail *m) {
    loop_stop(the->loop);
    release_the_disk();
}

static void a_stop_waits_for_late_shortcuts(void **state) {
    struct story s = {.n = SHORTCUTS, .limit_ns = SOON_NS, .work = wait_for_the_disk};
    play(&s, stop_first);

    assert_int_equal(s.worked, SHORTCUTS);
    assert_int_equal(s.done, SHORTCUTS);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_quick_shortcut_ends_before_the_next_callback),
                                       cmocka_unit_test(a_shortcut_that_is_taken_back_does_not_run),
                                       cmocka_unit_test(a_loop_continues_while_its_shortcuts_wait),
                                       cmocka_unit_test(a_stop_waits_for_late_shortcuts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
