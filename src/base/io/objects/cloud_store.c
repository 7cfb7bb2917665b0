/* An attempt ends as one to S3 does (s3_request.c). The corrections are those of the clock, and of a token
 * that has been revoked. */
#include "base/io/objects/cloud_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/trust.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"

/* ---- attempts ---- */

/* err: the result of sending the request. A server may refuse a request before it has read all of it, and
 * then break the connection. So a refusal counts even if the transfer has failed. */
static int judge_answer(struct cloud_store *cloud, const struct bucket_request *request,
                        struct store_answer *answer, int err, struct strbuf *error) {
    struct bucket *bucket = &cloud->bucket;
    if (err == OE_INVALID || !answer->http.status || cloud->api->is_success(request, answer)) return err;
    if (answer->http.status / 100 == 2)
        return bucket_fail(bucket, request->name, OE_AGAIN, CLOUD_STRANGE_ANSWER, error);

    const char *advice = cloud->api->read_refusal(answer);
    bucket_describe_refusal(bucket, request->name, answer, error);
    if (!advice) return OE_AGAIN;

    strbuf_addf(error, ": %s", advice);
    return OE_INVALID;
}

/* true: the next attempt will be different. */
static bool correct_login(struct cloud_store *cloud, const struct store_answer *answer, const char *bearer) {
    int status = answer->http.status;
    if (status != 401 && status != 403) return false;

    int64_t skew_ms = atomic_load(&cloud->bucket.skew_ms);
    bool has_new_skew = store_answer_corrects_skew(answer, &skew_ms);
    if (has_new_skew) atomic_store(&cloud->bucket.skew_ms, skew_ms);

    bool is_token_refused = bearer && status == 401;
    if (is_token_refused) tokens_discard(cloud->tokens, bearer);
    return has_new_skew || is_token_refused;
}

/* As tokens_get. A failure of the machine's credentials may quote its settings, which are not for those who
 * can read a connector's status. */
static int get_bearer(struct cloud_store *cloud, char **bearer, int64_t *pause_s, struct strbuf *error) {
    int err = cloud->tokens ? tokens_get(cloud->tokens, bearer, pause_s, error) : 0;
    if (!err || !cloud->bucket.is_connector || cloud->account.key) return err;

    LOG_LIMITED(LOG_WARN, "objects", "cannot use this machine's credentials: %s", strbuf_str(error));
    return object_fail(error, err, "the server gets no token with its own credentials, and its log says why");
}

int cloud_attempt(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
                  struct strbuf *error) {
    struct cloud_store *cloud = cloud_of(&bucket->store);

    for (bool is_first = true;; is_first = false) {
        store_answer_free(answer);
        store_answer_init(answer);
        strbuf_reset(error);

        char *bearer = NULL;
        int err = get_bearer(cloud, &bearer, &answer->http.asked_pause_s, error);
        if (!err)
            err = judge_answer(cloud, request, answer,
                               cloud->api->send(cloud, request, bearer, answer, error), error);

        bool is_corrected = err && is_first && correct_login(cloud, answer, bearer);
        wipe_string(bearer);
        if (!is_corrected) return err;
    }
}

/* ---- calls ---- */

int cloud_delete(struct object_store *store, const char *name, struct strbuf *error) {
    struct store_answer answer;
    int err = bucket_ask_object(bucket_of(store), &(struct bucket_request){"DELETE", name}, &answer, error);
    if (err == OE_INVALID && store_answer_is_locked(&answer)) err = OE_EXISTS;
    store_answer_free(&answer);
    return err == OE_NOTFOUND ? 0 : err;
}

/* Both clouds discard an unfinished upload after a week, so there is nothing to remove. Like any
 * other call, this one fails if the store is not there. */
int cloud_clean(struct object_store *store, int64_t before_ms, object_filter *is_own, struct strbuf *error) {
    return store->ops->prepare(store, error);
}

void cloud_make_nonce(char nonce[CLOUD_NONCE_TEXT]) {
    snprintf(nonce, CLOUD_NONCE_TEXT, "%016" PRIx64 "%016" PRIx64, clock_entropy(), clock_entropy());
}

/* ---- the store ---- */

/* is_cancelled: NULL for the store's own flag. is_command: as for tokens_create. */
static struct cloud_store *make_store(struct cloud_account *account, const char *bucket, const char *prefix,
                                      struct http_client *http, const atomic_bool *is_cancelled,
                                      bool is_command) {
    const struct cloud_api *api = account->cloud == CLOUD_AZURE ? &azure_api : &google_api;
    struct cloud_store *cloud = xmalloc(sizeof *cloud);
    *cloud = (struct cloud_store){
        {{&api->store_ops}, &api->bucket_ops, xasprintf("%s%s", prefix, *prefix ? "/" : ""), http},
        api,
        *account,
        xstrdup(bucket)};

    bool has_azure_secret = account->cloud == CLOUD_AZURE && (account->key || account->sas);
    if (!has_azure_secret && !account->is_anonymous)
        cloud->tokens = tokens_create(api->fetch_token, &cloud->account, &cloud->bucket.skew_ms,
                                      is_cancelled ?: &cloud->bucket.store.is_cancelled, is_command);
    *account = (struct cloud_account){0};
    return cloud;
}

struct object_store *cloud_store_open(struct cloud_account *account, const char *bucket,
                                      const struct cloud_connector *connector) {
    struct cloud_store *cloud =
        make_store(account, bucket, "", connector->http, connector->is_stopping, false);
    cloud->bucket.is_connector = true;
    cloud->bucket.timeout_ms = connector->timeout_ms;
    cloud->bucket.store.retry = connector->retry;
    return &cloud->bucket.store;
}

struct object_store *cloud_store_create(struct cloud_account *account, const char *bucket, const char *prefix,
                                        const struct object_store_options *options) {
    bool is_command = options->takes_path;
    struct cloud_store *cloud =
        make_store(account, bucket, prefix, trusting_client_create(NULL, NULL), NULL, is_command);
    cloud->bucket.store.retry_ms = options->retry_ms;
    return &cloud->bucket.store;
}

void cloud_close(struct object_store *store) {
    struct cloud_store *cloud = cloud_of(store);
    tokens_free(cloud->tokens);
    cloud_account_free(&cloud->account);
    if (!cloud->bucket.is_connector) http_client_free(cloud->bucket.http);
    free(cloud->bucket.prefix);
    free(cloud->name);
    free(cloud);
}
