/* The calls of a store as requests to Azure Blob Storage (azure_request.c). Objects are block blobs.
 *
 * An object is one PUT, or above 64 MiB a list of blocks. Either has If-None-Match, and the server checks an
 * MD5 of each body. An object is absent only if the server says BlobNotFound. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/objects/bucket_upload.h"
#include "base/io/objects/cloud_store.h"
#include "base/io/objects/xml.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/sort.h"

enum { BLOCK_ID_TEXT = CLOUD_NONCE_TEXT + 16 };

static int azure_judge_missing(struct bucket *bucket, const char *name, const struct store_answer *answer,
                               struct strbuf *error) {
    return store_answer_has_code(answer, "BlobNotFound") ? OE_NOTFOUND : OE_INVALID;
}

/* ---- writing ---- */

static bool says_name_is_taken(const struct store_answer *answer) {
    /* InvalidBlockList: another writer's list has discarded these blocks. If the caller then finds no object
     * to compare, it begins again. */
    static const char *const codes[] = {"BlobAlreadyExists", "ConditionNotMet", "UnauthorizedBlobOverwrite",
                                        "InvalidBlockList"};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (store_answer_has_code(answer, codes[i])) return true;
    return store_answer_is_locked(answer);
}

static int send_body(struct bucket *bucket, struct bucket_request request, struct strbuf *error) {
    struct checksums sums;
    int err = bucket_compute_checksums(bucket, &request, CHECKSUM_MD5, &sums, error);
    if (err) return err;

    if (*sums.md5)
        request.md5 = sums.md5;
    else
        LOG_LIMITED(LOG_WARN, "objects",
                    "OpenSSL offers no MD5, so uploads to Azure have no checksum beyond TLS");

    struct store_answer answer;
    err = bucket_ask(bucket, &request, &answer, error);
    if (err == OE_INVALID && says_name_is_taken(&answer))
        err = bucket_fail(bucket, request.name, OE_EXISTS, "exists", error);
    store_answer_free(&answer);
    return err;
}

struct upload {
    struct bucket *bucket;
    const struct object *object;
    char nonce[CLOUD_NONCE_TEXT];
};

/* All writers of a name share its blocks, so the nonce keeps their contents apart. An id must be base64, and
 * any 40 digits are. */
static const char *print_block_id(const struct upload *upload, int index, char id[BLOCK_ID_TEXT]) {
    snprintf(id, BLOCK_ID_TEXT, "%s%08d", upload->nonce, index);
    return id;
}

static int send_block(void *arg, int index, size_t at, size_t len, struct strbuf *error) {
    const struct upload *upload = arg;
    char id[BLOCK_ID_TEXT];
    char *query = xasprintf("blockid=%s&comp=block", print_block_id(upload, index, id));

    struct bucket_request request = {"PUT",     upload->object->name, query, .body = upload->object, .at = at,
                                     .len = len};
    int err = send_body(upload->bucket, request, error);
    free(query);
    return err;
}

static int commit_blocks(const struct upload *upload, struct strbuf *error) {
    const struct object *object = upload->object;
    char id[BLOCK_ID_TEXT];
    struct strbuf xml;
    strbuf_init(&xml, SIZE_MAX);
    strbuf_adds(&xml, "<?xml version=\"1.0\" encoding=\"utf-8\"?><BlockList>");
    for (int i = 0; i < bucket_count_parts(object->len); i++)
        strbuf_addf(&xml, "<Latest>%s</Latest>", print_block_id(upload, i, id));
    strbuf_adds(&xml, "</BlockList>");
    if (!strbuf_ok(&xml)) abort();

    struct bucket_request request = {"PUT",
                                     object->name,
                                     "comp=blocklist",
                                     "application/xml",
                                     .is_conditional = true,
                                     .body = &(struct object){.bytes = xml.s, .len = xml.len},
                                     .len = xml.len,
                                     .object_type = object_content_type(object)};
    int err = send_body(upload->bucket, request, error);
    strbuf_free(&xml);
    return err;
}

static int azure_put(struct object_store *store, const struct object *object, struct strbuf *error) {
    struct upload upload = {bucket_of(store), object};
    struct bucket_request whole = {"PUT",
                                   object->name,
                                   .content_type = object_content_type(object),
                                   .is_conditional = !object->replaces,
                                   .begins_object = true,
                                   .body = object,
                                   .len = object->len};
    if (object->len <= BUCKET_ONE_PUT_MAX) return send_body(upload.bucket, whole, error);

    cloud_make_nonce(upload.nonce);
    return bucket_send_parts(upload.bucket, object->len, send_block, &upload, error)
               ?: commit_blocks(&upload, error);
}

/* ---- lists ---- */

/* max_results: as text. The caller frees *answer. */
static int ask_list(struct bucket *bucket, const struct object_page *page, const char *marker,
                    const char *max_results, struct store_answer *answer, struct strbuf *error) {
    *answer = (struct store_answer){0};
    if (azure_check_path(bucket, page->prefix, false, error)) return OE_INVALID;

    char *key_prefix = xasprintf("%s%s", bucket->prefix, page->prefix);
    struct strbuf query;
    strbuf_init(&query, SIZE_MAX);
    bucket_add_parameter(&query, "comp", "list");
    bucket_add_parameter(&query, "delimiter", page->depth == OBJECT_LIST_LEVEL ? "/" : NULL);
    bucket_add_parameter(&query, "marker", marker);
    bucket_add_parameter(&query, "maxresults", max_results);
    bucket_add_parameter(&query, "prefix", *key_prefix ? key_prefix : NULL);
    bucket_add_parameter(&query, "restype", "container");

    struct bucket_request request = {"GET", NULL, query.s, .result = "EnumerationResults",
                                     .answer_max = BUCKET_LIST_MAX};
    int err = bucket_ask(bucket, &request, answer, error);
    strbuf_free(&query);
    free(key_prefix);
    return err;
}

/* false: an entry cannot be read. */
static bool add_entries(const struct bucket *bucket, struct object_page *page, struct kstr list,
                        bool are_folders) {
    bool is_valid = true;

    for (struct kstr item; is_valid && xml_next(&list, are_folders ? "BlobPrefix" : "Blob", &item);) {
        /* With a hierarchical namespace, each directory is listed like an empty object. */
        if (!are_folders && kstr_is(xml_find(item, "ResourceType"), "directory")) continue;

        struct object_entry entry = {.is_folder = are_folders};
        char *key = xml_text(item, "Name"), *modified = xml_text(item, "Last-Modified");
        if (!are_folders)
            is_valid = !number_parse(xml_find(item, "Content-Length"), 0, INT64_MAX, &entry.size) &&
                       modified && store_parse_http_date(modified, &entry.modified_ms);

        is_valid = is_valid && bucket_add_entry(bucket, page, key, entry);
        free(modified);
        free(key);
    }
    return is_valid;
}

/* Adds the server's page at the marker, and sets page->next_token, which the marker must not be. */
static int read_page(struct bucket *bucket, struct object_page *page, const char *marker,
                     bool *is_hierarchical, struct strbuf *error) {
    struct store_answer answer;
    int err = ask_list(bucket, page, marker, "1000", &answer, error);
    struct kstr list = xml_of(&answer.http.body);

    if (!err) {
        bool is_valid = add_entries(bucket, page, list, false) && add_entries(bucket, page, list, true);
        if (xml_find(list, "NextMarker").len > 0)
            page->next_token = xml_text(list, "NextMarker") ?: xstrdup("");
        *is_hierarchical |= xml_find(list, "ResourceType").len >= 0;
        err = bucket_check_page(bucket, marker, page->next_token, is_valid, error);
    }
    store_answer_free(&answer);
    return err;
}

/* An account with a hierarchical namespace lists "a/b" before "a-b", unlike strcmp. So all of its pages are
 * read, and then sorted as one. */
static int azure_list(struct object_store *store, struct object_page *page, struct strbuf *error) {
    bool is_hierarchical = false;
    int err = read_page(bucket_of(store), page, page->token, &is_hierarchical, error);

    while (!err && is_hierarchical && page->next_token) {
        char *marker = page->next_token;
        page->next_token = NULL;
        err = read_page(bucket_of(store), page, marker, &is_hierarchical, error);
        free(marker);
    }
    sort_by(page->entries.at, page->entries.n, name);
    return err;
}

/* By a list, because a SAS token for a container may not read the container's properties. */
static int azure_prepare(struct object_store *store, struct strbuf *error) {
    struct store_answer answer;
    int err = ask_list(bucket_of(store), &(struct object_page){""}, NULL, "1", &answer, error);
    store_answer_free(&answer);
    return err;
}

const struct cloud_api azure_api = {
    {azure_prepare, bucket_check_free, azure_put, cloud_delete, cloud_clean, bucket_get, bucket_get_all,
     bucket_size, azure_list, cloud_close},
    {azure_url_of, cloud_attempt, azure_judge_missing},
    azure_fetch_token,
    azure_send,
    azure_is_success,
    azure_read_refusal,
};
