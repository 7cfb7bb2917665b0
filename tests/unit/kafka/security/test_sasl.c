/* Logins between the two sides of each mechanism, and what a server answers to clients that get it wrong. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <openssl/evp.h>

#include "base/err.h"
#include "kafka/security/jaas.h"
#include "kafka/security/sasl.h"
#include "node/cluster/image/scram.h"

enum { ITERATIONS = 4096, ROUNDS = 4 };

static const char salt[] = "1pepqlxp3ztgkpwn4v9fqzrkl";
static const uint8_t random_client[SASL_RANDOM] = "a client's bytes",
                     random_server[SASL_RANDOM] = "a server's bytes";

/* A cluster with one user, who also has a token. */
struct cluster {
    struct jaas *jaas;
    const char *user;
    int8_t mechanism;
    int32_t iterations;
    uint8_t stored_key[SCRAM_KEY_MAX], server_key[SCRAM_KEY_MAX];
    int32_t key_len;
};

static bool look_up(void *ctx, int8_t mechanism, struct kstr user, bool token, struct sasl_scram_key *k) {
    const struct cluster *c = ctx;
    assert_int_equal(mechanism, c->mechanism);
    *k = (struct sasl_scram_key){.iterations = c->iterations,
                                 .salt = {(const uint8_t *)salt, sizeof salt - 1},
                                 .stored_key = {c->stored_key, c->key_len},
                                 .server_key = {c->server_key, c->key_len},
                                 .owner = KSTR("owner"),
                                 .expires_ms = 1234};
    return kstr_is(user, token ? "token-id" : c->user);
}

static void cluster_init(struct cluster *c, const struct sasl_mechanism *m, const char *user,
                         const char *password) {
    struct strbuf jaas, error;
    uint8_t salted[SCRAM_KEY_MAX];
    *c = (struct cluster){.user = user, .mechanism = sasl_mechanism_scram(m), .iterations = ITERATIONS};
    strbuf_init(&jaas, 4096);
    strbuf_init(&error, 4096);
    strbuf_addf(&jaas, "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"%s\";",
                password);
    assert_int_equal(jaas_parse(strbuf_str(&jaas), &c->jaas, &error), 0);
    strbuf_free(&jaas);
    strbuf_free(&error);
    if (!c->mechanism) return;
    const EVP_MD *hash = c->mechanism == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512();
    int len = EVP_MD_get_size(hash);
    PKCS5_PBKDF2_HMAC(password, (int)strlen(password), (const uint8_t *)salt, sizeof salt - 1, ITERATIONS,
                      hash, len, salted);
    c->key_len = scram_keys(c->mechanism, salted, len, c->stored_key, c->server_key);
    assert_int_equal(c->key_len, len);
}

/* A login from the client's first word to the end. */
struct exchange {
    struct sasl_server *server;
    struct sasl_client *client;
    int server_err, client_err, steps;
    struct strbuf said[2 * ROUNDS]; /* by both, in turns */
    int said_n;
};

static struct strbuf *say(struct exchange *x) {
    struct strbuf *b = &x->said[x->said_n++];
    strbuf_init(b, 4096);
    return b;
}

static void log_in(struct exchange *x, struct cluster *c, const struct sasl_mechanism *m,
                   const struct sasl_credentials *who) {
    struct sasl_users users = {.jaas = c->jaas, .scram = look_up, .ctx = c};
    struct strbuf *heard = NULL;
    *x = (struct exchange){.server = sasl_server_create(m, random_server),
                           .client = sasl_client_create(m, who, random_client),
                           .server_err = OE_AGAIN};
    for (;;) {
        struct strbuf *out = say(x);
        const uint8_t *in = heard ? (const uint8_t *)heard->s : NULL;
        x->client_err = sasl_client_step(x->client, in, heard ? heard->len : 0, out);
        if (x->client_err != OE_AGAIN) return;
        assert_int_equal(x->server_err, OE_AGAIN);
        heard = say(x);
        x->server_err = sasl_server_step(x->server, &users, (const uint8_t *)out->s, out->len, heard);
        if (x->server_err && x->server_err != OE_AGAIN) return;
    }
}

static void exchange_free(struct exchange *x) {
    for (int i = 0; i < x->said_n; i++) strbuf_free(&x->said[i]);
    sasl_server_free(x->server);
    sasl_client_free(x->client);
}

static const char *const names[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"};

static void test_the_right_password_lets_in_and_a_wrong_one_does_not(void **state) {
    static const struct {
        const char *user, *password;
        bool good;
    } rows[] = {{"alice", "her secret, =1", true},
                {"alice", "her secret, =", false},
                {"alice", "her secret, =12", false},
                {"bob", "her secret, =1", false}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const struct sasl_mechanism *m = sasl_mechanism(kstr_of(names[i]));
        struct cluster c;
        cluster_init(&c, m, "alice", "her secret, =1");
        for (size_t k = 0; k < sizeof rows / sizeof *rows; k++) {
            struct sasl_credentials who = {.user = rows[k].user, .password = rows[k].password};
            struct exchange x;
            log_in(&x, &c, m, &who);
            assert_int_equal(x.server_err, rows[k].good ? 0 : OE_INVALID);
            if (rows[k].good) {
                assert_int_equal(x.client_err, 0);
                assert_string_equal(x.server->user, "alice");
                assert_true(x.server->expires_ms == INT64_MAX && !x.server->by_token);
            }
            exchange_free(&x);
        }
        jaas_free(c.jaas);
    }
}

static void test_a_name_may_have_commas_and_equals_signs(void **state) {
    static const char user[] = "a=b,c==,,2C";
    const struct sasl_mechanism *m = &sasl_scram_256;
    struct sasl_credentials who = {.user = user, .password = "p"};
    struct cluster c;
    struct exchange x;
    cluster_init(&c, m, user, "p");
    log_in(&x, &c, m, &who);
    assert_int_equal(x.server_err, 0);
    assert_string_equal(x.server->user, user);
    assert_non_null(strstr(strbuf_str(&x.said[0]), "n=a=3Db=2Cc=3D=3D=2C=2C2C,r="));
    exchange_free(&x);
    jaas_free(c.jaas);
}

static void test_who_has_a_token_is_its_owner_until_it_ends(void **state) {
    struct sasl_credentials who = {.user = "token-id", .password = "hmac", .token = true};
    struct cluster c;
    struct exchange x;
    cluster_init(&c, &sasl_scram_512, "alice", "hmac");
    log_in(&x, &c, &sasl_scram_512, &who);
    assert_int_equal(x.server_err, 0);
    assert_string_equal(x.server->user, "owner");
    assert_true(x.server->by_token && x.server->expires_ms == 1234);
    exchange_free(&x);
    jaas_free(c.jaas);
}

/* Up to the refusal, nobody can tell whether there is such a user. */
static void test_a_stranger_is_answered_as_a_user_with_a_wrong_password(void **state) {
    struct sasl_credentials wrong = {.user = "alice", .password = "x"}, stranger = {.user = "mallory"},
                            other = {.user = "eve"};
    struct cluster c;
    struct exchange x, y, z, again;
    stranger.password = other.password = "x";
    cluster_init(&c, &sasl_scram_256, "alice", "p");
    log_in(&x, &c, &sasl_scram_256, &wrong);
    log_in(&y, &c, &sasl_scram_256, &stranger);
    log_in(&z, &c, &sasl_scram_256, &other);
    log_in(&again, &c, &sasl_scram_256, &stranger);
    assert_int_equal(x.said_n, y.said_n);
    assert_int_equal(x.said[1].len, y.said[1].len);
    assert_string_not_equal(x.said[1].s, y.said[1].s);
    assert_string_not_equal(z.said[1].s, y.said[1].s);
    assert_string_equal(again.said[1].s, y.said[1].s);
    assert_true(x.server_err == OE_INVALID && y.server_err == OE_INVALID);
    assert_string_equal(x.server->why, "");
    assert_string_equal(y.server->why, "");
    exchange_free(&x);
    exchange_free(&y);
    exchange_free(&z);
    exchange_free(&again);
    jaas_free(c.jaas);
}

static void test_plain_says_what_is_wrong_as_the_reference_does(void **state) {
#define ROW(in, why)                                                                                         \
    { in, sizeof(in) - 1, why }
    static const struct {
        const char *in;
        size_t n;
        const char *why;
    } rows[] = {
        ROW("", "Invalid SASL/PLAIN response: expected 3 tokens, got 1"),
        ROW("alice\0p", "Invalid SASL/PLAIN response: expected 3 tokens, got 2"),
        ROW("\0alice\0p\0", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
        ROW("\0alice\0p\0\0\0\0", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
        ROW("\0\0p", "Authentication failed: username not specified"),
        ROW("\0alice\0", "Authentication failed: password not specified"),
        ROW("\0alice\0q", "Authentication failed: Invalid username or password"),
        ROW("root\0alice\0p",
            "Authentication failed: Client requested an authorization id that is different from username"),
        ROW("alice\0alice\0p", ""),
    };
#undef ROW
    struct cluster c;
    cluster_init(&c, &sasl_plain, "alice", "p");
    struct sasl_users users = {.jaas = c.jaas};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct sasl_server *s = sasl_server_create(&sasl_plain, random_server);
        struct strbuf out;
        strbuf_init(&out, 100);
        int err = sasl_server_step(s, &users, (const uint8_t *)rows[i].in, rows[i].n, &out);
        assert_int_equal(err, *rows[i].why ? OE_INVALID : 0);
        assert_string_equal(s->why, rows[i].why);
        assert_int_equal(out.len, 0);
        sasl_server_free(s);
    }
    jaas_free(c.jaas);
}

static void test_scram_messages_that_are_none_are_refused(void **state) {
    static const struct {
        const char *first;
        int err;
    } rows[] = {
        {"n,,n=alice,r=abc", OE_AGAIN},
        {"n,a=alice,n=alice,r=abc", OE_AGAIN},
        {"n,,n=alice,r=abc,x=y,tokenauth=false", OE_AGAIN},
        {"n,a=bob,n=alice,r=abc", OE_INVALID},
        {"", OE_INVALID},
        {"y,,n=alice,r=abc", OE_INVALID},
        {"p=tls-unique,,n=alice,r=abc", OE_INVALID},
        {"n,,m=x,n=alice,r=abc", OE_INVALID},
        {"n,,n=,r=abc", OE_INVALID},
        {"n,,n=al=ice,r=abc", OE_INVALID},
        {"n,,n=alice=3,r=abc", OE_INVALID},
        {"n,,n=j\xc3\xbcrgen,r=abc", OE_INVALID},
        {"n,,n=alice,r=", OE_INVALID},
        {"n,,n=alice,r=a b", OE_INVALID},
        {"n,,n=alice,r=abc,", OE_INVALID},
        {"n,,n=alice,r=abc,x", OE_INVALID},
        {"n,,n=alice,r=abc,1=x", OE_INVALID},
    };
    struct cluster c;
    cluster_init(&c, &sasl_scram_256, "alice", "p");
    struct sasl_users users = {.scram = look_up, .ctx = &c};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct sasl_server *s = sasl_server_create(&sasl_scram_256, random_server);
        struct strbuf out;
        strbuf_init(&out, 1000);
        const char *in = rows[i].first;
        assert_int_equal(sasl_server_step(s, &users, (const uint8_t *)in, strlen(in), &out), rows[i].err);
        strbuf_free(&out);
        sasl_server_free(s);
    }
    jaas_free(c.jaas);
}

/* Kafka's minimum protects a password from a server that asks for a proof that is cheap to guess from. */
static void test_a_client_keeps_its_proof_from_a_server_that_cheats(void **state) {
    static const char first[] = "r=%s,s=c2FsdA==,i=%d";
    static const struct {
        bool other_nonce;
        int iterations;
        const char *why;
    } rows[] = {{false, 4095, "the server asks for 4095 iterations; 4096 to 1048576 are allowed"},
                {false, 99999999, "the server asks for 99999999 iterations; 4096 to 1048576 are allowed"},
                {true, 4096, "the server answers with another client's nonce"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct sasl_credentials who = {.user = "alice", .password = "p"};
        struct sasl_client *c = sasl_client_create(&sasl_scram_256, &who, random_client);
        struct strbuf hello, in, out;
        strbuf_init(&hello, 1000);
        strbuf_init(&in, 1000);
        strbuf_init(&out, 1000);
        assert_int_equal(sasl_client_step(c, NULL, 0, &hello), OE_AGAIN);
        strbuf_addf(&in, first,
                    rows[i].other_nonce ? "zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz" : strstr(hello.s, "r=") + 2,
                    rows[i].iterations);
        assert_int_equal(sasl_client_step(c, (const uint8_t *)in.s, in.len, &out), OE_INVALID);
        assert_string_equal(c->why, rows[i].why);
        assert_int_equal(out.len, 0);
        strbuf_free(&hello);
        strbuf_free(&in);
        strbuf_free(&out);
        sasl_client_free(c);
    }
}

static void test_a_client_knows_a_server_that_does_not_know_the_password(void **state) {
    struct sasl_credentials who = {.user = "alice", .password = "p"};
    struct cluster c;
    struct exchange x;
    cluster_init(&c, &sasl_scram_512, "alice", "p");
    c.server_key[0] ^= 1;
    log_in(&x, &c, &sasl_scram_512, &who);
    assert_int_equal(x.server_err, 0);
    assert_int_equal(x.client_err, OE_INVALID);
    exchange_free(&x);
    jaas_free(c.jaas);
}

/* Begins an exchange with a first message that the server takes. *challenge gets its answer. */
static struct sasl_server *begin_exchange(struct cluster *c, const char *named_user, const char *first,
                                          struct strbuf *challenge) {
    struct sasl_users users = {.scram = look_up, .ctx = c};
    struct sasl_server *server = sasl_server_create(&sasl_scram_256, random_server);
    server->named_user = named_user;
    strbuf_init(challenge, 4096);
    assert_int_equal(sasl_server_step(server, &users, (const uint8_t *)first, strlen(first), challenge),
                     OE_AGAIN);
    return server;
}

static void test_a_strangers_salt_depends_on_a_key_of_the_other_hash_too(void **state) {
    struct strbuf challenges[2];
    for (int i = 0; i < 2; i++) {
        struct cluster c;
        cluster_init(&c, &sasl_scram_512, "alice", i ? "one" : "another");
        c.mechanism = SCRAM_SHA_256;
        sasl_server_free(begin_exchange(&c, NULL, "n,,n=stranger,r=nonce", &challenges[i]));
        jaas_free(c.jaas);
    }

    assert_string_not_equal(challenges[0].s, challenges[1].s);
    strbuf_free(&challenges[0]);
    strbuf_free(&challenges[1]);
}

static void test_the_keys_that_a_proof_shows_log_in_again(void **state) {
    struct cluster c;
    cluster_init(&c, &sasl_scram_256, "alice", "p");

    struct sasl_credentials nameless = {.user = "", .password = "p"};
    struct exchange front = {.client = sasl_client_create(&sasl_scram_256, &nameless, random_client)};
    struct strbuf *first = say(&front), *challenge = say(&front), *proof = say(&front), *keys = say(&front);
    assert_int_equal(sasl_client_step(front.client, NULL, 0, first), OE_AGAIN);
    front.server = begin_exchange(&c, "alice", first->s, challenge);
    assert_int_equal(sasl_client_step(front.client, (uint8_t *)challenge->s, challenge->len, proof),
                     OE_AGAIN);
    assert_int_equal(sasl_server_step(front.server, NULL, (uint8_t *)proof->s, proof->len, say(&front)), 0);
    sasl_scram_keys(front.server, keys);

    for (int has_keys = 0; has_keys < 2; has_keys++) {
        struct sasl_credentials who = {.user = "alice", .password = keys->s, .has_keys = has_keys};
        struct exchange x;
        log_in(&x, &c, &sasl_scram_256, &who);
        assert_int_equal(x.server_err, has_keys ? 0 : OE_INVALID);
        if (has_keys) assert_int_equal(x.client_err, 0);
        exchange_free(&x);
    }
    exchange_free(&front);
    jaas_free(c.jaas);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_right_password_lets_in_and_a_wrong_one_does_not),
        cmocka_unit_test(test_a_name_may_have_commas_and_equals_signs),
        cmocka_unit_test(test_who_has_a_token_is_its_owner_until_it_ends),
        cmocka_unit_test(test_a_stranger_is_answered_as_a_user_with_a_wrong_password),
        cmocka_unit_test(test_plain_says_what_is_wrong_as_the_reference_does),
        cmocka_unit_test(test_scram_messages_that_are_none_are_refused),
        cmocka_unit_test(test_a_client_keeps_its_proof_from_a_server_that_cheats),
        cmocka_unit_test(test_a_client_knows_a_server_that_does_not_know_the_password),
        cmocka_unit_test(test_a_strangers_salt_depends_on_a_key_of_the_other_hash_too),
        cmocka_unit_test(test_the_keys_that_a_proof_shows_log_in_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
