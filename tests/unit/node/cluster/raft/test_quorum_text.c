/* What Raft stores: quorum-state and voters records; also sets of voters and their history. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/err.h"
#include "kafka/wire/writer.h"
#include "node/cluster/raft/voter_history.h"
#include "node/cluster/raft/quorum_state.h"
#include "node/cluster/raft/raft.h"
#include "node/cluster/raft/voters.h"

#include <string.h>

/* Files as Apache Kafka 4.3.1 writes them. */
static const char v0[] =
    "{\"clusterId\":\"\",\"leaderId\":1,\"leaderEpoch\":1,\"votedId\":-1,\"appliedOffset\":0,"
    "\"currentVoters\":[{\"voterId\":1}],\"data_version\":0}";
static const char v1[] =
    "{\"leaderId\":-1,\"leaderEpoch\":2,\"votedId\":1,\"votedDirectoryId\":\"J8aAPcfLQt2bqs1JT_rMgQ\","
    "\"data_version\":1}";

static void quorum_state_reads_and_writes(void **state) {
    struct raft_election e;
    struct strbuf b;
    strbuf_init(&b, 4096);
    assert_int_equal(quorum_state_parse(v0, &e), 0);
    assert_int_equal(e.leader, 1);
    assert_int_equal(e.epoch, 1);
    int32_t voters[] = {1};
    quorum_state_format(&e, 0, voters, 1, &b);
    assert_string_equal(strbuf_str(&b), v0);
    strbuf_reset(&b);
    assert_int_equal(quorum_state_parse(v1, &e), 0);
    assert_int_equal(e.voted, 1);
    quorum_state_format(&e, 1, voters, 1, &b);
    assert_string_equal(strbuf_str(&b), v1);
    strbuf_free(&b);
    assert_int_equal(quorum_state_parse("", &e), OE_MALFORMED);
    assert_int_equal(quorum_state_parse("{}", &e), OE_MALFORMED);
    assert_int_equal(quorum_state_parse("{\"data_version\":2}", &e), OE_UNSUPPORTED);
    assert_int_equal(quorum_state_parse("{\"data_version\":0,\"leaderId\":1}", &e), OE_MALFORMED);
    for (size_t n = 0; n < sizeof v1 - 1; n++) { /* cut anywhere */
        char cut[sizeof v1];
        memcpy(cut, v1, n);
        cut[n] = 0;
        assert_int_not_equal(quorum_state_parse(cut, &e), 0);
    }
}

static void voters_parse_and_encode(void **state) {
    struct voters s, again;
    assert_int_equal(voters_parse("1@localhost:9093, 2@[::1]:9094", &s), 0);
    assert_int_equal(s.n, 2);
    assert_string_equal(s.v[1].at.v[0].host, "::1");
    assert_int_equal(voters_find(&s, 2)->at.v[0].port, 9094);
    assert_null(voters_find(&s, 3));
    static const char *const wrong[] = {"",      "1",           "1@",        "1@h",     "1@:9",
                                        "x@h:9", "1@h:9,1@h:9", "1@h:99999", "1@h:9:x", "-1@h:9"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_int_equal(voters_parse(wrong[i], &s), OE_MALFORMED);
    assert_int_equal(voters_parse_initial("1@h:9:J8aAPcfLQt2bqs1JT_rMgQ", "CONTROLLER", &s), 0);
    assert_int_equal(voters_parse_initial("1@h:9:J8aAPcfLQt2bqs1JT_rMg", "CONTROLLER", &again), OE_MALFORMED);
    struct writer w;
    writer_init(&w, 4096);
    assert_int_equal(voters_encode(&s, &w), 0);
    assert_int_equal(voters_decode(w.buf, writer_len(&w), &again), 0);
    assert_int_equal(again.n, 1);
    assert_string_equal(again.v[0].at.v[0].listener, "CONTROLLER");
    assert_string_equal(again.v[0].at.v[0].host, "h");
    assert_true(uuid_equal(&again.v[0].directory, &s.v[0].directory));
    assert_int_equal(voters_decode(w.buf, writer_len(&w) - 3, &again), OE_MALFORMED);
    writer_free(&w);
}

static struct voters voters_up_to(int32_t n) {
    struct voters s = {0};
    for (int32_t id = 1; id <= n; id++) voters_add(&s, &(struct voter){.id = id});
    return s;
}

/* What is in force at each offset, also after a truncation, a snapshot, and another snapshot. */
static void history_knows_what_was_in_force(void **state) {
    struct voter_history h;
    struct voters three = voters_up_to(3), two = voters_up_to(2), four = voters_up_to(4);
    voter_history_init(&h, &two);
    assert_int_equal(voter_history_last(&h)->n, 2); /* R-80 */
    assert_null(voter_history_entry(&h));
    assert_null(voter_history_at(&h, 9));
    voter_history_add_version(&h, 4, 1);
    voter_history_add_voters(&h, 5, &three);
    voter_history_add_voters(&h, 9, &four);
    assert_int_equal(voter_history_last(&h)->n, 4);
    assert_int_equal(voter_history_at(&h, 8)->n, 3); /* R-91 */
    assert_int_equal(voter_history_version_at(&h, 3), 0);
    assert_int_equal(voter_history_version_at(&h, 4), 1);
    voter_history_forget(&h, 8); /* a snapshot up to 9: the record at 9 is not in it */
    assert_int_equal(voter_history_at(&h, 8)->n, 3);
    voter_history_truncate(&h, 9); /* R-53 */
    assert_int_equal(voter_history_last(&h)->n, 3);
    voter_history_truncate(&h, 4);
    assert_int_equal(voter_history_last(&h)->n, 2);
    assert_int_equal(voter_history_version(&h), 0);
    voter_history_free(&h);
}

static void voters_change_one_by_one(void **state) {
    struct voters s = voters_up_to(2);
    struct voter v = {.id = 2, .directory = {{7}}};
    assert_false(voters_add(&s, &v));
    assert_true(voters_update(&s, &v, false)); /* without a known directory, any matches */
    assert_non_null(voters_find_key(&s, voter_key(&v)));
    assert_null(voters_find_key(&s, (struct raft_key){2, {{8}}})); /* R-81 */
    v.directory = (struct uuid){{8}};
    assert_false(voters_update(&s, &v, false));
    assert_true(voters_update(&s, &v, true));
    assert_false(voters_remove(&s, (struct raft_key){2, {{7}}}));
    assert_true(voters_remove(&s, voter_key(&v)));
    assert_false(voters_remove(&s, (struct raft_key){.id = 1})); /* the last */
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quorum_state_reads_and_writes),
        cmocka_unit_test(voters_parse_and_encode),
        cmocka_unit_test(history_knows_what_was_in_force),
        cmocka_unit_test(voters_change_one_by_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
