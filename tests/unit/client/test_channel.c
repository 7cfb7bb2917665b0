/* A channel on its own loop, talking to fake_node.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>
#include <dlfcn.h>
#include <malloc.h>
#include <netdb.h>

#include "client/channel.h"
#include "fake_node.h"
#include "base/io/clock.h"
#include "base/io/worker.h"

enum { CALLS = 5 };

static struct {
    struct server node;
    struct loop *loop;
    struct workers *workers;
    struct channel *channel;
    struct metadata_request request;
    struct channel_call calls[CALLS + 1];
    int outcome[CALLS + 1], order[CALLS + 1]; /* order: which calls ended, one after another */
    int done, stop_after, lost, brokers;
    bool again;
} t;

static struct {
    atomic_int asked;
    atomic_bool answers;
} names; /* the fake name server, which knows slow.test */

/* Replaces the system's function, and calls it for all other names. two.test has two addresses, and nobody
 * listens on the first. */
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                struct addrinfo **found) {
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (host && !strcmp(host, "slow.test")) {
        names.asked++;
        while (!names.answers) clock_sleep_ms(1);
        return EAI_AGAIN;
    }
    if (!host || strcmp(host, "two.test") != 0) return real(host, service, hints, found);
    assert_int_equal(real("127.0.0.2", service, hints, found), 0);
    return real("127.0.0.1", service, hints, &(*found)->ai_next);
}

static void done(struct channel_call *call, int err, struct reader *body) {
    int i = (int)(call - t.calls);
    t.outcome[i] = err;
    t.order[t.done++] = i;
    if (!err) {
        struct metadata_response r;
        struct arena a;
        arena_init(&a, 1 << 16);
        assert_int_equal(metadata_response_decode(&r, body, call->version, &a), 0);
        assert_int_equal(reader_left(body), 0);
        t.brokers += r.brokers_n == 1 && r.brokers[0].node_id == 7;
        arena_free(&a);
    }
    if (t.again) { /* call again from within the callback */
        t.again = false;
        channel_send(t.channel, &t.calls[CALLS]);
    }
    if (t.done == t.stop_after) loop_stop(t.loop);
}

static void lost(void *ctx) {
    assert_ptr_equal(ctx, &t);
    t.lost++;
}

static void open_with(enum manner manner, const char *host, size_t max_response, int silence_ms) {
    struct client_address to = {.port = 1};
    memset(&t, 0, sizeof t);
    start(&t.node, manner);
    t.loop = loop_create();
    t.workers = workers_create(1);
    to.port = t.node.port;
    snprintf(to.host, sizeof to.host, "%s", host);
    struct channel_options o = {.loop = t.loop,
                                .workers = t.workers,
                                .client_id = "test",
                                .max_response = max_response,
                                .silence_ms = silence_ms,
                                .connect_ms = 2000,
                                .backoff_ms = 20,
                                .backoff_max_ms = 100,
                                .lost = lost,
                                .ctx = &t};
    t.channel = channel_create(&o, &to);
    metadata_request_init(&t.request);
    for (int i = 0; i <= CALLS; i++)
        t.calls[i] = (struct channel_call){.key = API_METADATA,
                                           .at_most = -1,
                                           .request = &t.request,
                                           .deadline_ms = clock_mono_ms() + 5000,
                                           .done = done};
}

static void open_channel(enum manner manner, const char *host) { open_with(manner, host, 1 << 16, 0); }

/* Runs until n more calls have ended. */
static void run(int n) {
    t.stop_after = t.done + n;
    loop_run(t.loop);
}

static void close_channel(void) {
    channel_destroy(t.channel);
    workers_destroy(t.workers);
    while (loop_deliver(t.loop)) continue;
    loop_destroy(t.loop);
    stop(&t.node);
}

static void sends_in_order(void **state) {
    open_channel(POLITE, "127.0.0.1");
    for (int i = 0; i < CALLS; i++) channel_send(t.channel, &t.calls[i]);
    t.again = true;
    run(CALLS + 1);
    for (int i = 0; i <= CALLS; i++) {
        assert_int_equal(t.outcome[i], 0);
        assert_int_equal(t.order[i], i);
        assert_int_equal(t.calls[i].version, 9); /* the highest version of the node */
    }
    assert_int_equal(t.brokers, CALLS + 1);
    assert_int_equal(t.node.connections, 1);
    close_channel();
    assert_int_equal(t.lost, 0); /* the caller destroyed the channel, so it is not told */
}

static void looks_up_names(void **state) {
    open_channel(OLD_VERSIONS, "localhost");
    t.calls[0].at_most = 4;
    channel_send(t.channel, &t.calls[0]);
    run(1);
    assert_int_equal(t.outcome[0], 0);
    assert_int_equal(t.calls[0].version, 4);
    assert_int_equal(t.node.requests[API_API_VERSIONS], 2);
    close_channel();
}

static void tries_each_address(void **state) {
    open_channel(POLITE, "two.test");
    for (int i = 0; i < 2; i++) {
        channel_send(t.channel, &t.calls[i]);
        run(1);
    }
    assert_int_equal(t.outcome[0], OE_CLOSED);
    assert_int_equal(t.outcome[1], 0);
    close_channel();
}

/* Attempts to connect are more frequent than a dead name server's time-outs, but must not occupy all
 * workers. */
static void looks_up_once_at_a_time(void **state) {
    open_channel(POLITE, "slow.test");
    for (int i = 0; i < 3; i++) {
        t.calls[i].deadline_ms = clock_mono_ms() + 60; /* longer than the back-off */
        channel_send(t.channel, &t.calls[i]);
        run(1);
        assert_int_equal(t.outcome[i], OE_TIMEOUT);
        channel_reset(t.channel);
    }
    names.answers = true;
    close_channel();
    assert_int_equal(names.asked, 1);
}

static void destroyed_while_it_looks_up(void **state) {
    names.answers = false;
    open_channel(POLITE, "slow.test");
    t.calls[0].deadline_ms = clock_mono_ms() + 1;
    channel_send(t.channel, &t.calls[0]);
    run(1);
    assert_non_null(strstr(channel_why(t.channel), "slow.test:")); /* the reason has the address */
    names.answers = true;
    close_channel();
    assert_int_equal(t.done, 1);
}

/* Only the unknown request fails. */
static void refuses_what_the_node_does_not_know(void **state) {
    open_channel(POLITE, "127.0.0.1");
    t.calls[0].key = API_FETCH_SNAPSHOT;
    t.request.topics_n = -1;
    t.calls[1].at_most = 0; /* in this version topics cannot be null */
    t.calls[3].at_least = 1000;
    for (int i = 0; i < 4; i++) channel_send(t.channel, &t.calls[i]);
    run(4);
    assert_int_equal(t.outcome[0], OE_UNSUPPORTED);
    assert_int_equal(t.outcome[1], OE_INVALID);
    assert_int_equal(t.outcome[2], 0);
    assert_int_equal(t.outcome[3], OE_UNSUPPORTED);
    channel_send(t.channel, &t.calls[0]);
    assert_int_equal(t.done, 4); /* the callback does not run within the call */
    run(1);
    assert_int_equal(t.outcome[0], OE_UNSUPPORTED);
    assert_int_equal(t.lost, 0);
    close_channel();
}

static void fails_all_when_the_node_closes(void **state) {
    open_channel(CLOSES_ONCE, "127.0.0.1");
    for (int i = 0; i < 3; i++) channel_send(t.channel, &t.calls[i]);
    run(3);
    for (int i = 0; i < 3; i++) assert_int_equal(t.outcome[i], OE_CLOSED);
    assert_non_null(strstr(channel_why(t.channel), "closed the connection"));
    channel_send(t.channel, &t.calls[3]); /* connects again, after the back-off */
    run(1);
    assert_int_equal(t.outcome[3], 0);
    assert_int_equal(t.lost, 1);
    assert_int_equal(t.node.connections, 2);
    close_channel();
}

static void nobody_listens(void **state) {
    open_channel(POLITE, "127.0.0.1");
    stop(&t.node);
    int64_t before = clock_mono_ms();
    for (int i = 0; i < 3; i++) {
        channel_send(t.channel, &t.calls[i]);
        run(1);
        assert_int_equal(t.outcome[i], OE_CLOSED);
    }
    assert_true(clock_mono_ms() - before >= 20 + 40); /* two pauses between three attempts */
    assert_int_equal(t.lost, 0);                      /* the connection was never open */
    start(&t.node, POLITE);
    close_channel();
}

static void silence_ends_the_connection(void **state) {
    open_channel(POLITE, "127.0.0.1");
    channel_send(t.channel, &t.calls[0]);
    run(1);
    t.node.manner = SILENT;
    t.calls[1].deadline_ms = clock_mono_ms() + 50;
    channel_send(t.channel, &t.calls[1]);
    channel_send(t.channel, &t.calls[2]); /* queued after the others, with a later deadline */
    run(2);
    assert_int_equal(t.outcome[1], OE_TIMEOUT);
    assert_int_equal(t.outcome[2], OE_CLOSED);
    assert_int_equal(t.lost, 1);
    close_channel();
}

static void waits_no_longer_than_asked(void **state) {
    open_channel(SILENT, "127.0.0.1"); /* this node does not even answer ApiVersions */
    t.calls[0].deadline_ms = clock_mono_ms() + 30;
    channel_send(t.channel, &t.calls[0]);
    run(1);
    assert_int_equal(t.outcome[0], OE_TIMEOUT);
    close_channel();
}

/* A large response over a slow network does not count as silence. */
static void what_comes_in_is_waited_for(void **state) {
    open_with(SLOW, "127.0.0.1", 1 << 16, 5000);
    t.calls[0].deadline_ms = clock_mono_ms() + 20; /* the response has more than 40 bytes */
    channel_send(t.channel, &t.calls[0]);
    run(1);
    assert_int_equal(t.outcome[0], 0);
    close_channel();
}

/* A peer that only announces a large response costs no memory. */
static void memory_follows_what_has_come(void **state) {
    open_with(HUGE_FRAME, "127.0.0.1", INT32_MAX, 20);
    size_t before = mallinfo2().hblkhd;
    t.calls[0].deadline_ms = clock_mono_ms() + 50;
    channel_send(t.channel, &t.calls[0]);
    run(1);
    assert_int_equal(t.outcome[0], OE_TIMEOUT);
    assert_true(mallinfo2().hblkhd - before < 64 << 20);
    close_channel();
}

static void distrusts(void **state) {
    static const enum manner manners[] = {WRONG_CORRELATION, HUGE_FRAME};
    for (int i = 0; i < 2; i++) {
        open_channel(manners[i], "127.0.0.1");
        channel_send(t.channel, &t.calls[0]);
        run(1);
        assert_int_equal(t.outcome[0], OE_CLOSED);
        close_channel();
    }
}

static void destroyed_with_calls(void **state) {
    open_channel(SILENT, "127.0.0.1");
    channel_send(t.channel, &t.calls[0]);
    channel_send(t.channel, &t.calls[1]);
    close_channel();
    assert_int_equal(t.done, 2);
    assert_int_equal(t.outcome[0], OE_CLOSED);
    assert_int_equal(t.outcome[1], OE_CLOSED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sends_in_order),
        cmocka_unit_test(looks_up_names),
        cmocka_unit_test(tries_each_address),
        cmocka_unit_test(looks_up_once_at_a_time),
        cmocka_unit_test(destroyed_while_it_looks_up),
        cmocka_unit_test(refuses_what_the_node_does_not_know),
        cmocka_unit_test(fails_all_when_the_node_closes),
        cmocka_unit_test(nobody_listens),
        cmocka_unit_test(silence_ends_the_connection),
        cmocka_unit_test(waits_no_longer_than_asked),
        cmocka_unit_test(what_comes_in_is_waited_for),
        cmocka_unit_test(memory_follows_what_has_come),
        cmocka_unit_test(distrusts),
        cmocka_unit_test(destroyed_with_calls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
