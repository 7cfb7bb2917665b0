/* Share sessions: a late end of a session must not end the member's next one, and a connection must end
 * all of its sessions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/arena.h"
#include "kafka/wire/kerr.h"
#include "node/server/share_fetch/share_sessions.h"

enum { SLOTS = 3 };

static struct {
    struct share_sessions *sessions;
    struct arena arena;
    struct share_link *old, *new; /* the member's connections */
} t;

static int setup(void **state) {
    t.sessions = share_sessions_create(SLOTS, 10, 7);
    arena_init(&t.arena, 1 << 16);
    return 0;
}

/* Disconnects; returns the first session that must be ended, or 0. ended: ends and counts all of them. */
static int64_t disconnect(struct share_link **link, int *ended) {
    struct kstr group, member;
    int64_t session, first = 0;
    int32_t n;
    while (share_sessions_disconnect(t.sessions, link, &group, &member, &session)) {
        if (!first) first = session;
        if (ended && member.s) {
            free(share_sessions_end(t.sessions, group, member, session, &n));
            *ended += n > 0;
        }
        free((char *)(uintptr_t)group.s);
        free((char *)(uintptr_t)member.s);
    }
    assert_null(*link);
    return first;
}

static int teardown(void **state) {
    disconnect(&t.old, NULL);
    disconnect(&t.new, NULL);
    share_sessions_destroy(t.sessions);
    arena_free(&t.arena);
    return 0;
}

static int16_t fetch_as(const char *group, const char *member, int32_t epoch, struct share_link **link) {
    const struct share_item item = {.partition = 0};
    struct share_context c;
    assert_true(share_sessions_fetch(t.sessions, kstr_of(group), kstr_of(member), epoch, false, &item, 1,
                                     NULL, 0, link, &t.arena, &c));
    return c.error;
}

static int16_t fetch(int32_t epoch, struct share_link **link) {
    return fetch_as("group", "member", epoch, link);
}

static bool end(int64_t session) {
    int32_t n;
    struct share_item *items = share_sessions_end(t.sessions, KSTR("group"), KSTR("member"), session, &n);
    free(items);
    return items;
}

static void next_session_outlives_the_old_connection(void **state) {
    assert_int_equal(fetch(SHARE_EPOCH_FIRST, &t.old), 0);
    int64_t session = disconnect(&t.old, NULL);
    assert_int_equal(fetch(SHARE_EPOCH_FIRST, &t.new), 0);
    assert_false(end(session));
    assert_int_equal(fetch(1, &t.new), 0);
    assert_true(end(disconnect(&t.new, NULL)));
}

static void next_session_outlives_the_last_acknowledgement(void **state) {
    int64_t session;
    assert_int_equal(fetch(SHARE_EPOCH_FIRST, &t.old), 0);
    assert_int_equal(
        share_sessions_acknowledge(t.sessions, KSTR("group"), KSTR("member"), SHARE_EPOCH_LAST, &session), 0);
    assert_int_equal(fetch(SHARE_EPOCH_FIRST, &t.new), 0); /* while the acknowledgement is being written */
    assert_false(end(session));
    assert_int_equal(fetch(1, &t.new), 0);
}

/* Otherwise one client could take all the slots forever. */
static void all_sessions_of_a_connection_end_with_it(void **state) {
    for (int round = 0; round < 2; round++) {
        int ended = 0;
        assert_int_equal(fetch_as("g", "a", SHARE_EPOCH_FIRST, &t.old), 0);
        assert_int_equal(fetch_as("g", "b", SHARE_EPOCH_FIRST, &t.old), 0);
        assert_int_equal(fetch_as("h", "a", SHARE_EPOCH_FIRST, &t.old), 0);
        assert_int_equal(fetch_as("h", "c", SHARE_EPOCH_FIRST, &t.new), KERR_SHARE_SESSION_LIMIT_REACHED);
        disconnect(&t.old, &ended);
        assert_int_equal(ended, SLOTS);
        assert_true(share_sessions_group_empty(t.sessions, KSTR("g")));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(next_session_outlives_the_old_connection, setup, teardown),
        cmocka_unit_test_setup_teardown(next_session_outlives_the_last_acknowledgement, setup, teardown),
        cmocka_unit_test_setup_teardown(all_sessions_of_a_connection_end_with_it, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
