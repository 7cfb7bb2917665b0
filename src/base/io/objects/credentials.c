/* Each source returns 0, an error, or OE_NOTFOUND if it is not set up. No message has a key or a token. */
#include "base/io/objects/credentials.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/ahead.h"
#include "base/io/clock.h"
#include "base/io/connect.h"
#include "base/io/file.h"
#include "base/io/local_zone.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/trust.h"
#include "base/io/objects/xml.h"
#include "base/io/thread.h"
#include "base/json/value.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/time/parse.h"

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
    TEXT_MAX = 1 << 20, /* bytes of a file or an answer */
};

struct credentials {
    const atomic_bool *is_cancelled;
    struct http_client *direct, *by_proxy; /* for the machine's own endpoints, and for STS */

    struct mutex lock;        /* of what follows; held while a source is asked */
    struct access_keys *keys; /* expires_ms 0: none yet */
    int64_t renew_ms;
};

const char *aws_variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

int64_t aws_now_ms(void) { return clock_wall_ms() - clock_wall_ahead_ms(); }

static void wipe_text(char *text) {
    if (text) explicit_bzero(text, strlen(text));
    free(text);
}

static bool copy_key(char *to, size_t size, const char *key) {
    for (const char *c = key; *c; c++)
        if (*c <= ' ' || *c > '~') return false;
    return (size_t)snprintf(to, size, "%s", key) < size;
}

/* expiration: a time as text, or NULL for none. */
static int set_keys(struct access_keys *keys, const char *id, const char *secret, const char *token,
                    const char *expiration, const char *source, struct strbuf *error) {
    if (!id || !*id || !secret || !*secret)
        return object_fail(error, OE_INVALID, "%s lacks the access key's id or its secret", source);
    if (!copy_key(keys->id, sizeof keys->id, id) || !copy_key(keys->secret, sizeof keys->secret, secret) ||
        !copy_key(keys->token, sizeof keys->token, token ?: ""))
        return object_fail(error, OE_INVALID, "%s has a key that is too long, or is not ASCII without blanks",
                           source);

    keys->expires_ms = INT64_MAX;
    if (expiration && time_parse(expiration, 0, local_zone_offset, &keys->expires_ms))
        return object_fail(error, OE_INVALID, "%s has keys whose expiration is not a time", source);
    return 0;
}

static char *trim(char *text) {
    text += strspn(text, " \t\r\n");
    for (char *end = text + strlen(text); end > text && strchr(" \t\r\n", end[-1]);) *--end = 0;
    return text;
}

/* The caller wipes *text. */
static int read_text(const char *path, char **text, struct strbuf *error) {
    size_t len;
    int err = fs_read_all(fs_real(), path, TEXT_MAX, (uint8_t **)text, &len);
    if (!err) return 0;
    return object_fail(error, err == OE_NOTFOUND ? err : OE_INVALID, "%s cannot be read: %s", path,
                       oerr_text(err));
}

/* 0: it has answered 200. The caller frees *response in any case. */
static int ask(struct credentials *credentials, struct http_client *client, struct http_request *request,
               struct http_response *response, struct strbuf *error) {
    request->timeout_ms = TIMEOUT_MS;
    request->is_cancelled = credentials->is_cancelled;
    strbuf_reset(error);
    strbuf_adds(error, "the source of the credentials for S3 fails: ");
    if (http_send(client, request, response, error)) return OE_AGAIN;

    int status = response->status;
    if (status == 200) return 0;

    char *url = url_without_login(request->url);
    bool is_passing = status == 429 || status >= 500 ||
                      kstr_is(xml_find(xml_of(&response->body), "Code"), "IDPCommunicationError");
    strbuf_addf(error, "%s answers %d", url, status);
    free(url);
    return is_passing ? OE_AGAIN : OE_INVALID;
}

/* ---- the environment, and a web identity ---- */

static int from_environment(struct access_keys *keys, struct strbuf *error) {
    const char *id = aws_variable("AWS_ACCESS_KEY_ID"), *secret = aws_variable("AWS_SECRET_ACCESS_KEY");
    if (!id && !secret) return OE_NOTFOUND;
    return set_keys(keys, id, secret, aws_variable("AWS_SESSION_TOKEN"), NULL,
                    "the environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY)", error);
}

static int read_sts_answer(struct kstr answer, struct access_keys *keys, struct strbuf *error) {
    struct kstr found = xml_find(answer, "Credentials");
    char *texts[] = {xml_text(found, "AccessKeyId"), xml_text(found, "SecretAccessKey"),
                     xml_text(found, "SessionToken"), xml_text(found, "Expiration")};

    int err = set_keys(keys, texts[0], texts[1], texts[2], texts[3], "the answer of STS", error);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) wipe_text(texts[i]);
    return err;
}

static void add_parameter(struct strbuf *form, const char *name, const char *value) {
    strbuf_addf(form, "&%s=", name);
    url_add_encoded(form, value, strlen(value), "");
}

/* The file is read each time, because whoever provides it replaces the token. */
static int from_web_identity(struct credentials *credentials, const char *token_path, const char *role,
                             const char *region, struct access_keys *keys, struct strbuf *error) {
    if (!token_path) return OE_NOTFOUND;
    if (!role) return object_fail(error, OE_INVALID, "a web identity needs a role: set AWS_ROLE_ARN");
    char *token;
    if (read_text(token_path, &token, error)) return OE_INVALID;

    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    strbuf_adds(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    add_parameter(&form, "RoleArn", role);
    add_parameter(&form, "RoleSessionName", aws_variable("AWS_ROLE_SESSION_NAME") ?: "ottla");
    add_parameter(&form, "WebIdentityToken", trim(token));
    if (!strbuf_ok(&form)) abort();

    char *amazons =
        xasprintf("https://sts.%s.amazonaws.com%s", region, strncmp(region, "cn-", 3) ? "" : ".cn");
    struct http_request request = {
        .url = aws_variable("AWS_ENDPOINT_URL_STS") ?: aws_variable("AWS_ENDPOINT_URL") ?: amazons,
        .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
        .body = form.s,
        .body_len = form.len,
    };
    struct http_response response;
    int err = ask(credentials, credentials->by_proxy, &request, &response, error);
    if (err == OE_INVALID) strbuf_adds(error, ": check the role, and that it trusts this web identity");
    if (!err) err = read_sts_answer(xml_of(&response.body), keys, error);

    http_response_free(&response);
    free(amazons);
    wipe_text(form.s);
    wipe_text(token);
    return err;
}

/* ---- profiles ---- */

struct profile {
    const char *name;
    bool is_found;
    char *id, *secret, *token, *token_path, *role;
    bool needs_other_tools;
};

static void set_profile_key(struct profile *profile, const char *key, const char *value) {
    const struct {
        const char *key;
        char **value;
    } fields[] = {{"aws_access_key_id", &profile->id},
                  {"aws_secret_access_key", &profile->secret},
                  {"aws_session_token", &profile->token},
                  {"web_identity_token_file", &profile->token_path},
                  {"role_arn", &profile->role}};

    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (!strcasecmp(key, fields[i].key) && !*fields[i].value) *fields[i].value = xstrdup(value);
    if (!strcmp(key, "credential_process") || !strncmp(key, "sso_", 4) || !strcmp(key, "login_session"))
        profile->needs_other_tools = true;
}

/* In the configuration's file, a section is [default] or [profile NAME]. */
static bool is_section_of(const struct profile *profile, char *line, bool is_config) {
    line[strcspn(line, "]")] = 0;
    char *name = trim(line + 1);
    if (is_config && !strncmp(name, "profile ", 8)) return !strcmp(trim(name + 8), profile->name);
    return (!is_config || !strcmp(name, "default")) && !strcmp(name, profile->name);
}

static int read_profile(struct profile *profile, bool is_config, struct strbuf *error) {
    const char *given = aws_variable(is_config ? "AWS_CONFIG_FILE" : "AWS_SHARED_CREDENTIALS_FILE");
    const char *home = aws_variable("HOME");
    if (!given && !home) return 0;

    char *path = given ? xstrdup(given) : xasprintf("%s/.aws/%s", home, is_config ? "config" : "credentials");
    char *text;
    int err = read_text(path, &text, error);
    free(path);

    /* A service often has a home that it may not enter. */
    if (err) return err == OE_NOTFOUND || !given ? 0 : err;

    size_t len = strlen(text);
    bool is_inside = false;
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        line = trim(line);
        char *equals = strchr(line, '=');
        if (*line == '[') {
            is_inside = is_section_of(profile, line, is_config);
            profile->is_found |= is_inside;
        } else if (is_inside && equals) {
            *equals = 0;
            set_profile_key(profile, trim(line), trim(equals + 1));
        }
    }
    explicit_bzero(text, len);
    free(text);
    return 0;
}

static int use_profile(struct credentials *credentials, const struct profile *profile, const char *region,
                       struct access_keys *keys, struct strbuf *error) {
    if (profile->token_path)
        return from_web_identity(credentials, profile->token_path, profile->role, region, keys, error);
    if (!profile->role && (profile->id || profile->secret))
        return set_keys(keys, profile->id, profile->secret, profile->token, NULL, "the AWS profile", error);

    if (profile->role || profile->needs_other_tools)
        return object_fail(error, OE_INVALID,
                           "the AWS profile %s assumes a role, or logs in by another program, which ottla "
                           "does not do: set the variables that `aws configure export-credentials --format "
                           "env` prints",
                           profile->name);
    if (!profile->is_found && aws_variable("AWS_PROFILE"))
        return object_fail(
            error, OE_INVALID,
            "AWS_PROFILE: there is no profile %s: add it to ~/.aws/credentials, or unset the variable",
            profile->name);
    return OE_NOTFOUND;
}

static int from_profile(struct credentials *credentials, const char *region, struct access_keys *keys,
                        struct strbuf *error) {
    struct profile profile = {aws_variable("AWS_PROFILE") ?: "default"};
    int err = read_profile(&profile, false, error) ?: read_profile(&profile, true, error);
    if (!err) err = use_profile(credentials, &profile, region, keys, error);

    wipe_text(profile.id);
    wipe_text(profile.secret);
    wipe_text(profile.token);
    free(profile.token_path);
    free(profile.role);
    return err;
}

/* ---- the endpoints of a container and of an instance ---- */

static int ask_for_keys(struct credentials *credentials, struct http_request *request, const char *source,
                        struct access_keys *keys, struct strbuf *error) {
    struct http_response response;
    struct arena arena;
    char why[JVALUE_WHY];
    secret_arena_init(&arena);

    int err = ask(credentials, credentials->direct, request, &response, error);
    if (!err) {
        const struct jvalue *answer =
            jvalue_load(strbuf_str(&response.body), response.body.len, (struct jvalue_rules){0}, &arena, why);
        err = set_keys(keys, jvalue_text(jvalue_get(answer, "AccessKeyId")),
                       jvalue_text(jvalue_get(answer, "SecretAccessKey")),
                       jvalue_text(jvalue_get(answer, "Token")),
                       jvalue_text(jvalue_get(answer, "Expiration")), source, error);
    }
    secret_arena_free(&arena);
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
    const char *relative = aws_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *full = aws_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *token_path = aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if (!relative && !full) return OE_NOTFOUND;

    char *url = relative ? xasprintf("http://" CONTAINER_HOST "%s", relative) : xstrdup(full), *token = NULL;
    int err = 0;
    if (!may_get_token(url))
        err = object_fail(error, OE_INVALID,
                          "the container's endpoint for credentials must use https, or be on this machine");
    if (!err && token_path && read_text(token_path, &token, error)) err = OE_INVALID;

    const char *login = token ? trim(token) : aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    struct http_request request = {.url = url, .headers = {{"Authorization", login}}};
    if (!err)
        err = ask_for_keys(credentials, &request, "the answer of the container's endpoint", keys, error);
    wipe_text(token);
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
    int err = ask(credentials, credentials->direct, &request, &token, error);

    /* Most machines are no instances, and their users should not have to wait for the retries. */
    if (err && !token.status && !credentials->keys->expires_ms)
        err = object_fail(error, OE_INVALID, NO_CREDENTIALS " (%s does not answer either)", endpoint);
    if (err) goto out;

    request = (struct http_request){.url = roles_url,
                                    .headers = {{"X-aws-ec2-metadata-token", strbuf_str(&token.body)}},
                                    .connect_ms = LOCAL_CONNECT_MS};
    err = ask(credentials, credentials->direct, &request, &role, error);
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

/* ---- the chain ---- */

static int ask_sources(struct credentials *credentials, const char *region, struct access_keys *keys,
                       struct strbuf *error) {
    int err = from_environment(keys, error);
    if (err == OE_NOTFOUND) err = from_profile(credentials, region, keys, error);
    if (err == OE_NOTFOUND)
        err = from_web_identity(credentials, aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                                aws_variable("AWS_ROLE_ARN"), region, keys, error);
    if (err == OE_NOTFOUND) err = from_container(credentials, keys, error);
    if (err != OE_NOTFOUND) return err;

    if (!strcasecmp(aws_variable("AWS_EC2_METADATA_DISABLED") ?: "", "true"))
        return object_fail(error, OE_INVALID, NO_CREDENTIALS);
    const char *endpoint = aws_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?: INSTANCE_ENDPOINT;
    return credentials_ask_instance(credentials, endpoint, keys, error);
}

/* With the lock. *scratch is overwritten. Keys that are still valid outlast a source that fails. */
static int renew(struct credentials *credentials, const char *region, struct access_keys *scratch,
                 struct strbuf *error) {
    int err = ask_sources(credentials, region, scratch, error);
    int64_t now_ms = aws_now_ms();

    if (!err) {
        *credentials->keys = *scratch;
        int64_t due_ms =
            scratch->expires_ms == INT64_MAX ? now_ms + REREAD_MS : scratch->expires_ms - EARLY_MS;
        credentials->renew_ms = due_ms > now_ms + PAUSE_MS ? due_ms : now_ms + PAUSE_MS;
    } else if (now_ms < credentials->keys->expires_ms) {
        LOG_LIMITED(LOG_WARN, "objects", "continuing with the earlier keys: %s", strbuf_str(error));
        credentials->renew_ms = now_ms + FAILED_PAUSE_MS;
        err = 0;
    }
    if (!err) strbuf_reset(error);
    return err;
}

int credentials_get(struct credentials *credentials, const char *region, struct access_keys *keys,
                    struct strbuf *error) {
    mutex_lock(&credentials->lock);
    int64_t now_ms = aws_now_ms();
    bool is_due = now_ms >= credentials->renew_ms || now_ms >= credentials->keys->expires_ms;

    int err = is_due ? renew(credentials, region, keys, error) : 0;
    *keys = *credentials->keys;
    mutex_unlock(&credentials->lock);
    return err;
}

void credentials_doubt(struct credentials *credentials) {
    mutex_lock(&credentials->lock);
    credentials->renew_ms = 0;
    mutex_unlock(&credentials->lock);
}

struct credentials *credentials_create(const atomic_bool *is_cancelled) {
    struct credentials *credentials = xmalloc(sizeof *credentials);
    *credentials = (struct credentials){is_cancelled, trusting_client_create(http_no_proxy),
                                        trusting_client_create(NULL)};
    mutex_init(&credentials->lock);

    credentials->keys = secret_alloc(sizeof *credentials->keys);
    if (!credentials->keys) abort();
    memset(credentials->keys, 0, sizeof *credentials->keys);
    return credentials;
}

void credentials_free(struct credentials *credentials) {
    if (!credentials) return;

    secret_free(credentials->keys);
    mutex_destroy(&credentials->lock);
    http_client_free(credentials->by_proxy);
    http_client_free(credentials->direct);
    free(credentials);
}
