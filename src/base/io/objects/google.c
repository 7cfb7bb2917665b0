/* The calls of a store as requests to the JSON API of Google Cloud Storage; google_upload.c has the writing.
 *
 * A missing object and a missing bucket get the same 404, with the same code. So an object is absent only if
 * a list of the bucket then lacks it too. */
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/cloud_store.h"
#include "base/io/objects/lifecycle.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/secret.h"
#include "base/sort.h"
#include "base/time/parse.h"

enum { TREE_MAX = 8 * BUCKET_LIST_MAX }; /* bytes of a parsed answer */

/* ---- requests ---- */

static char *google_url_of(struct bucket *bucket, const char *name) {
    const struct cloud_store *cloud = cloud_of(&bucket->store);
    return xasprintf("gs://%s/%s%s", cloud->name, bucket->prefix, name ?: "");
}

/* An upload has the object's name in its body, or in its session. */
static void print_url(const struct cloud_store *cloud, const struct bucket_request *request,
                      struct strbuf *url) {
    bool is_upload = request->body, names_object = request->name && !is_upload;
    strbuf_addf(url, "%s%s/storage/v1/b/%s%s", cloud->account.endpoint, is_upload ? "/upload" : "",
                cloud->name, request->is_about_bucket ? "" : "/o");
    if (names_object) {
        strbuf_adds(url, "/");
        url_add_encoded(url, cloud->bucket.prefix, strlen(cloud->bucket.prefix), "");
        url_add_encoded(url, request->name, strlen(request->name), "");
    }

    const char *query = names_object && !strcmp(request->method, "GET") ? "alt=media" : request->query;
    if (query) strbuf_addf(url, "?%s", query);
    if (!strbuf_ok(url)) abort();
}

static int google_send(struct cloud_store *cloud, const struct bucket_request *request, const char *bearer,
                       struct store_answer *answer, struct strbuf *error) {
    struct strbuf url;
    strbuf_init(&url, SIZE_MAX);
    print_url(cloud, request, &url);

    struct http_request http = {.url = url.s,
                                .method = request->method,
                                .headers = {{"authorization", bearer},
                                            {"content-range", request->content_range},
                                            {"content-type", request->content_type},
                                            {"range", request->range}}};
    int err = bucket_send(&cloud->bucket, request, &http, answer, error);
    wipe_strbuf(&url);
    return err;
}

const struct jvalue *google_parse_answer(const struct store_answer *answer, struct arena *arena) {
    char why[JVALUE_WHY];
    arena_init(arena, TREE_MAX);
    return jvalue_load(strbuf_str(&answer->http.body), answer->http.body.len,
                       (struct jvalue_rules){.numbers_as_strings = true}, arena, why);
}

/* Lists and uploads are checked by those who read their answers. */
static bool google_is_success(const struct bucket_request *request, const struct store_answer *answer) {
    int status = answer->http.status;
    return status / 100 == 2 || (status == 308 && request->content_range);
}

static const char *google_read_refusal(struct store_answer *answer) {
    struct arena arena;
    const struct jvalue *causes =
        jvalue_get(jvalue_get(google_parse_answer(answer, &arena), "error"), "errors");
    store_answer_set_code(answer, jvalue_text(jvalue_get(jvalue_item(causes, 0), "reason")));
    arena_free(&arena);

    if (store_answer_has_transient_status(answer) || store_answer_has_code(answer, "rateLimitExceeded") ||
        store_answer_has_code(answer, "userRateLimitExceeded"))
        return NULL;
    if (store_answer_is_locked(answer))
        return "a retention policy or a hold protects the object: keep data for longer than the bucket locks "
               "it";
    if (store_answer_has_code(answer, "orgPolicyConstraintFailed"))
        return "a policy of the organization forbids this request: check its constraints on the bucket";

    switch (answer->http.status) {
    case 401: return "check the credentials, and whether their key has been deleted";
    case 403:
        return "the credentials need the role Storage Object User on this bucket, and a scope that allows "
               "writing";
    case 404: return "check that this is the address of Google Cloud Storage, and create the bucket";
    case 400: return "the request was damaged on its way, or this is not the address of Google Cloud Storage";
    default: return "check that this is the address of Google Cloud Storage";
    }
}

/* ---- lists ---- */

/* false: an entry cannot be read. */
static bool add_entries(const struct bucket *bucket, struct object_page *page, const struct jvalue *list) {
    const struct jvalue *objects = jvalue_get(list, "items"), *folders = jvalue_get(list, "prefixes");

    for (uint32_t i = 0; i < jvalue_count(objects); i++) {
        const struct jvalue *item = jvalue_item(objects, i);
        const char *created = jvalue_text(jvalue_get(item, "timeCreated"));
        struct object_entry entry = {0};
        if (number_parse(jvalue_kstr(jvalue_get(item, "size")), 0, INT64_MAX, &entry.size) || !created ||
            time_parse_date(created, NULL, &entry.modified_ms) ||
            !bucket_add_entry(bucket, page, jvalue_text(jvalue_get(item, "name")), entry))
            return false;
    }

    for (uint32_t i = 0; i < jvalue_count(folders); i++)
        if (!bucket_add_entry(bucket, page, jvalue_text(jvalue_item(folders, i)),
                              (struct object_entry){.is_folder = true}))
            return false;
    return true;
}

static int read_list(struct bucket *bucket, struct object_page *page, const struct store_answer *answer,
                     struct strbuf *error) {
    struct arena arena;
    const struct jvalue *list = google_parse_answer(answer, &arena),
                        *token = jvalue_get(list, "nextPageToken");
    int err;

    if (kstr_is(jvalue_kstr(jvalue_get(list, "kind")), "storage#objects")) {
        if (token) page->next_token = xstrdup(jvalue_text(token) ?: "");
        err =
            bucket_check_page(bucket, page->token, page->next_token, add_entries(bucket, page, list), error);
        sort_by(page->entries.at, page->entries.n, name);
    } else {
        err = bucket_fail(bucket, NULL, OE_AGAIN, CLOUD_STRANGE_ANSWER, error);
    }
    arena_free(&arena);
    return err;
}

/* max_results: as text. */
static int ask_list(struct bucket *bucket, struct object_page *page, const char *max_results,
                    struct strbuf *error) {
    char *key_prefix = xasprintf("%s%s", bucket->prefix, page->prefix);
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "delimiter", page->depth == OBJECT_LIST_LEVEL ? "/" : NULL);
    bucket_add_parameter(&query, "fields", "kind,nextPageToken,prefixes,items(name,size,timeCreated)");
    bucket_add_parameter(&query, "maxResults", max_results);
    bucket_add_parameter(&query, "pageToken", page->token);
    bucket_add_parameter(&query, "prefix", key_prefix);

    struct bucket_request request = {"GET", NULL, query.s, .answer_max = BUCKET_LIST_MAX};
    struct store_answer answer;
    int err = bucket_ask(bucket, &request, &answer, error) ?: read_list(bucket, page, &answer, error);
    store_answer_free(&answer);
    strbuf_free(&query);
    free(key_prefix);
    return err;
}

static int google_list(struct object_store *store, struct object_page *page, struct strbuf *error) {
    return ask_list(bucket_of(store), page, "1000", error);
}

/* By a list, because the role for objects may not read the bucket's properties. */
static int google_prepare(struct object_store *store, struct strbuf *error) {
    struct object_page page = {""};
    int err = ask_list(bucket_of(store), &page, "1", error);
    object_page_empty(&page);
    return err;
}

/* A name is the first of all names that begin with it. */
static int google_judge_missing(struct bucket *bucket, const char *name, const struct store_answer *answer,
                                struct strbuf *error) {
    struct object_page page = {name};
    int err = ask_list(bucket, &page, "1", error);
    bool is_listed = page.entries.n && !strcmp(page.entries.at[0].name, name);
    object_page_empty(&page);

    if (!err && is_listed) return bucket_fail(bucket, name, OE_AGAIN, "answers 404, but is listed", error);
    return err ?: OE_NOTFOUND;
}

const struct cloud_api google_api = {
    {google_prepare, bucket_check_free, google_put, cloud_delete, cloud_clean, bucket_get, bucket_get_all,
     bucket_size, google_list, cloud_close, google_ask_harm},
    {google_url_of, cloud_attempt, google_judge_missing},
    google_fetch_token,
    google_send,
    google_is_success,
    google_read_refusal,
};
