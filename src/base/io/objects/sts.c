#include "base/io/objects/sts.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/aws_answer.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/signature.h"
#include "base/io/objects/xml.h"
#include "base/mem.h"
#include "base/secret.h"

enum { TIMEOUT_MS = 10000 };

static void add_parameter(struct strbuf *form, const char *name, const char *value) {
    if (!value) return;

    strbuf_addf(form, "&%s=", name);
    url_add_encoded(form, value, strlen(value), "");
    if (!strbuf_ok(form)) abort();
}

static void begin_form(struct strbuf *form, const char *action, const struct s3_role *role) {
    strbuf_init(form, SIZE_MAX);
    strbuf_addf(form, "Action=%s&Version=2011-06-15", action);
    add_parameter(form, "RoleArn", role->arn);
    add_parameter(form, "RoleSessionName", role->session_name ?: "ottla");
    add_parameter(form, "DurationSeconds", role->duration_seconds);
}

/* signer: NULL for a request without a signature. The caller wipes and frees *answer. */
static int send_form(const struct sts *sts, const struct strbuf *form, const struct access_keys *signer,
                     struct store_answer *answer, struct strbuf *error) {
    char hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    signature_hash(form->s, form->len, hash);
    signature_time(store_now_ms() + sts->skew_ms, time);

    char *url = url_without_login(sts->url);
    const char *slashes = strstr(url, "://"), *host = slashes ? slashes + 3 : url;
    const char *path = host + strcspn(host, "/");
    char *authority = xstrndup(host, (size_t)(path - host));

    store_answer_init(answer);
    struct http_request request = {
        .url = sts->url,
        .headers = {{"content-type", "application/x-www-form-urlencoded"},
                    {"host", authority},
                    {"x-amz-date", signer ? time : NULL},
                    {"x-amz-security-token", signer && *signer->token ? signer->token : NULL}},
        .body = form->s,
        .body_len = form->len,
        .timeout_ms = TIMEOUT_MS,
        .is_cancelled = sts->is_cancelled,
        .header_lines = &answer->header_lines,
    };
    struct signed_request to_sign = {"POST", *path ? path : "/", "",   request.headers, hash,
                                     time,   sts->region,        "sts"};
    char *authorization = signer ? signature_add(&to_sign, signer->id, signer->secret) : NULL;

    strbuf_reset(error);
    strbuf_adds(error, "the source of the credentials for S3 fails: ");
    int err = http_send(sts->http, &request, &answer->http, error);
    if (!err) strbuf_addf(error, "%s answers %d", url, answer->http.status);

    free(authorization);
    free(authority);
    free(url);
    return err && err != OE_INVALID ? OE_AGAIN : err;
}

static void wipe_answer(struct store_answer *answer) {
    http_response_free(&answer->http);
    store_answer_free(answer);
}

static int read_keys(const struct store_answer *answer, struct access_keys *keys, struct strbuf *error) {
    struct kstr found = xml_find(xml_of(&answer->http.body), "Credentials");
    char *texts[] = {xml_text(found, "AccessKeyId"), xml_text(found, "SecretAccessKey"),
                     xml_text(found, "SessionToken"), xml_text(found, "Expiration")};

    int err = access_keys_set(keys, (struct access_key_texts){texts[0], texts[1], texts[2], texts[3]},
                              "the answer of STS", error);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) wipe_string(texts[i]);
    return err;
}

static const char *advice_for(const struct store_answer *answer, bool is_web_identity) {
    if (store_answer_has_code(answer, "RegionDisabledException"))
        return "activate STS in this region, or use another region";
    if (store_answer_has_code(answer, "ValidationError"))
        return "check the role's ARN, the session's name and its duration";
    if (is_web_identity)
        return "check the role, that it trusts this web identity, and that the token is current";

    if (store_answer_has_code(answer, "InvalidClientTokenId") ||
        store_answer_has_code(answer, "ExpiredToken") ||
        store_answer_has_code(answer, "SignatureDoesNotMatch"))
        return "check the keys that are to assume the role";
    return "check that the role trusts these keys, that they have sts:AssumeRole, and the external ID";
}

static int explain_refusal(const struct sts *sts, const struct s3_role *role, bool is_web_identity,
                           struct store_answer *answer, struct strbuf *error) {
    aws_answer_read_code(answer);
    if (*answer->code && !sts->hides_codes) strbuf_addf(error, " %s", answer->code);
    strbuf_addf(error, " for the role %s", role->arn);
    if (aws_answer_is_transient(answer)) return OE_AGAIN;

    strbuf_addf(error, ": %s", advice_for(answer, is_web_identity));
    return OE_INVALID;
}

/* signer may be the same as keys. */
static int ask_for_keys(struct sts *sts, const struct s3_role *role, const struct strbuf *form,
                        const struct access_keys *signer, struct access_keys *keys, struct strbuf *error) {
    struct store_answer answer;
    int err = send_form(sts, form, signer, &answer, error);

    /* The skew matters after a success too, because the keys expire by the server's clock. */
    if (!err && store_answer_corrects_skew(&answer, &sts->skew_ms) && signer && answer.http.status != 200) {
        wipe_answer(&answer);
        err = send_form(sts, form, signer, &answer, error);
    }

    sts->pause_ms = store_answer_pause_ms(&answer);
    if (!err && answer.http.status == 200)
        err = read_keys(&answer, keys, error);
    else if (!err)
        err = explain_refusal(sts, role, !signer, &answer, error);
    wipe_answer(&answer);
    return err;
}

int sts_assume_role(struct sts *sts, const struct s3_role *role, struct access_keys *keys,
                    struct strbuf *error) {
    struct strbuf form;
    begin_form(&form, "AssumeRole", role);
    add_parameter(&form, "ExternalId", role->external_id);

    int err = ask_for_keys(sts, role, &form, keys, keys, error);
    wipe_string(form.s);
    return err;
}

int sts_assume_role_with_web_identity(struct sts *sts, const struct s3_role *role, const char *token,
                                      struct access_keys *keys, struct strbuf *error) {
    struct strbuf form;
    begin_form(&form, "AssumeRoleWithWebIdentity", role);
    add_parameter(&form, "WebIdentityToken", token);

    int err = ask_for_keys(sts, role, &form, NULL, keys, error);
    wipe_string(form.s);
    return err;
}
