/* Each credential takes a request of its own, because Kafka refuses a request that names a user twice. */
#include "client/admin/access/users.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <string.h>

#include "api/alter_user_scram_credentials.h"
#include "api/describe_user_scram_credentials.h"
#include "base/prefix.h"
#include "client/admin/configs.h"
#include "client/admin/send.h"
#include "client/admin/why.h"
#include "client/security.h"
#include "kafka/wire/kerr.h"

enum { SALT_BYTES = 24, HASH_BYTES_MAX = 64, CONFIG_TIMEOUT_MS = 3000 };

const char *user_mechanism(int code) {
    if (code == USER_SHA_256) return "SCRAM-SHA-256";
    return code == USER_SHA_512 ? "SCRAM-SHA-512" : NULL;
}

int user_mechanism_parse(const char *name) {
    for (int code = USER_SHA_256; code <= USER_SHA_512; code++)
        if (!strcmp(name, user_mechanism(code))) return code;
    return 0;
}

/* ---- what there is ---- */

/* sasl.enabled.mechanisms, or the same for one listener. */
static bool lists_mechanisms(const char *key) { return str_ends_with(key, "sasl.enabled.mechanisms"); }

int user_mechanisms_offered(struct admin *a) {
    const int32_t *brokers;
    int brokers_n;
    if (client_nodes(a->client, &brokers, &brokers_n) || !brokers_n) return -1;

    /* A broker describes only itself. Its advertised address may be out of reach, so do not wait long. */
    struct describe_configs_request_describe_configs_resource broker = {
        .resource_type = CONFIG_BROKER,
        .resource_name = kstr_of(arena_printf(&a->arena, "%d", brokers[0])),
        .configuration_keys_n = -1};
    struct describe_configs_request request = {.resources = &broker, .resources_n = 1};
    struct describe_configs_response answer;
    if (admin_send_node(a, brokers[0], CONFIG_TIMEOUT_MS, API_DESCRIBE_CONFIGS, &request, &answer) ||
        answer.results_n != 1 || answer.results->error_code)
        return -1;

    int offered = 0;
    for (int32_t i = 0; i < answer.results->configs_n; i++) {
        if (!lists_mechanisms(admin_cstr(a, answer.results->configs[i].name))) continue;
        const char *list = admin_cstr(a, answer.results->configs[i].value);
        for (int code = USER_SHA_256; code <= USER_SHA_512; code++)
            if (strstr(list, user_mechanism(code))) offered |= code;
    }
    return offered;
}

int user_mechanisms_held(struct admin *a, struct kstr user) {
    struct describe_user_scram_credentials_request_user_name name = {user};
    struct describe_user_scram_credentials_request request = {.users = &name, .users_n = 1};
    struct describe_user_scram_credentials_response answer;
    if (admin_send(a, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &request, &answer) || answer.results_n != 1)
        return 0;

    int held = 0;
    for (int32_t i = 0; i < answer.results->credential_infos_n; i++)
        if (user_mechanism(answer.results->credential_infos[i].mechanism))
            held |= answer.results->credential_infos[i].mechanism;
    return held;
}

int user_mechanisms_to_set(struct admin *a, struct kstr user) {
    int offered = user_mechanisms_offered(a);

    /* The right to add users does not cover configurations, but our own login proves a mechanism. */
    if (offered < 0 && a->security && a->security->mechanism)
        offered = user_mechanism_parse(a->security->mechanism->name);

    return (offered < 0 ? 0 : offered) | user_mechanisms_held(a, user);
}

/* ---- changes ---- */

/* Sends one change. If `found` is not NULL, a missing credential is no failure, and sets it to false. */
static int alter(struct admin *a, struct kstr user,
                 const struct alter_user_scram_credentials_request *request, bool *found) {
    struct alter_user_scram_credentials_response answer;
    int status = admin_ask(a, API_ALTER_USER_SCRAM_CREDENTIALS, request, &answer);
    if (status) return status;
    if (answer.results_n != 1) return admin_fail(a, "the broker's response does not include the user");

    int16_t code = answer.results->error_code;
    if (found) *found = code != KERR_RESOURCE_NOT_FOUND;
    if (!code || (found && !*found)) return 0;
    return admin_reject(a, admin_cstr(a, user), code, answer.results->error_message);
}

static int set_credential(struct admin *a, struct kstr user, const char *password, int mechanism,
                          int iterations) {
    const EVP_MD *hash = mechanism == USER_SHA_256 ? EVP_sha256() : EVP_sha512();
    int hash_bytes = EVP_MD_get_size(hash);
    uint8_t salt[SALT_BYTES], salted[HASH_BYTES_MAX];
    if (RAND_bytes(salt, SALT_BYTES) != 1 ||
        !PKCS5_PBKDF2_HMAC(password, (int)strlen(password), salt, SALT_BYTES, iterations, hash, hash_bytes,
                           salted))
        return admin_fail(a, "the password cannot be hashed");

    struct alter_user_scram_credentials_request_scram_credential_upsertion upsertion = {
        user, (int8_t)mechanism, iterations, {salt, SALT_BYTES}, {salted, hash_bytes}};
    struct alter_user_scram_credentials_request request = {.upsertions = &upsertion, .upsertions_n = 1};
    int status = alter(a, user, &request, NULL);
    explicit_bzero(salted, sizeof salted);
    return status;
}

int user_set_password(struct admin *a, struct kstr user, const char *password, int mechanisms,
                      int iterations) {
    int status = 0;
    for (int code = USER_SHA_256; code <= USER_SHA_512 && !status; code++)
        if (mechanisms & code) status = set_credential(a, user, password, code, iterations);
    return status;
}

/* It tries each mechanism, because a broker may not know the newest credential yet. One that the user is
 * known to have comes last: users who delete themselves lose their connection with it. */
int user_delete_credentials(struct admin *a, struct kstr user, int mechanisms) {
    const int32_t *brokers;
    int brokers_n;
    if (admin_done(a, client_nodes(a->client, &brokers, &brokers_n))) return ADMIN_FAILED;

    int last = user_mechanisms_held(a, user) == USER_SHA_256 ? USER_SHA_256 : USER_SHA_512;
    const int order[] = {USER_ALL_MECHANISMS & ~last, last};
    bool deleted_any = false;

    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        int code = order[i];
        if (!(mechanisms & code)) continue;
        struct alter_user_scram_credentials_request_scram_credential_deletion deletion = {user, (int8_t)code};
        struct alter_user_scram_credentials_request request = {.deletions = &deletion, .deletions_n = 1};
        bool found = false;
        int status = alter(a, user, &request, &found);
        if (status) return status;
        deleted_any |= found;
    }

    if (deleted_any) return 0;
    if (mechanisms == USER_ALL_MECHANISMS) return admin_lacks_user(a, admin_cstr(a, user));
    return admin_reject(a, admin_cstr(a, user), KERR_RESOURCE_NOT_FOUND,
                        KSTR("there is no credential for this mechanism"));
}
