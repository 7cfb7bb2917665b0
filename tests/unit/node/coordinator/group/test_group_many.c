/* Requests that concern very many members at once. All groups share a thread, so each takes linear time;
 * quadratic time would be minutes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "api/join_group.h"
#include "api/leave_group.h"
#include "api/sync_group.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/coordinator/group/consumer/consumer.h"

enum { MANY = 200000, ID = 64 };

struct crowd {
    struct group_config config;
    struct group_shard *shard;
    struct shard_now now;
    struct shard_result result;
    struct arena arena; /* holds the requests */
    char (*ids)[ID];    /* the member ids of a classic group */
    int32_t ids_n, generation;
    char leader[ID];
};

/* The leader is told who the members are. */
static void on_reply(void *ctx, void *handle, const void *response) {
    struct crowd *c = ctx;
    const struct join_group_response *r = response;
    if (handle != c || !r->members_n) return;
    c->generation = r->generation_id;
    snprintf(c->leader, ID, "%.*s", (int)r->member_id.len, r->member_id.s);
    for (; c->ids_n < r->members_n; c->ids_n++)
        snprintf(c->ids[c->ids_n], ID, "%.*s", (int)r->members[c->ids_n].member_id.len,
                 r->members[c->ids_n].member_id.s);
}

static int begin(void **state) {
    struct crowd *c = xcalloc(1, sizeof *c);
    log_set_level(LOG_WARN);
    c->config = (struct group_config){.classic.max_session_timeout_ms = INT32_MAX,
                                      .classic.max_size = INT32_MAX,
                                      .consumer.max_size = INT32_MAX,
                                      .migration = MIGRATION_BIDIRECTIONAL};
    c->now = (struct shard_now){.mono = 1, .wall = 1};
    c->ids = xcalloc(MANY, ID);
    arena_init(&c->arena, 1 << 30);
    c->shard = group_shard_create(&c->config, 1, on_reply, c);
    group_shard_loaded(c->shard, c->now);
    *state = c;
    return 0;
}

static int end(void **state) {
    struct crowd *c = *state;
    group_shard_unload(c->shard, c->now);
    group_shard_free(c->shard);
    arena_free(&c->arena);
    free(c->ids);
    free(c);
    return 0;
}

static void step(struct crowd *c, enum group_api api, int16_t version, const void *request, void *handle) {
    struct group_event e = {.api = api,
                            .version = version,
                            .client_id = KSTR("c"),
                            .client_host = KSTR("/127.0.0.1"),
                            .request = request,
                            .handle = handle,
                            .arena = &c->arena};
    group_shard_step(c->shard, &e, c->now, &c->result);
}

/* Members with a regular expression each, as the log has them. */
static void load_members(struct crowd *c, struct kstr *ids) {
    struct shard_result r = {0};
    struct protocol range = {.name = KSTR("range")};
    c->shard->result = &r;
    for (int32_t i = 0; i < MANY; i++) {
        char *id = arena_printf(&c->arena, "member-%d", i);
        ids[i] = kstr_of(id);
        struct consumer_member m = consumer_member_new(ids[i]);
        m.regex = ids[i];
        record_consumer_member(c->shard, KSTR("g"), &m);
    }
    struct consumer_member classic = consumer_member_new(KSTR("classic"));
    classic.classic = true;
    classic.protocols = (struct protocols){&range, 1};
    record_consumer_member(c->shard, KSTR("g"), &classic);
    c->shard->result = NULL;
    for (int32_t i = 0; i < r.records_n; i++)
        assert_int_equal(group_shard_replay(c->shard, i, -1, r.records[i].key, r.records[i].value, c->now),
                         0);
}

/* All leave but one or, if only a member of the classic protocol is left, the group becomes classic. */
static void members_leave(void **state) {
    struct crowd *c = *state;
    struct kstr *ids = arena_calloc(&c->arena, MANY, sizeof *ids);
    struct leave_group_request q = {.group_id = KSTR("g"), .members_n = MANY - 1};
    load_members(c, ids);
    q.members = arena_calloc(&c->arena, MANY, sizeof *q.members);
    for (int32_t i = 0; i < MANY; i++)
        q.members[i] = (struct leave_group_request_member_identity){ids[i], KSTR_NULL, KSTR_NULL};
    step(c, GROUP_API_LEAVE, 5, &q, c);
    assert_int_equal(c->result.records_n, 4 * (MANY - 1) + 1); /* three of each, its expression; the epoch */
    q.members_n = MANY;
    step(c, GROUP_API_LEAVE, 5, &q, c);
    assert_non_null(c->shard->prepared);
    assert_int_equal(c->shard->prepared->members_n, 1);
}

static void leader_assigns(void **state) {
    struct crowd *c = *state;
    struct join_group_request_join_group_request_protocol range = {.name = KSTR("range")};
    struct join_group_request join;
    struct sync_group_request sync;
    join_group_request_init(&join);
    join.group_id = KSTR("g");
    join.protocol_type = KSTR("consumer");
    join.protocols = &range;
    join.protocols_n = 1;
    join.session_timeout_ms = join.rebalance_timeout_ms = 1000000;
    for (int32_t i = 0; i < MANY; i++) {
        step(c, GROUP_API_JOIN, 3, &join, c);
        group_shard_written(c->shard, c->result.after, 0, c->now);
    }
    while (!c->generation) {
        c->now.mono = group_shard_deadline(c->shard);
        assert_true(group_shard_tick(c->shard, c->now, &c->result));
    }
    assert_int_equal(c->ids_n, MANY);
    sync_group_request_init(&sync);
    sync.group_id = KSTR("g");
    sync.member_id = kstr_of(c->leader);
    sync.generation_id = c->generation;
    sync.assignments_n = MANY;
    sync.assignments = arena_calloc(&c->arena, MANY, sizeof *sync.assignments);
    for (int32_t i = 0; i < MANY; i++) sync.assignments[i].member_id = kstr_of(c->ids[i]);
    step(c, GROUP_API_SYNC, 5, &sync, c->ids);
    assert_int_equal(c->result.records_n, 1);
    group_shard_written(c->shard, c->result.after, 0, c->now);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {TEST(members_leave), TEST(leader_assigns)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
