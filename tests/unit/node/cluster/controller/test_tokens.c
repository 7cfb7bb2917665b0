/* Delegation tokens: who may change them, how long they last, and that time removes them. That the answers
 * are the reference's is compared by tests/compat. */
#include "world.h"

#include "api/create_delegation_token.h"
#include "api/expire_delegation_token.h"
#include "api/renew_delegation_token.h"

typedef struct create_delegation_token_request_creatable_renewers renewer;

static void be(struct world *w, struct kstr name) {
    w->x.sender_type = KSTR("User");
    w->x.sender_name = name;
}

static struct create_delegation_token_response create(struct world *w, renewer *renewers, int32_t n,
                                                      int64_t lifetime_ms) {
    struct create_delegation_token_request in = {
        .renewers = renewers, .renewers_n = n, .max_lifetime_ms = lifetime_ms};
    struct create_delegation_token_response out;
    controller_create_token(w->c, &w->x, &in, &out, &w->records);
    assert_int_equal(commit(w), out.error_code ? 0 : 1);
    return out;
}

static struct renew_delegation_token_response renew(struct world *w, struct kbytes hmac, int64_t ms) {
    struct renew_delegation_token_request in = {hmac, ms};
    struct renew_delegation_token_response out;
    controller_renew_token(w->c, &w->x, &in, &out, &w->records);
    assert_int_equal(commit(w), out.error_code ? 0 : 1);
    return out;
}

static struct expire_delegation_token_response expire(struct world *w, struct kbytes hmac, int64_t ms) {
    struct expire_delegation_token_request in = {hmac, ms};
    struct expire_delegation_token_response out;
    controller_expire_token(w->c, &w->x, &in, &out, &w->records);
    assert_int_equal(commit(w), out.error_code ? 0 : 1);
    return out;
}

static void owners_and_renewers_decide_how_long_it_lasts(void **state) {
    struct world *w = *state;
    renewer bob = {KSTR("User"), KSTR("bob")};
    w->x.now_ms = 5000;
    be(w, KSTR("alice"));
    struct create_delegation_token_response t = create(w, &bob, 1, -1);
    assert_int_equal(t.error_code, 0);
    assert_int_equal(t.expiry_timestamp_ms, 5000 + WORLD_RENEWAL_MS);
    assert_int_equal(t.max_timestamp_ms, 5000 + WORLD_LIFETIME_MS);
    be(w, KSTR("carol"));
    assert_int_equal(renew(w, t.hmac, -1).error_code, KERR_DELEGATION_TOKEN_OWNER_MISMATCH);
    assert_int_equal(expire(w, t.hmac, -1).error_code, KERR_DELEGATION_TOKEN_OWNER_MISMATCH);
    be(w, KSTR("bob"));
    w->x.now_ms += 10;
    assert_int_equal(renew(w, t.hmac, -1).expiry_timestamp_ms, 5010 + WORLD_RENEWAL_MS);
    assert_int_equal(renew(w, t.hmac, 3).expiry_timestamp_ms, 5013);
    assert_int_equal(expire(w, t.hmac, INT64_MAX).expiry_timestamp_ms, t.max_timestamp_ms);
    assert_int_equal(expire(w, t.hmac, -1).expiry_timestamp_ms, 5009); /* already in the past */
    assert_int_equal(w->image->tokens.count, 0);
    assert_int_equal(renew(w, t.hmac, -1).error_code, KERR_DELEGATION_TOKEN_NOT_FOUND);
}

static void a_name_with_a_nul_is_nobody_elses(void **state) {
    struct world *w = *state;
    renewer bob = {KSTR("User"), KSTR("bob\0x")}, group = {KSTR("Group"), KSTR("bob")};
    be(w, KSTR("alice"));
    assert_int_equal(create(w, &bob, 1, -1).error_code, KERR_INVALID_REQUEST);
    assert_int_equal(create(w, &group, 1, -1).error_code, KERR_INVALID_PRINCIPAL_TYPE);
    struct create_delegation_token_response t = create(w, NULL, 0, -1);
    be(w, KSTR("alice\0x"));
    assert_int_equal(create(w, NULL, 0, -1).error_code, KERR_INVALID_REQUEST);
    assert_int_equal(renew(w, t.hmac, -1).error_code, KERR_DELEGATION_TOKEN_OWNER_MISMATCH);
}

static void time_removes_what_is_over(void **state) {
    struct world *w = *state;
    be(w, KSTR("alice"));
    struct create_delegation_token_response brief = create(w, NULL, 0, 1), lasting = create(w, NULL, 0, -1);
    assert_int_equal(brief.error_code, 0);
    w->x.now_ms += 2;
    assert_int_equal(renew(w, brief.hmac, -1).error_code, KERR_DELEGATION_TOKEN_EXPIRED);
    assert_int_equal(expire(w, brief.hmac, 5).error_code, KERR_DELEGATION_TOKEN_EXPIRED);
    assert_true(controller_due_ms(w->c) <= w->x.mono_ms + WORLD_CHECK_MS);
    assert_int_equal(pass(w, WORLD_CHECK_MS), 1);
    assert_int_equal(renew(w, brief.hmac, -1).error_code, KERR_DELEGATION_TOKEN_NOT_FOUND);
    assert_int_equal(renew(w, lasting.hmac, -1).error_code, 0);
}

static void the_next_leader_gives_a_deleted_user_no_token(void **state) {
    struct world *w = *state;
    const uint8_t key[32] = {1};
    struct kbytes bytes = {key, sizeof key};
    record_add_user_scram_credential(
        &w->records, 0, &(struct user_scram_credential_record){KSTR("alice"), 1, bytes, bytes, bytes, 4096});
    commit(w);

    struct controller_config config = world_config();
    struct controller *standby = controller_new(&config);
    controller_follow(standby, w->image, w->x.now_ms);
    record_add_remove_user_scram_credential(&w->records, 0,
                                            &(struct remove_user_scram_credential_record){KSTR("alice"), 1});
    commit(w);
    controller_follow(standby, w->image, w->x.now_ms);

    controller_free(w->c);
    w->c = standby;
    controller_claim(standby, &w->x, w->image, false, NULL, &w->records);
    commit(w);
    be(w, KSTR("alice"));
    assert_int_equal(create(w, NULL, 0, -1).error_code, KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED);

    w->x.now_ms += 5 * 60 * 1000;
    assert_int_equal(create(w, NULL, 0, -1).error_code, 0);
}

/* This controller has never seen her credential, as after a restart. */
static void a_scram_login_without_a_credential_gets_no_token(void **state) {
    struct world *w = *state;
    be(w, KSTR("alice"));
    w->x.sender_by_scram = true;
    assert_int_equal(create(w, NULL, 0, -1).error_code, KERR_DELEGATION_TOKEN_AUTHORIZATION_FAILED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(owners_and_renewers_decide_how_long_it_lasts), STORY(a_name_with_a_nul_is_nobody_elses),
        STORY(time_removes_what_is_over), STORY(the_next_leader_gives_a_deleted_user_no_token),
        STORY(a_scram_login_without_a_credential_gets_no_token)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
