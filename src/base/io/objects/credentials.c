/* Each source returns 0, an error, or OE_NOTFOUND if it is not set up. No message has a key or a token. */
#include "base/io/objects/credentials.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/objects/aws_answer.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/credential_process.h"
#include "base/io/objects/sts.h"
#include "base/io/objects/tokens.h"
#include "base/io/objects/trust.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/split.h"

#define CONTAINER_HOST "169.254.170.2"
#define INSTANCE_ENDPOINT "http://169.254.169.254"
#define NO_CREDENTIALS "there are no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"

enum {
    EARLY_MS = 5 * 60000,
    REREAD_MS = 60000, /* keys without an end: a file may have got new ones */
    PAUSE_MS = 1000,   /* at least, between two questions to a source */
    FAILED_PAUSE_MS = 10000,
    TIMEOUT_MS = 10000,
    LOCAL_CONNECT_MS = 1000,
    ROLES_MAX = 16, /* in one chain */
};

struct credentials {
    const struct s3_settings *connector; /* NULL: the sources are those of the header */
    bool trusts_home;
    struct http_client *direct; /* for the machine's own endpoints; NULL for a connector */

    struct mutex lock; /* guards the fields below; held while a source is asked */
    struct sts sts;
    struct access_keys *keys; /* expires_ms 0: none yet */
    bool keys_are_refused;
    int64_t renew_ms; /* monotonic */

    /* STS has asked for a pause. Until its end, calls repeat this error. */
    int64_t paused_until_ms; /* monotonic */
    char *pause_error;
};

/* ---- the environment, and a web identity ---- */

static int from_environment(struct access_keys *keys, struct strbuf *error) {
    struct access_key_texts texts = {store_variable("AWS_ACCESS_KEY_ID"),
                                     store_variable("AWS_SECRET_ACCESS_KEY"),
                                     store_variable("AWS_SESSION_TOKEN")};
    if (!texts.id && !texts.secret) return OE_NOTFOUND;
    return access_keys_set(keys, texts, "the environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY)", error);
}

/* The file is read each time, because whoever provides it replaces the token. */
static int from_web_identity(struct credentials *credentials, const char *token_path, struct s3_role role,
                             struct access_keys *keys, struct strbuf *error) {
    if (!token_path) return OE_NOTFOUND;
    if (!role.arn)
        return object_fail(error, OE_INVALID,
                           "a web identity needs a role: set AWS_ROLE_ARN, or role_arn in its profile");
    char *token;
    int err =
        token_read_file(token_path, "AWS_WEB_IDENTITY_TOKEN_FILE or web_identity_token_file", &token, error);
    if (err) return err;

    if (!role.session_name) role.session_name = store_variable("AWS_ROLE_SESSION_NAME");
    err =
        sts_assume_role_with_web_identity(&credentials->sts, &role, str_strip(token, " \t\r\n"), keys, error);
    wipe_string(token);
    return err;
}

/* ---- the endpoints of a container and of an instance ---- */

/* 0: it has answered 200. The caller frees *response in any case. */
static int ask(struct credentials *credentials, struct http_request *request, struct http_response *response,
               struct strbuf *error) {
    request->timeout_ms = TIMEOUT_MS;
    request->is_cancelled = credentials->sts.is_cancelled;
    strbuf_reset(error);
    strbuf_adds(error, "the source of the credentials for S3 fails: ");
    if (http_send(credentials->direct, request, response, error)) return OE_AGAIN;

    int status = response->status;
    if (status == 200) return 0;

    char *url = url_without_login(request->url);
    strbuf_addf(error, "%s answers %d", url, status);
    free(url);
    return status == 429 || status >= 500 ? OE_AGAIN : OE_INVALID;
}

static int ask_for_keys(struct credentials *credentials, struct http_request *request, const char *source,
                        struct access_keys *keys, struct strbuf *error) {
    struct http_response response;
    int err = ask(credentials, request, &response, error);
    if (!err) err = access_keys_parse(keys, &response.body, KEYS_OF_ENDPOINT, source, error);
    http_response_free(&response);
    return err;
}

/* Without TLS, a token goes only to this machine, or to the agents of ECS and EKS on it. */
static bool may_get_token(const char *url) {
    int port;
    char *host = url_host(url, &port);
    bool is_safe = host && (url_is_https(url) || connect_is_loopback(host) || !strcmp(host, CONTAINER_HOST) ||
                            !strcmp(host, "169.254.170.23") || !strcmp(host, "fd00:ec2::23"));
    free(host);
    return is_safe;
}

static int from_container(struct credentials *credentials, struct access_keys *keys, struct strbuf *error) {
    const char *relative = store_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *full = store_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *token_path = store_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if (!relative && !full) return OE_NOTFOUND;

    char *url = relative ? xasprintf("http://" CONTAINER_HOST "%s", relative) : xstrdup(full), *token = NULL;
    int err = 0;
    if (!may_get_token(url))
        err = object_fail(error, OE_INVALID,
                          "the container's endpoint for credentials must use https, or be on this machine");
    if (!err && token_path)
        err = token_read_file(token_path, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", &token, error);

    const char *login =
        token ? str_strip(token, " \t\r\n") : store_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    struct http_request request = {.url = url, .headers = {{"Authorization", login}}};
    if (!err)
        err = ask_for_keys(credentials, &request, "the answer of the container's endpoint", keys, error);
    wipe_string(token);
    free(url);
    return err;
}

int credentials_ask_instance(struct credentials *credentials, const char *endpoint, struct access_keys *keys,
                             struct strbuf *error) {
    int len = (int)strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/');
    char *token_url = xasprintf("%.*s/latest/api/token", len, endpoint);
    char *roles_url = xasprintf("%.*s/latest/meta-data/iam/security-credentials/", len, endpoint);
    char *keys_url = NULL;
    struct http_response token, role = {0};

    struct http_request request = {.url = token_url,
                                   .method = "PUT",
                                   .headers = {{"X-aws-ec2-metadata-token-ttl-seconds", "60"}},
                                   .body = "",
                                   .connect_ms = LOCAL_CONNECT_MS};
    int err = ask(credentials, &request, &token, error);

    /* Most machines are no instances, and their users should not have to wait for the retries. */
    if (err && !token.status && !credentials->keys->expires_ms)
        err = object_fail(error, OE_INVALID, NO_CREDENTIALS " (%s does not answer either)", endpoint);
    if (err) goto out;

    request = (struct http_request){.url = roles_url,
                                    .headers = {{"X-aws-ec2-metadata-token", strbuf_str(&token.body)}},
                                    .connect_ms = LOCAL_CONNECT_MS};
    err = ask(credentials, &request, &role, error);
    if (role.status == 404) object_fail(error, err, NO_CREDENTIALS ", or give this instance a role");
    if (err) goto out;

    const char *name = strbuf_str(&role.body);
    request.url = keys_url = xasprintf("%s%.*s", roles_url, (int)strcspn(name, "\r\n"), name);
    err = ask_for_keys(credentials, &request, "the answer of the instance's metadata service", keys, error);
out:
    http_response_free(&role);
    http_response_free(&token);
    free(keys_url);
    free(roles_url);
    free(token_url);
    return err;
}

static int from_instance(struct credentials *credentials, struct access_keys *keys, struct strbuf *error) {
    if (!strcasecmp(store_variable("AWS_EC2_METADATA_DISABLED") ?: "", "true")) return OE_NOTFOUND;

    const char *endpoint = store_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?: INSTANCE_ENDPOINT;
    return credentials_ask_instance(credentials, endpoint, keys, error);
}

/* ---- profiles ---- */

static struct s3_role role_of(const struct aws_profiles *profiles, const char *name) {
    return (struct s3_role){aws_profile_value(profiles, name, "role_arn"),
                            aws_profile_value(profiles, name, "role_session_name"),
                            aws_profile_value(profiles, name, "external_id"),
                            aws_profile_value(profiles, name, "duration_seconds")};
}

static bool has_static_keys(const struct aws_profiles *profiles, const char *name) {
    return aws_profile_value(profiles, name, "aws_access_key_id") ||
           aws_profile_value(profiles, name, "aws_secret_access_key");
}

/* A web identity has a role too, but needs no other keys for it. */
static bool assumes_role(const struct aws_profiles *profiles, const char *name) {
    return aws_profile_value(profiles, name, "role_arn") &&
           !aws_profile_value(profiles, name, "web_identity_token_file");
}

static int refuse_interactive(const char *name, const char *what, struct strbuf *error) {
    return object_fail(error, OE_INVALID,
                       "the AWS profile %s uses %s, which ottla does not support: use another profile with "
                       "`credential_process = aws configure export-credentials --profile %s`",
                       name, what, name);
}

/* The keys of a profile that do not depend on another's. */
static int from_profile_itself(struct credentials *credentials, const struct aws_profiles *profiles,
                               const char *name, struct access_keys *keys, struct strbuf *error) {
    const char *token_path = aws_profile_value(profiles, name, "web_identity_token_file");
    if (token_path) return from_web_identity(credentials, token_path, role_of(profiles, name), keys, error);

    struct access_key_texts texts = {aws_profile_value(profiles, name, "aws_access_key_id"),
                                     aws_profile_value(profiles, name, "aws_secret_access_key"),
                                     aws_profile_value(profiles, name, "aws_session_token")};
    if (texts.id || texts.secret) return access_keys_set(keys, texts, "the AWS profile", error);

    const struct aws_entry *command =
        aws_profiles_find(profiles, AWS_PROFILE_SECTION, name, "", "credential_process");
    if (command) {
        struct credential_process process = {&profiles->files[command->file], name, command->value,
                                             credentials->trusts_home};
        return credential_process_run(&process, credentials->sts.is_cancelled, keys, error);
    }

    static const char *const login_keys[] = {"sso_session", "sso_start_url", "sso_account_id",
                                             "sso_role_name", "login_session"};
    for (size_t i = 0; i < sizeof login_keys / sizeof *login_keys; i++)
        if (aws_profile_value(profiles, name, login_keys[i]))
            return refuse_interactive(name, "SSO or `aws login`", error);
    return OE_NOTFOUND;
}

static int from_credential_source(struct credentials *credentials, const char *name, const char *source,
                                  struct access_keys *keys, struct strbuf *error) {
    int err;
    if (!strcasecmp(source, "Environment"))
        err = from_environment(keys, error);
    else if (!strcasecmp(source, "EcsContainer"))
        err = from_container(credentials, keys, error);
    else if (!strcasecmp(source, "Ec2InstanceMetadata"))
        err = from_instance(credentials, keys, error);
    else
        return object_fail(error, OE_INVALID,
                           "credential_source in the AWS profile %s: expected Environment, EcsContainer or "
                           "Ec2InstanceMetadata",
                           name);

    if (err != OE_NOTFOUND) return err;
    return object_fail(error, OE_INVALID,
                       "the AWS profile %s has credential_source = %s, but that is not set up or is disabled",
                       name, source);
}

/* Follows source_profile from the profile `name`, and then assumes the roles on the way back. As in the SDKs,
 * a source that has keys ends the chain even if it has a role too. So a profile may be its own source. */
static int from_role_chain(struct credentials *credentials, const struct aws_profiles *profiles,
                           const char *name, int depth, struct access_keys *keys, struct strbuf *error) {
    const char *source = aws_profile_value(profiles, name, "source_profile");
    const char *credential_source = aws_profile_value(profiles, name, "credential_source");
    if (aws_profile_value(profiles, name, "mfa_serial")) return refuse_interactive(name, "MFA", error);
    if (!source == !credential_source)
        return object_fail(error, OE_INVALID,
                           "the AWS profile %s has role_arn, so it needs exactly one of source_profile, "
                           "credential_source and web_identity_token_file",
                           name);
    if (depth == ROLES_MAX)
        return object_fail(
            error, OE_INVALID,
            "source_profile in the AWS profile %s leads in a circle, or through more than %d roles", name,
            ROLES_MAX);

    int err;
    if (credential_source)
        err = from_credential_source(credentials, name, credential_source, keys, error);
    else if (assumes_role(profiles, source) && !has_static_keys(profiles, source))
        err = from_role_chain(credentials, profiles, source, depth + 1, keys, error);
    else
        err = from_profile_itself(credentials, profiles, source, keys, error);

    if (err == OE_NOTFOUND)
        return object_fail(error, OE_INVALID,
                           "the AWS profile %s has source_profile = %s, which does not exist or has no "
                           "credentials",
                           name, source);
    struct s3_role role = role_of(profiles, name);
    return err ?: sts_assume_role(&credentials->sts, &role, keys, error);
}

/* Has the user selected a role that is assumed with the environment's keys? Those keys would otherwise come
 * first, and the role could never be used. A file that cannot be read counts as yes, so that it is
 * reported. */
static bool has_role_for_environment(struct strbuf *error) {
    const char *name = aws_selected_profile(), *source = NULL;
    if (!name) return false;

    struct aws_profiles profiles;
    int err = aws_profiles_load(&profiles, error);
    for (int depth = 0; !err && name && depth < ROLES_MAX && assumes_role(&profiles, name); depth++) {
        source = aws_profile_value(&profiles, name, "credential_source");
        name = aws_profile_value(&profiles, name, "source_profile");
    }

    bool is_environment = err || (source && !strcasecmp(source, "Environment"));
    aws_profiles_free(&profiles);
    return is_environment;
}

/* The files are read each time, so that keys can be replaced without a restart. */
static int from_profile(struct credentials *credentials, struct access_keys *keys, struct strbuf *error) {
    const char *selected = aws_selected_profile(), *name = selected ?: "default";
    struct aws_profiles profiles;
    int err = aws_profiles_load(&profiles, error);
    if (err) goto out;

    if (selected && !aws_profiles_has_section(&profiles, AWS_PROFILE_SECTION, name))
        err = object_fail(
            error, OE_INVALID,
            "AWS_PROFILE: there is no profile %s: add it to ~/.aws/credentials, or unset the variable", name);
    else if (assumes_role(&profiles, name))
        err = from_role_chain(credentials, &profiles, name, 0, keys, error);
    else
        err = from_profile_itself(credentials, &profiles, name, keys, error);
out:
    aws_profiles_free(&profiles);
    return err;
}

/* ---- the chain ---- */

static int from_connector(struct credentials *credentials, struct access_keys *keys, struct strbuf *error) {
    const struct s3_settings *settings = credentials->connector;
    struct access_key_texts texts = {settings->key_id, settings->secret_key, settings->session_token};

    int err = access_keys_set(keys, texts, "the connector's configuration", error);
    return err ?: sts_assume_role(&credentials->sts, &settings->role, keys, error);
}

static int ask_sources(struct credentials *credentials, struct access_keys *keys, struct strbuf *error) {
    if (credentials->connector) return from_connector(credentials, keys, error);

    int err = has_role_for_environment(error) ? OE_NOTFOUND : from_environment(keys, error);
    if (err == OE_NOTFOUND) err = from_profile(credentials, keys, error);
    if (err == OE_NOTFOUND)
        err = from_web_identity(credentials, store_variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                                (struct s3_role){store_variable("AWS_ROLE_ARN")}, keys, error);
    if (err == OE_NOTFOUND) err = from_container(credentials, keys, error);
    if (err == OE_NOTFOUND) err = from_instance(credentials, keys, error);
    return err == OE_NOTFOUND ? object_fail(error, OE_INVALID, NO_CREDENTIALS) : err;
}

/* ---- renewal; with the lock held ---- */

/* 0 or less: there are no keys that S3 would accept. */
static int64_t remaining_life_ms(const struct credentials *credentials) {
    int64_t expires_ms = credentials->keys->expires_ms;
    if (credentials->keys_are_refused || !expires_ms) return 0;
    return expires_ms == INT64_MAX ? INT64_MAX : expires_ms - store_now_ms() - credentials->sts.skew_ms;
}

static int ask_unless_paused(struct credentials *credentials, struct access_keys *keys,
                             struct strbuf *error) {
    if (clock_mono_ms() < credentials->paused_until_ms)
        return object_fail(error, OE_AGAIN, "%s", credentials->pause_error);

    credentials->sts.pause_ms = 0;
    int err = ask_sources(credentials, keys, error);
    if (err == OE_AGAIN && credentials->sts.pause_ms) {
        free(credentials->pause_error);
        credentials->pause_error = xstrdup(strbuf_str(error));
        credentials->paused_until_ms = clock_mono_ms() + credentials->sts.pause_ms;
    }
    return err;
}

/* *scratch is overwritten. Keys that are still valid outlast a source that fails. */
static int renew(struct credentials *credentials, struct access_keys *scratch, struct strbuf *error) {
    int err = ask_unless_paused(credentials, scratch, error);
    if (err && remaining_life_ms(credentials) <= 0) return err;

    int64_t due_in_ms = FAILED_PAUSE_MS;
    if (err) {
        LOG_LIMITED(LOG_WARN, "objects", "continuing with the earlier keys: %s", strbuf_str(error));
    } else {
        *credentials->keys = *scratch;
        credentials->keys_are_refused = false;
        due_in_ms = scratch->expires_ms == INT64_MAX ? REREAD_MS : remaining_life_ms(credentials) - EARLY_MS;
    }

    credentials->renew_ms = clock_mono_ms() + (due_in_ms > PAUSE_MS ? due_in_ms : PAUSE_MS);
    strbuf_reset(error);
    return 0;
}

/* ---- calls ---- */

int credentials_get(struct credentials *credentials, struct access_keys *keys, struct strbuf *error) {
    mutex_lock(&credentials->lock);
    bool is_due = clock_mono_ms() >= credentials->renew_ms || remaining_life_ms(credentials) <= 0;

    int err = is_due ? renew(credentials, keys, error) : 0;
    *keys = *credentials->keys;
    mutex_unlock(&credentials->lock);
    return err;
}

void credentials_discard(struct credentials *credentials, const struct access_keys *refused) {
    mutex_lock(&credentials->lock);
    if (!strcmp(refused->id, credentials->keys->id) && !strcmp(refused->token, credentials->keys->token))
        credentials->keys_are_refused = true;
    mutex_unlock(&credentials->lock);
}

void credentials_set_skew(struct credentials *credentials, int64_t skew_ms) {
    mutex_lock(&credentials->lock);
    credentials->renew_ms -= skew_ms - credentials->sts.skew_ms;
    credentials->sts.skew_ms = skew_ms;
    mutex_unlock(&credentials->lock);
}

/* It takes over the URL of STS. */
static struct credentials *make_credentials(struct sts sts) {
    struct credentials *credentials = xmalloc(sizeof *credentials);
    *credentials = (struct credentials){.sts = sts, .keys = secret_alloc(sizeof *credentials->keys)};
    mutex_init(&credentials->lock);

    if (!credentials->keys) abort();
    memset(credentials->keys, 0, sizeof *credentials->keys);
    return credentials;
}

struct credentials *credentials_create(const struct aws_settings *settings, bool trusts_home,
                                       const atomic_bool *is_cancelled) {
    struct credentials *credentials = make_credentials(
        (struct sts){.http = trusting_client_create(NULL, settings->ca_bundle),
                     .url = s3_sts_url(settings->sts_endpoint, settings->region, settings->addressing),
                     .region = settings->region,
                     .is_cancelled = is_cancelled});
    credentials->trusts_home = trusts_home;
    credentials->direct = trusting_client_create(http_no_proxy, settings->ca_bundle);
    return credentials;
}

struct credentials *credentials_create_for_role(const struct s3_settings *settings,
                                                struct http_client *http) {
    struct credentials *credentials = make_credentials(
        (struct sts){.http = http,
                     .url = s3_sts_url(settings->sts_endpoint, settings->region, settings->addressing),
                     .region = settings->region,
                     .hides_codes = true});
    credentials->connector = settings;
    return credentials;
}

void credentials_free(struct credentials *credentials) {
    if (!credentials) return;

    secret_free(credentials->keys);
    mutex_destroy(&credentials->lock);
    if (!credentials->connector) http_client_free(credentials->sts.http);
    http_client_free(credentials->direct);
    free((char *)credentials->sts.url);
    free(credentials->pause_error);
    free(credentials);
}
