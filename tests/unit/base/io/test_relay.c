/* If a loop's thread waits, another thread continues with the loop, and only one thread has it at a time. */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/loop.h"
#include "base/io/loop_turns.h"
#include "base/io/relay.h"
#include "base/io/thread.h"

enum { WAITERS = 5 };

struct story {
    struct loop *loop;
    struct mail mails[WAITERS + 1];
    sem_t go_on;
    void (*step)(const char *path);
    const char *path;
    bool was_handed_over;
    uint64_t callback;
    sem_t may_end;
    int waiting, done, inside, turns; /* belong to the loop: only the thread that has it changes them */
};

static struct story *the_story;

static void *run_help(void *arg) {
    struct story *s = arg;
    loop_help(s->loop);
    loop_helped(s->loop);
    return NULL;
}
static int help(void *arg) { return thread_start_detached("help", 0, run_help, arg); }

/* Checks that no other thread is in the loop. */
static void look_alone(struct story *s) {
    ASSERT(++s->inside == 1);
    usleep(100);
    ASSERT(--s->inside == 0);
}

/* Waits for something that only a later callback of the same loop does. */
static void wait_for_the_last(struct mail *m) {
    struct story *s = the_story;
    look_alone(s);
    s->waiting++;
    uint32_t left = loop_leave(s->loop);
    while (sem_wait(&s->go_on)) continue;
    loop_return(s->loop, left);
    look_alone(s);
    if (++s->done == WAITERS) loop_stop(s->loop);
}

static void release_all(struct mail *m) {
    struct story *s = the_story;
    look_alone(s);
    ASSERT(s->waiting == WAITERS && loop_is_shared(s->loop));
    for (int i = 0; i < WAITERS; i++) sem_post(&s->go_on);
}

static void a_loop_goes_on_while_its_threads_wait(void **state) {
    for (int round = 0; round < 3; round++) {
        struct story s = {.loop = loop_create()};
        struct relay_watch *watch = relay_watch_create();
        the_story = &s;
        sem_init(&s.go_on, 0, 0);
        loop_share(s.loop, watch, help, &s);
        relay_watch_start(watch);
        for (int i = 0; i <= WAITERS; i++) {
            s.mails[i].deliver = i < WAITERS ? wait_for_the_last : release_all;
            loop_post(s.loop, &s.mails[i]);
        }
        alarm(20);
        loop_run(s.loop); /* without help it would wait forever */
        alarm(0);
        assert_int_equal(s.done, WAITERS);
        assert_false(loop_is_shared(s.loop));
        relay_watch_stop(watch);
        loop_destroy(s.loop);
        relay_watch_destroy(watch);
        sem_destroy(&s.go_on);
    }
}

/* A busy loop sets an alarm for its next timer. That becomes due together with a descriptor, whose callback
 * waits for the timer after it. So another thread takes over before the alarm's event is handled. */
enum { BUSY_TURNS = 40, TIMER_MS = 200 };

static void on_readable(struct loop_fd *f, uint32_t events) {
    struct story *s = the_story;
    if (++s->turns == BUSY_TURNS) usleep(2 * TIMER_MS * 1000);
    if (s->turns <= BUSY_TURNS) return;

    loop_remove(s->loop, f);
    uint32_t left = loop_leave(s->loop);
    while (sem_wait(&s->go_on)) continue;
    loop_return(s->loop, left);
    loop_stop(s->loop);
}

static void on_timer(struct timer *t) {
    struct story *s = the_story;
    if (++s->done == 2)
        sem_post(&s->go_on);
    else
        loop_timer_set(s->loop, t, clock_mono_ms() + TIMER_MS);
}

static void timers_fire_after_a_takeover(void **state) {
    struct story s = {.loop = loop_create()};
    struct relay_watch *watch = relay_watch_create();
    the_story = &s;
    sem_init(&s.go_on, 0, 0);
    relay_watch_start(watch);
    loop_share(s.loop, watch, help, &s);

    struct loop_fd always = {.fd = eventfd(1, 0), .on_events = on_readable};
    struct timer timer = {.on_due = on_timer};
    assert_int_equal(loop_add(s.loop, &always, LOOP_READ), 0);
    loop_timer_set(s.loop, &timer, clock_mono_ms() + TIMER_MS);
    alarm(20);
    loop_run(s.loop);
    alarm(0);
    assert_int_equal(s.done, 2);

    relay_watch_stop(watch);
    loop_destroy(s.loop);
    relay_watch_destroy(watch);
    sem_destroy(&s.go_on);
    close(always.fd);
}

/* ---- without the watch ---- */

static void take_step(struct mail *m) {
    struct story *s = the_story;
    uint32_t left = loop_leave(s->loop);
    s->step(s->path);

    s->was_handed_over = loop_is_shared(s->loop);
    while (s->was_handed_over && sem_wait(&s->go_on)) continue;
    loop_return(s->loop, left);
    loop_stop(s->loop);
}

static void release_one(struct mail *m) { sem_post(&the_story->go_on); }

/* Does another thread go on with the loop because of this step? *stall_ns may be NULL. */
static bool hands_over(void (*step)(const char *path), const char *path, int64_t *stall_ns) {
    struct story s = {.loop = loop_create(), .step = step, .path = path};
    struct relay_watch *watch = relay_watch_create();
    the_story = &s;
    sem_init(&s.go_on, 0, 0);
    loop_share(s.loop, watch, help, &s);

    s.mails[0].deliver = take_step;
    s.mails[1].deliver = release_one;
    for (int i = 0; i < 2; i++) loop_post(s.loop, &s.mails[i]);
    alarm(20);
    loop_run(s.loop);
    alarm(0);

    if (stall_ns) *stall_ns = loop_longest_stall_ns(s.loop);
    loop_destroy(s.loop);
    relay_watch_destroy(watch);
    sem_destroy(&s.go_on);
    return s.was_handed_over;
}

static void do_nothing(const char *path) {}
static void delete_file(const char *path) { ASSERT(!fs_unlink(fs_real(), path)); }
static void sync_file(const char *path) { ASSERT(!fs_sync_file(fs_real(), path)); }
static void rename_file(const char *path) { ASSERT(!fs_rename(fs_real(), path, path)); }
static void make_folder(const char *path) { ASSERT(!fs_mkdir(fs_real(), path)); }
static void delete_folder(const char *path) { ASSERT(!fs_rmdir(fs_real(), path)); }

static void create_file(const char *path) {
    struct file *f;
    ASSERT(!fs_open(fs_real(), path, FS_WRITE | FS_CREATE, &f));
    file_unref(f);
}

static void what_needs_the_disk_hands_the_loop_over(void **state) {
    char path[] = "/tmp/ottla-relay-XXXXXX";
    assert_non_null(mkdtemp(path));

    void (*steps[])(const char *) = {delete_folder, create_file, sync_file,    rename_file,
                                     delete_file,   make_folder, delete_folder};
    assert_false(hands_over(do_nothing, path, NULL));
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) assert_true(hands_over(steps[i], path, NULL));
}

static void hand_over_late(const char *path) {
    clock_sleep_ms(5);
    relay_hand_over();
}

static void a_stall_is_measured(void **state) {
    int64_t stall_ns;
    assert_true(hands_over(hand_over_late, NULL, &stall_ns));
    assert_true(stall_ns >= 5000000);
}

/* ---- what shortens the alarm ---- */

enum { LATE_NS = 5000000, HOUR_MS = 3600000 };

static bool has_stalled;

static void look_for_stall(void) { has_stalled = this_thread.relay->stalled_ns != 0; }

static void end_late(const char *path) {
    relay_check_stall(relay_left_ns() - LATE_NS);
    look_for_stall();
}

static void end_in_time(const char *path) {
    relay_check_stall(relay_left_ns() + HOUR_MS * INT64_C(1000000));
    look_for_stall();
}

static void hand_over_and_end_late(const char *path) {
    relay_hand_over();
    end_late(path);
}

static void only_an_unforeseen_wait_is_a_stall(void **state) {
    hands_over(end_late, NULL, NULL);
    assert_true(has_stalled);

    hands_over(end_in_time, NULL, NULL);
    assert_false(has_stalled);
    hands_over(hand_over_and_end_late, NULL, NULL);
    assert_false(has_stalled);
}

/* ---- frequent handovers ---- */

static struct relay_watch *begin_story(struct story *s) {
    struct relay_watch *watch = relay_watch_create();
    *s = (struct story){.loop = loop_create()};
    the_story = s;
    sem_init(&s->go_on, 0, 0);
    sem_init(&s->may_end, 0, 0);
    loop_share(s->loop, watch, help, s);
    alarm(20);
    return watch;
}

static void end_story(struct story *s, struct relay_watch *watch) {
    alarm(0);
    loop_destroy(s->loop);
    relay_watch_destroy(watch);
    sem_destroy(&s->go_on);
    sem_destroy(&s->may_end);
}

static void post(int index, void (*deliver)(struct mail *m)) {
    the_story->mails[index].deliver = deliver;
    loop_post(the_story->loop, &the_story->mails[index]);
}

static void wait_off_loop(sem_t *event) {
    uint32_t left = loop_hand_over_if(the_story->loop, true);
    while (sem_wait(event)) continue;
    loop_return(the_story->loop, left);
}

static void hand_over_each_event(struct loop_fd *f, uint32_t events) {
    if (++the_story->waiting == WAITERS) loop_remove(the_story->loop, f);
    wait_off_loop(&the_story->go_on);
}

static void count_timer(struct timer *t) { the_story->done++; }

static void release_and_stop(struct mail *m) {
    for (int i = 0; i < WAITERS; i++) sem_post(&the_story->go_on);
    loop_stop(the_story->loop);
}

static void timers_and_mail_come_before_new_events(void **state) {
    struct story s;
    struct relay_watch *watch = begin_story(&s);
    struct loop_fd always = {.fd = eventfd(1, 0), .on_events = hand_over_each_event};
    struct timer timer = {.on_due = count_timer};

    assert_int_equal(loop_add(s.loop, &always, LOOP_READ), 0);
    loop_timer_set(s.loop, &timer, 0);
    post(0, release_and_stop);
    loop_run(s.loop);

    assert_int_equal(s.waiting, 1);
    assert_int_equal(s.done, 1);
    end_story(&s, watch);
    close(always.fd);
}

static void look_back(struct mail *m) {
    struct story *s = the_story;
    ASSERT(loop_is_shared(s->loop) && !loop_defer(s->loop, s->callback, m));
    sem_post(&s->may_end);
    loop_stop(s->loop);
}

static void run_earlier(struct mail *m) { wait_off_loop(&the_story->go_on); }

static void run_later(struct mail *m) {
    struct story *s = the_story;
    s->callback = loop_latest_callback(s->loop);
    s->mails[2].deliver = look_back;
    ASSERT(loop_defer(s->loop, s->callback, &s->mails[2]));
    sem_post(&s->go_on);
    wait_off_loop(&s->may_end);
}

static void earlier_callbacks_end_while_a_later_one_is_away(void **state) {
    struct story s;
    struct relay_watch *watch = begin_story(&s);
    post(0, run_earlier);
    post(1, run_later);
    loop_run(s.loop);
    end_story(&s, watch);
}

static void stop_and_look(struct mail *m) {
    look_for_stall();
    loop_stop(the_story->loop);
}

static void keep_the_loop(struct mail *m) {
    clock_sleep_ms(5);
    post(1, stop_and_look); /* for the next iteration */
}

static void a_long_iteration_is_no_stall(void **state) {
    struct story s;
    struct relay_watch *watch = begin_story(&s);
    post(0, keep_the_loop);
    loop_run(s.loop);

    assert_false(has_stalled);
    end_story(&s, watch);
}

static void wait_for_takeover(struct mail *m) {
    struct story *s = the_story;
    post(1, release_one);
    uint32_t left = loop_leave(s->loop);
    while (sem_wait(&s->go_on)) continue;
    loop_return(s->loop, left);
    stop_and_look(m);
}

static void a_takeover_by_the_watch_is_a_stall(void **state) {
    struct story s;
    struct relay_watch *watch = begin_story(&s);
    relay_watch_start(watch);
    post(0, wait_for_takeover);
    loop_run(s.loop);

    assert_true(has_stalled);
    relay_watch_stop(watch);
    end_story(&s, watch);
}

static void outlast_the_alarm(const char *path) { clock_sleep_ms(200); }

/* A thread that took over then would still use the loop when it is destroyed. */
static void nobody_takes_over_during_the_last_mail(void **state) {
    struct story s;
    struct relay_watch *watch = begin_story(&s);
    relay_watch_start(watch);
    s.step = outlast_the_alarm;

    loop_stop(s.loop);
    post(0, take_step);
    post(1, release_one);
    loop_run(s.loop);

    assert_false(s.was_handed_over);
    relay_watch_stop(watch);
    end_story(&s, watch);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_loop_goes_on_while_its_threads_wait),
                                       cmocka_unit_test(timers_fire_after_a_takeover),
                                       cmocka_unit_test(what_needs_the_disk_hands_the_loop_over),
                                       cmocka_unit_test(a_stall_is_measured),
                                       cmocka_unit_test(only_an_unforeseen_wait_is_a_stall),
                                       cmocka_unit_test(a_long_iteration_is_no_stall),
                                       cmocka_unit_test(a_takeover_by_the_watch_is_a_stall),
                                       cmocka_unit_test(timers_and_mail_come_before_new_events),
                                       cmocka_unit_test(earlier_callbacks_end_while_a_later_one_is_away),
                                       cmocka_unit_test(nobody_takes_over_during_the_last_mail)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
