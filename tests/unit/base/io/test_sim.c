/* The simulated machine: tasks and time, connections, power. Everything here takes no real time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/loop.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/process/process.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_net.h"
#include "base/io/thread.h"
#include "base/io/worker.h"

enum { PORT = 700, SECOND = 1000, SYNC_NS = 1000000, SKEW = 50 /* a fiftieth */ };

struct world {
    struct sim *sim;
    struct sim_disk *disk;
    struct sim_host *server, *client;
    struct mutex lock;
    struct cond changed;
    void *(*run)(void *arg);
    bool ended;
    int count, value;
    const char *why;
};

static void *run_client(void *arg) {
    struct world *w = arg;
    w->run(w);
    w->ended = true;
    sim_stop(w->sim);
    return NULL;
}

/* Runs a task on the client's host until it returns, while the server's task runs on its own host. */
static uint64_t play(uint64_t seed, void *(*client)(void *arg), void *(*server)(void *arg)) {
    struct sim_settings settings = {
        .seed = seed, .preempt = 4, .sync_ns = SYNC_NS, .skew_ppm = 1000000 / SKEW};
    struct world w = {.sim = sim_create(&settings)};
    w.disk = sim_disk_create(seed);
    w.server = sim_host_add(w.sim, "server", w.disk);
    w.client = sim_host_add(w.sim, "client", NULL);
    if (server) sim_host_start(w.server, "main", server, &w);
    w.run = client;
    sim_host_start(w.client, "main", run_client, &w);
    sim_run(w.sim);
    assert_true(w.ended);
    uint64_t hash = sim_hash(w.sim);
    sim_destroy(w.sim);
    sim_disk_destroy(w.disk);
    return hash;
}

/* ---- tasks and time ---- */

static void *add_often(void *arg) {
    struct world *w = arg;
    for (int i = 0; i < 1000; i++) {
        mutex_lock(&w->lock);
        int before = w->value;
        sim_may_yield();
        w->value = before + 1;
        mutex_unlock(&w->lock);
    }
    mutex_lock(&w->lock);
    w->count++;
    cond_signal(&w->changed);
    mutex_unlock(&w->lock);
    return NULL;
}

static void *tasks(void *arg) {
    struct world *w = arg;
    struct thread threads[3];
    mutex_init(&w->lock);
    cond_init(&w->changed);
    for (int i = 0; i < 3; i++) assert_int_equal(thread_start(&threads[i], "adder", 0, add_often, w), 0);
    mutex_lock(&w->lock);
    while (w->count < 3) cond_wait(&w->changed, &w->lock);
    assert_int_equal(w->value, 3000);
    int64_t until = clock_mono_ns() + INT64_C(3600) * 1000000000;
    assert_false(cond_wait_until(&w->changed, &w->lock, until)); /* an hour passes at once */
    assert_true(clock_mono_ns() >= until && clock_mono_ns() < until + 1000000);
    mutex_unlock(&w->lock);
    for (int i = 0; i < 3; i++) thread_join(&threads[i]);
    return NULL;
}

static void runs_follow_from_their_seeds(void **state) {
    uint64_t a = play(1, tasks, NULL);
    assert_int_equal(play(1, tasks, NULL), a);
    assert_int_not_equal(play(2, tasks, NULL), a);
}

struct errand {
    struct job job;
    struct loop *loop;
    int done;
};

static void work(struct job *j) {
    clock_sleep_ms(SECOND);
    ((struct errand *)j)->done++;
}

static void back(struct mail *m) {
    struct errand *e = container_of(m, struct errand, job.mail);
    e->done++;
    loop_stop(e->loop);
}

static void *loops(void *arg) {
    struct workers *workers = workers_create(2);
    struct errand e = {.loop = loop_create()};
    e.job = (struct job){.work = work, .reply_to = e.loop, .mail.deliver = back};
    int64_t before = clock_mono_ms();
    workers_submit(workers, &e.job);
    loop_run(e.loop);
    assert_int_equal(e.done, 2);
    assert_true(clock_mono_ms() - before >= SECOND);
    workers_destroy(workers);
    loop_destroy(e.loop);
    return NULL;
}

static void loops_and_workers_run_in_it(void **state) { play(3, loops, NULL); }

/* Counts how many jobs its thread has run. */
static void count_jobs(struct job *j) {
    this_thread.own = (void *)((intptr_t)this_thread.own + 1);
    ((struct errand *)j)->done = (int)(intptr_t)this_thread.own;
}

static void *jobs_far_apart(void *arg) {
    struct workers *workers = workers_create(2);
    struct errand first = {.job.work = count_jobs}, second = first;
    workers_submit(workers, &first.job);
    clock_sleep_ms(3600 * SECOND);
    workers_submit(workers, &second.job);
    workers_destroy(workers);
    assert_int_equal(second.done, 2);
    return NULL;
}

static void the_last_worker_stays(void **state) { play(4, jobs_far_apart, NULL); }

static void *keep_time(void *arg) {
    const struct world *w = arg;
    int64_t own = clock_mono_ns(), all = sim_now_ns(w->sim);
    clock_sleep_ms(1000 * SECOND);
    own = clock_mono_ns() - own;
    all = sim_now_ns(w->sim) - all;
    assert_true(own >= INT64_C(1000) * 1000000000);
    assert_true(own != all && llabs(own - all) <= all / SKEW);
    return NULL;
}

static void clocks_run_at_rates_of_their_own(void **state) {
    for (uint64_t seed = 1; seed < 20; seed++) play(seed, keep_time, NULL);
}

/* ---- connections ---- */

/* Echoes what it receives, one connection after another. Closes each when the peer does. */
static void *serve(void *arg) {
    int port = PORT;
    const char *why;
    int listener = socket_listen("", &port, 10, &why);
    assert_true(listener >= 0);
    for (;;) {
        struct socket_peer peer;
        char bytes[64];
        if (connect_wait(listener, false, SECOND)) continue;
        int fd = socket_accept(listener, &peer);
        for (ssize_t n; fd >= 0 && (n = socket_recv(fd, bytes, sizeof bytes)) != 0 && n != OE_CLOSED;) {
            if (n > 0) assert_int_equal(socket_send(fd, bytes, (size_t)n, false), n);
            if (n == OE_AGAIN) connect_wait(fd, false, SECOND);
        }
        if (fd >= 0) socket_close(fd);
    }
    return NULL;
}

/* Sends one byte and returns the size of the answer, 0 or an error; OE_TIMEOUT after a while. */
static ssize_t echo(int fd, int seconds) {
    char byte = 'x';
    ssize_t n = socket_send(fd, &byte, 1, false);
    if (n != 1) return n;
    if (connect_wait(fd, false, seconds * SECOND)) return OE_TIMEOUT;
    n = socket_recv(fd, &byte, 1);
    if (n == 1) assert_int_equal(byte, 'x');
    return n;
}

static int connect_to_server(struct world *w, int seconds) {
    return connect_to("server", PORT, seconds * SECOND, &w->why);
}

static void *talk(void *arg) {
    struct world *w = arg;
    clock_sleep_ms(10);
    assert_int_equal(connect_to("nobody", PORT, SECOND, &w->why), OE_NOTFOUND);
    assert_int_equal(connect_to("server", PORT + 1, SECOND, &w->why), OE_CLOSED);
    int fd = connect_to_server(w, 1);
    assert_true(fd >= 0);
    assert_int_equal(echo(fd, 1), 1);
    /* If one direction is blocked, nothing is lost: it arrives when the direction is open again. */
    sim_net_block(w->server, w->client, true);
    assert_int_equal(echo(fd, 5), OE_TIMEOUT);
    sim_net_heal(w->sim);
    assert_int_equal(connect_wait(fd, false, 10 * SECOND), 0);
    char byte;
    assert_int_equal(socket_recv(fd, &byte, 1), 1);
    sim_net_block(w->client, w->server, true);
    assert_int_equal(connect_to_server(w, 5), OE_TIMEOUT);
    sim_net_heal(w->sim);
    socket_close(fd);
    assert_int_equal(sim_host_sockets(w->client), 0);
    return NULL;
}

static void connections_wait_while_a_way_is_blocked(void **state) { play(4, talk, serve); }

/* Counts the bytes that come. */
static void *count(void *arg) {
    struct world *w = arg;
    int port = PORT, fd = OE_AGAIN;
    const char *why;
    int listener = socket_listen("", &port, 10, &why);
    for (;;) {
        struct socket_peer peer;
        char bytes[64];
        if (fd < 0) fd = socket_accept(listener, &peer);
        ssize_t n = fd < 0 ? 0 : socket_recv(fd, bytes, sizeof bytes);
        if (n > 0) w->count += (int)n;
        if (fd >= 0 && (n == 0 || n == OE_CLOSED)) {
            socket_close(fd);
            fd = OE_AGAIN;
        }
        connect_wait(fd < 0 ? listener : fd, false, SECOND);
    }
    return NULL;
}

/* Sends one byte while the direction is blocked, ends the connection or the process, and opens the direction.
 * What has arrived? */
static int send_and_end(struct world *w, void (*end)(int fd)) {
    int fd = connect_to_server(w, 1), before = w->count;
    assert_true(fd >= 0);
    sim_net_block(w->client, w->server, true);
    assert_int_equal(socket_send(fd, "x", 1, false), 1);
    clock_sleep_ms(SECOND);
    end(fd);
    clock_sleep_ms(SECOND);
    sim_net_heal(w->sim);
    clock_sleep_ms(60 * SECOND);
    return w->count - before;
}

static void *drop(void *arg) {
    struct world *w = arg;
    clock_sleep_ms(10);
    assert_int_equal(send_and_end(w, socket_close), 1);
    assert_int_equal(send_and_end(w, socket_drop), 0);
    return NULL;
}

static void what_is_dropped_never_arrives(void **state) { play(9, drop, count); }

static void *outlive(void *arg) {
    struct world *w = arg;
    clock_sleep_ms(10);
    int fd = connect_to_server(w, 1);
    assert_int_equal(echo(fd, 1), 1);
    sim_host_kill(w->server); /* the kernel closes a killed process's connections */
    assert_int_equal(connect_wait(fd, false, SECOND), 0);
    assert_true(socket_peer_gone(fd));
    socket_close(fd);
    assert_int_equal(connect_to_server(w, 1), OE_CLOSED);
    sim_host_start(w->server, "main", serve, w);
    clock_sleep_ms(10);
    fd = connect_to_server(w, 1);
    assert_int_equal(echo(fd, 1), 1);
    sim_host_power_off(w->server); /* a machine without power says nothing */
    assert_int_equal(echo(fd, 5), OE_TIMEOUT);
    assert_int_equal(connect_to_server(w, 5), OE_TIMEOUT);
    sim_host_power_on(w->server); /* then it does not know the connection */
    assert_int_equal(connect_wait(fd, false, 60 * SECOND), 0);
    char byte;
    assert_int_equal(socket_recv(fd, &byte, 1), OE_CLOSED);
    socket_close(fd);
    return NULL;
}

static void peers_learn_of_a_kill_and_not_of_a_power_cut(void **state) { play(5, outlive, serve); }

/* ---- disks and processes ---- */

static void *keep_a_file(void *arg) {
    struct file *f;
    assert_int_equal(fs_open(fs_real(), "/kept", FS_WRITE | FS_CREATE, &f), 0);
    assert_int_equal(file_pwrite(f, "safe", 4, 0), 0);
    assert_int_equal(file_datasync(f), 0);
    assert_int_equal(fs_sync_dir(fs_real(), "/"), 0);
    file_unref(f);
    assert_int_equal(fs_open(fs_real(), "/lost", FS_WRITE | FS_CREATE, &f), 0);
    file_unref(f);
    process_exit(7);
}

static void *look_for_files(void *arg) {
    struct world *w = arg;
    uint8_t *bytes;
    size_t n;
    assert_int_equal(fs_read_all(fs_real(), "/kept", 100, &bytes, &n), 0);
    assert_int_equal(n, 4);
    assert_memory_equal(bytes, "safe", 4);
    free(bytes);
    w->value = 1;
    return NULL;
}

static void *cut(void *arg) {
    struct world *w = arg;
    assert_true(sim_host_wait(w->server, -1));
    assert_int_equal(sim_host_status(w->server), 7);
    sim_host_power_off(w->server);
    sim_host_power_on(w->server);
    sim_host_start(w->server, "again", look_for_files, w);
    assert_true(sim_host_wait(w->server, SECOND));
    assert_int_equal(sim_host_status(w->server), 0);
    assert_int_equal(w->value, 1);
    return NULL;
}

static void a_power_cut_leaves_what_was_synced(void **state) {
    for (uint64_t seed = 1; seed < 20; seed++) play(seed, cut, keep_a_file);
}

static void *use_a_full_disk(void *arg) {
    const struct world *w = arg;
    struct file *f, *other;
    assert_int_equal(fs_open(fs_real(), "/there", FS_WRITE | FS_CREATE, &f), 0);
    assert_int_equal(file_pwrite(f, "before", 6, 0), 0);
    sim_disk_fill(w->disk, true);
    for (int i = 0; i < 3; i++) { /* as long as the disk is full */
        assert_int_equal(fs_open(fs_real(), "/new", FS_WRITE | FS_CREATE, &other), OE_NOSPC);
        assert_int_equal(file_pwrite(f, "more", 4, 6), OE_NOSPC);
        assert_int_equal(file_pwrite(f, "BEFORE", 6, 0), 0);
        assert_int_equal(file_datasync(f), 0);
    }
    assert_true(sim_disk_faulted(w->disk));
    sim_disk_fill(w->disk, false);
    assert_int_equal(file_pwrite(f, "more", 4, 6), 0);
    int64_t before = clock_mono_ns();
    sim_host_slow_disk(w->server, 100000, INT64_C(1000000000000));
    assert_int_equal(file_datasync(f), 0);
    assert_true(clock_mono_ns() - before >= 100000);
    file_unref(f);
    return NULL;
}

static void *wait_for_it(void *arg) {
    struct world *w = arg;
    assert_true(sim_host_wait(w->server, -1));
    assert_int_equal(sim_host_status(w->server), 0);
    return NULL;
}

static void disks_are_full_and_slow_for_a_while(void **state) { play(6, wait_for_it, use_a_full_disk); }

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(runs_follow_from_their_seeds),
        cmocka_unit_test(loops_and_workers_run_in_it),
        cmocka_unit_test(the_last_worker_stays),
        cmocka_unit_test(clocks_run_at_rates_of_their_own),
        cmocka_unit_test(connections_wait_while_a_way_is_blocked),
        cmocka_unit_test(what_is_dropped_never_arrives),
        cmocka_unit_test(peers_learn_of_a_kill_and_not_of_a_power_cut),
        cmocka_unit_test(a_power_cut_leaves_what_was_synced),
        cmocka_unit_test(disks_are_full_and_slow_for_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
