/* CreateAcls and DeleteAcls: what is refused, what makes a record, and what a filter finds. That the answers
 * are the reference's is compared by tests/compat. */
#include "world.h"

#include "api/create_acls.h"
#include "api/delete_acls.h"
#include "kafka/wire/acl.h"
#include "node/cluster/image/acls.h"

typedef struct create_acls_request_acl_creation creation;

static struct create_acls_response create(struct world *w, creation *rules, int32_t n) {
    struct create_acls_request in = {rules, n};
    struct create_acls_response out;
    controller_create_acls(w->c, &w->x, &in, &out, &w->records);
    assert_int_equal(out.results_n, n);
    return out;
}

static creation rule(const char *resource, const char *principal) {
    return (creation){ACL_TOPIC, kstr_of(resource), ACL_LITERAL, kstr_of(principal),
                      KSTR("*"), ACL_READ,          ACL_ALLOW};
}

static void good_rules_are_made_and_others_refused(void **state) {
    struct world *w = *state;
    creation rules[] = {rule("a", "User:u"), rule("", "User:u"),  rule("b", "u"),     rule("c", "User:u"),
                        rule("d", "User:u"), rule("a", "User:u"), rule("e", "User:u")};
    rules[3].resource_type = ACL_CLUSTER;
    rules[4].operation = 99;
    rules[6].host = (struct kstr){"h\0", 2};
    struct create_acls_response out = create(w, rules, 7);
    static const bool good[] = {true, false, false, false, false, true, false};
    for (int i = 0; i < 7; i++)
        assert_int_equal(out.results[i].error_code, good[i] ? 0 : KERR_INVALID_REQUEST);
    assert_true(kstr_is(out.results[4].error_message, "Invalid operation UNKNOWN"));
    assert_int_equal(commit(w), 1); /* the same rule twice is one */
    assert_int_equal(w->image->acls.count, 1);
    assert_int_equal(create(w, rules, 1).results[0].error_code, 0);
    assert_int_equal(commit(w), 0);
}

static void a_rule_for_any_fails_all(void **state) {
    struct world *w = *state;
    creation rules[] = {rule("a", "User:u"), rule("b", "User:u")};
    rules[1].resource_pattern_type = ACL_MATCH;
    struct create_acls_response out = create(w, rules, 2);
    for (int i = 0; i < 2; i++) assert_int_equal(out.results[i].error_code, KERR_UNKNOWN_SERVER_ERROR);
    assert_int_equal(commit(w), 0);
}

enum { TOO_MANY = 10001 };

static void a_request_changes_only_so_much(void **state) {
    struct world *w = *state;
    creation *rules = calloc(TOO_MANY, sizeof *rules);
    char(*names)[8] = calloc(TOO_MANY, sizeof *names);
    for (int i = 0; i < TOO_MANY; i++) {
        snprintf(names[i], sizeof *names, "t%d", i);
        rules[i] = rule(names[i], "User:u");
    }
    struct create_acls_response out = create(w, rules, TOO_MANY);
    assert_int_equal(out.results[0].error_code, KERR_POLICY_VIOLATION);
    assert_int_equal(commit(w), 0);
    create(w, rules, TOO_MANY - 1);
    assert_int_equal(commit(w), TOO_MANY - 1);
    create(w, rules + TOO_MANY - 1, 1);
    commit(w);
    struct delete_acls_request_delete_acls_filter all = {ACL_ANY,   KSTR_NULL, ACL_ANY, KSTR_NULL,
                                                         KSTR_NULL, ACL_ANY,   ACL_ANY};
    struct delete_acls_request in = {&all, 1};
    struct delete_acls_response gone;
    controller_delete_acls(w->c, &w->x, &in, &gone, &w->records);
    assert_int_equal(gone.filter_results[0].error_code, KERR_INVALID_REQUEST);
    assert_int_equal(commit(w), 0);
    free(names);
    free(rules);
}

/* ---- filters ---- */

static const struct {
    const char *resource, *principal, *host;
    int8_t type, pattern, operation, permission;
} standing[] = {
    {"orders", "User:a", "*", ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ALLOW},
    {"ord", "User:a", "*", ACL_TOPIC, ACL_PREFIXED, ACL_READ, ACL_ALLOW},
    {"*", "User:b", "1.1.1.1", ACL_TOPIC, ACL_LITERAL, ACL_ALL, ACL_DENY},
    {"orders", "User:a", "*", ACL_GROUP, ACL_LITERAL, ACL_READ, ACL_ALLOW},
};

static void a_filter_finds_what_it_names(void **state) {
    struct world *w = *state;
    static const struct {
        const char *resource, *principal, *host; /* NULL: any */
        int8_t type, pattern, operation, permission;
        unsigned found; /* one bit for each rule in `standing` that is found */
    } rows[] = {
        {NULL, NULL, NULL, ACL_ANY, ACL_ANY, ACL_ANY, ACL_ANY, 15},
        {"orders", NULL, NULL, ACL_TOPIC, ACL_ANY, ACL_ANY, ACL_ANY, 1},
        {"orders", NULL, NULL, ACL_TOPIC, ACL_MATCH, ACL_ANY, ACL_ANY, 7},
        {"or", NULL, NULL, ACL_ANY, ACL_MATCH, ACL_ANY, ACL_ANY, 4},
        {NULL, NULL, NULL, ACL_ANY, ACL_MATCH, ACL_READ, ACL_ANY, 11},
        {"ord", NULL, NULL, ACL_ANY, ACL_LITERAL, ACL_ANY, ACL_ANY, 0},
        {NULL, "User:b", NULL, ACL_ANY, ACL_ANY, ACL_ANY, ACL_DENY, 4},
        {NULL, NULL, "*", ACL_ANY, ACL_ANY, ACL_ALL, ACL_ANY, 0},
        {"orders", "User:a", "*", ACL_GROUP, ACL_LITERAL, ACL_READ, ACL_ALLOW, 8},
        {"orders", "User:a", "*", ACL_GROUP, ACL_LITERAL, ACL_WRITE, ACL_ALLOW, 0},
    };
    creation rules[4];
    for (int i = 0; i < 4; i++)
        rules[i] = (creation){standing[i].type,          kstr_of(standing[i].resource),
                              standing[i].pattern,       kstr_of(standing[i].principal),
                              kstr_of(standing[i].host), standing[i].operation,
                              standing[i].permission};
    create(w, rules, 4);
    assert_int_equal(commit(w), 4);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct acl_filter f = {rows[i].type,         rows[i].pattern,           rows[i].operation,
                               rows[i].permission,   kstr_of(rows[i].resource), kstr_of(rows[i].principal),
                               kstr_of(rows[i].host)};
        int32_t n;
        const struct acl **found = acls_find(w->image, &f, &w->arena, &n);
        unsigned bits = 0;
        for (int32_t k = 0; k < n; k++)
            for (int s = 0; s < 4; s++)
                if (!strcmp(found[k]->resource, standing[s].resource) &&
                    found[k]->resource_type == standing[s].type)
                    bits |= 1u << s;
        if (bits != rows[i].found) fail_msg("filter %zu finds %x", i, bits);
    }
}

static void what_two_filters_find_goes_once(void **state) {
    struct world *w = *state;
    creation rules[] = {rule("a", "User:u"), rule("b", "User:u")};
    struct delete_acls_request_delete_acls_filter filters[3];
    for (int i = 0; i < 3; i++)
        filters[i] = (struct delete_acls_request_delete_acls_filter){
            ACL_ANY, i ? KSTR("a") : KSTR_NULL, ACL_ANY, KSTR_NULL, KSTR_NULL, i < 2 ? ACL_ANY : 99, ACL_ANY};
    struct delete_acls_request in = {filters, 3};
    struct delete_acls_response out;
    create(w, rules, 2);
    commit(w);
    controller_delete_acls(w->c, &w->x, &in, &out, &w->records);
    assert_int_equal(out.filter_results[0].matching_acls_n, 2);
    assert_int_equal(out.filter_results[1].matching_acls_n, 1);
    assert_int_equal(out.filter_results[2].error_code, KERR_INVALID_REQUEST);
    assert_int_equal(commit(w), 2);
    assert_int_equal(w->image->acls.count + w->image->acls_by_rule.count, 0);
}

/* The response is sent after the commit that frees the rule. */
static void a_response_outlives_the_deleted_rule(void **state) {
    struct world *w = *state;
    creation one = rule("a", "User:u");
    create(w, &one, 1);
    commit(w);

    struct delete_acls_request_delete_acls_filter all = {ACL_ANY,   KSTR_NULL, ACL_ANY, KSTR_NULL,
                                                         KSTR_NULL, ACL_ANY,   ACL_ANY};
    struct delete_acls_request in = {&all, 1};
    struct delete_acls_response out;
    controller_delete_acls(w->c, &w->x, &in, &out, &w->records);
    const struct delete_acls_response_delete_acls_matching_acl *deleted = out.filter_results[0].matching_acls;

    assert_true(kstr_is(deleted->principal, "User:u"));
    pmap_each (const struct acl, stored, &w->image->acls) {
        assert_ptr_not_equal(deleted->resource_name.s, stored->resource);
        assert_ptr_not_equal(deleted->principal.s, stored->principal);
        assert_ptr_not_equal(deleted->host.s, stored->host);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(good_rules_are_made_and_others_refused), STORY(a_rule_for_any_fails_all),
        STORY(a_request_changes_only_so_much),         STORY(a_filter_finds_what_it_names),
        STORY(what_two_filters_find_goes_once),        STORY(a_response_outlives_the_deleted_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
