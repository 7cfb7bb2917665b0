#include "client/balance/lock.h"

#include <stdio.h>

#include "api/heartbeat.h"
#include "api/join_group.h"
#include "api/sync_group.h"
#include "base/io/clock.h"
#include "client/consumer/member.h"
#include "kafka/wire/kerr.h"

enum { SESSION_MIN_MS = 10000, SESSION_MAX_MS = 300000, JOIN_ATTEMPTS = 3 };

static int16_t join_error(const void *r) { return ((const struct join_group_response *)r)->error_code; }
static int16_t sync_error(const void *r) { return ((const struct sync_group_response *)r)->error_code; }
static int16_t heartbeat_error(const void *r) { return ((const struct heartbeat_response *)r)->error_code; }

static int session_ms(const struct admin *a) {
    if (a->timeout_ms < SESSION_MIN_MS) return SESSION_MIN_MS;
    return a->timeout_ms < SESSION_MAX_MS ? a->timeout_ms : SESSION_MAX_MS;
}

static int send_to_group(struct admin *a, int16_t key, const void *request, void *response,
                         int16_t (*error)(const void *)) {
    struct client_call call = {.key = key,
                               .target = CLIENT_GROUP,
                               .name = BALANCE_GROUP,
                               .request = request,
                               .response = response,
                               .timeout_ms = session_ms(a),
                               .arena = &a->arena,
                               .error = error};
    return admin_call(a, &call);
}

static int join_group(struct admin *a, struct balance_lock *lock, struct join_group_response *r) {
    struct join_group_request_join_group_request_protocol protocol = {.name = kstr_of(lock->protocol)};
    struct join_group_request q;
    join_group_request_init(&q);
    q.group_id = q.protocol_type = KSTR(BALANCE_GROUP);
    q.session_timeout_ms = q.rebalance_timeout_ms = session_ms(a);
    q.protocols = &protocol;
    q.protocols_n = 1;

    /* At worst: an expired id is refused, a new one is handed out (KIP-394), and that one joins. */
    for (int attempt = 0; attempt < JOIN_ATTEMPTS; attempt++) {
        q.member_id = kstr_of(lock->member);
        if (send_to_group(a, API_JOIN_GROUP, &q, r, join_error)) return ADMIN_FAILED;

        if (r->error_code == KERR_UNKNOWN_MEMBER_ID) {
            lock->member[0] = 0;
            continue;
        }
        if (r->member_id.len > 0)
            snprintf(lock->member, sizeof lock->member, "%s", admin_cstr(a, r->member_id));
        if (r->error_code != KERR_MEMBER_ID_REQUIRED) break;
    }
    return 0;
}

int balance_lock_try(struct admin *a, struct balance_lock *lock) {
    if (!lock->protocol[0])
        snprintf(lock->protocol, sizeof lock->protocol, "%016llx", (unsigned long long)clock_entropy());
    lock->is_held = false;

    struct join_group_response joined = {0};
    if (join_group(a, lock, &joined)) return ADMIN_FAILED;
    if (joined.error_code == KERR_INCONSISTENT_GROUP_PROTOCOL) {
        balance_lock_release(a, lock); /* or the winner's join would wait for the id that we were given */
        return 0;
    }
    if (joined.error_code) return admin_reject(a, "group " BALANCE_GROUP, joined.error_code, KSTR_NULL);

    /* The coordinator stores the group only now, and the lock must survive a change of coordinator. */
    struct sync_group_request_sync_group_request_assignment own = {kstr_of(lock->member),
                                                                   {(const uint8_t *)"lock", 4}};
    struct sync_group_request q;
    struct sync_group_response r = {0};
    sync_group_request_init(&q);
    q.group_id = q.protocol_type = KSTR(BALANCE_GROUP);
    q.protocol_name = kstr_of(lock->protocol);
    q.member_id = own.member_id;
    q.generation_id = lock->generation = joined.generation_id;
    q.assignments = &own;
    q.assignments_n = 1;
    if (send_to_group(a, API_SYNC_GROUP, &q, &r, sync_error)) return ADMIN_FAILED;

    lock->is_held = !r.error_code;
    return r.error_code ? admin_reject(a, "group " BALANCE_GROUP, r.error_code, KSTR_NULL) : 0;
}

int balance_lock_renew(struct admin *a, struct balance_lock *lock) {
    if (!lock->is_held) return 0;

    struct heartbeat_request q;
    struct heartbeat_response r = {0};
    heartbeat_request_init(&q);
    q.group_id = KSTR(BALANCE_GROUP);
    q.member_id = kstr_of(lock->member);
    q.generation_id = lock->generation;
    if (send_to_group(a, API_HEARTBEAT, &q, &r, heartbeat_error)) return ADMIN_FAILED;
    return r.error_code ? admin_reject(a, "the balancer has lost its lock (a longer --timeout-ms may help)",
                                       r.error_code, KSTR_NULL)
                        : 0;
}

void balance_lock_release(struct admin *a, struct balance_lock *lock) {
    if (lock->member[0]) member_remove(a, BALANCE_GROUP, kstr_of(lock->member));
    lock->member[0] = 0;
    lock->is_held = false;
}
