/* The answers of S3, STS, Azure and Google. Input: a letter that chooses the call, and the answers to its
 * requests, separated by NULs. A capital letter asks Azure, and one with the highest bit set Google. An
 * answer is its status, its header lines, an empty line and its body. The linker gives all requests to
 * __wrap_http_send, so nothing is sent. After the letter i comes a file of profiles, and after k the output
 * of a credential_process. */
#include <ctype.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/net/http_client.h"
#include "base/io/objects/aws_settings.h"
#include "base/io/objects/credential_process.h"
#include "base/io/objects/sts.h"
#include "base/log.h"
#include "base/mem.h"
#include "fuzz.h"

enum { TEXT_MAX = 4096, RANGE_AT = 2, RANGE_LEN = 4 };

static char *answers; /* those that are left; NULL: none */
static const char *answers_end;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker demands this name */
int __wrap_http_send(struct http_client *client, const struct http_request *request,
                     struct http_response *response, struct strbuf *error);

int __wrap_http_send(struct http_client *client, const struct http_request *request,
                     struct http_response *response, struct strbuf *error) {
    /* Nothing of an answer may add a line to the next request. */
    ASSERT(!strpbrk(request->url, " \r\n"));
    for (const struct http_header *header = request->headers; header->name; header++)
        ASSERT(!header->value || !strpbrk(header->value, "\r\n"));

    *response = (struct http_response){0};
    strbuf_init(&response->body, request->response_max ?: TEXT_MAX);
    if (answers >= answers_end) {
        strbuf_adds(error, "the server is gone");
        return OE_CLOSED;
    }

    const char *head = answers, *gap = strstr(head, "\n\n"), *body = gap ? gap + 2 : "";
    answers += strlen(answers) + 1;
    response->status = 200 + (int)((strtoul(head, NULL, 10) - 200) % 400);
    strbuf_add(request->header_lines, head, gap ? (size_t)(gap + 1 - head) : strlen(head));
    if (!request->into || response->status / 100 != 2) {
        strbuf_adds(&response->body, body);
        return 0;
    }

    response->into_len = strnlen(body, request->into_max);
    memcpy(request->into, body, response->into_len);
    return body[response->into_len] ? OE_CLOSED : 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Fixed keys, and a port of this process at which nothing listens. */
static void set_environment(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int held = socket(AF_INET, SOCK_STREAM, 0);
    ASSERT(held >= 0 && !bind(held, (struct sockaddr *)&address, len));
    ASSERT(!getsockname(held, (struct sockaddr *)&address, &len));

    char endpoint[TEXT_MAX];
    snprintf(endpoint, sizeof endpoint, "http://127.0.0.1:%d", ntohs(address.sin_port));
    setenv("AWS_ENDPOINT_URL_S3", endpoint, 1);
    setenv("AWS_ACCESS_KEY_ID", "id", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    setenv("AWS_EC2_METADATA_DISABLED", "true", 1);
    setenv("STORAGE_EMULATOR_HOST", endpoint, 1);
    setenv("AZURE_STORAGE_SERVICE_ENDPOINT", endpoint, 1);
    setenv("AZURE_STORAGE_ACCOUNT", "account", 1);
    setenv("AZURE_STORAGE_KEY", "a2V5", 1);
    unsetenv("AZURE_STORAGE_CONNECTION_STRING");
    unsetenv("AZURE_STORAGE_SAS_TOKEN");
    unsetenv("HOME");
    log_set_level(LOG_FATAL);
}

static int check_entry(void *arg, const struct object_entry *entry) {
    ASSERT(!strncmp(entry->name, "a/", 2) && entry->size >= 0);
    ASSERT(entry->is_folder || object_name_is_valid(entry->name));
    return 0;
}

static int assume_role(struct strbuf *error) {
    struct sts sts = {.url = getenv("AWS_ENDPOINT_URL_S3"), .region = "r"};
    struct access_keys keys = {"id", "secret"};
    int err = sts_assume_role(&sts, &(struct s3_role){"first"}, &keys, error);
    return err ?: sts_assume_role(&sts, &(struct s3_role){"second"}, &keys, error);
}

static int read_profiles(struct strbuf *error) {
    struct aws_profiles profiles = {0};
    size_t len = (size_t)(answers_end - answers);
    aws_profiles_parse(&profiles, AWS_CONFIG_FILE, xstrndup(answers, len), len);

    vec_each (entry, &profiles.entries) {
        char *command = xstrdup(entry->value);
        ASSERT(!strpbrk(command, "\r\n\033"));
        free(credential_process_split(command));
        free(command);
    }

    struct aws_settings settings;
    int err = aws_settings_read(&settings, &profiles, NULL, error);
    aws_settings_free(&settings);
    aws_profiles_free(&profiles);
    return err;
}

static int read_process_output(struct strbuf *error) {
    struct access_keys keys;
    struct strbuf output = {answers, (size_t)(answers_end - answers)};
    return access_keys_parse(&keys, &output, KEYS_OF_PROCESS, "the output", error);
}

static int call(struct object_store *store, uint8_t letter, struct strbuf *error) {
    char range[RANGE_LEN];
    int64_t size = 0;
    struct strbuf content;
    strbuf_init(&content, TEXT_MAX / 4);

    int err;
    switch (letter) {
    case 'l': err = object_store_list(store, "a/", OBJECT_LIST_ALL, check_entry, NULL, error); break;
    case 'f': err = object_store_list(store, "a/", OBJECT_LIST_LEVEL, check_entry, NULL, error); break;
    case 'r': err = object_store_get(store, "a/b", RANGE_AT, range, sizeof range, error); break;
    case 'g': err = object_store_get_all(store, "a/b", &content, error); break;
    case 's': err = object_store_size(store, "a/b", &size, error); break;
    case 'p': err = object_store_put(store, &(struct object){"a/b", NULL, "abcd", 4}, error); break;
    case 'd': err = object_store_delete(store, "a/b", error); break;
    case 'c': err = object_store_clean(store, INT64_MAX, NULL, error); break;
    case 'a': err = assume_role(error); break;
    case 'i': err = read_profiles(error); break;
    case 'k': err = read_process_output(error); break;
    default: err = object_store_prepare(store, error);
    }

    ASSERT(err || (size >= 0 && content.len <= content.limit));
    strbuf_free(&content);
    return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static bool is_set_up;
    if (!is_set_up) set_environment();
    is_set_up = true;
    if (!size) return 0;

    char *text = memcpy(xcalloc(1, size + 1), data, size);
    answers = text + 1;
    answers_end = text + size;
    struct object_store *store;
    struct strbuf error;
    strbuf_init(&error, TEXT_MAX);
    const char *url = data[0] & 0x80 ? "gs://lake/p" : isupper(data[0]) ? "azure://lake/p" : "s3://lake/p";
    ASSERT(!object_store_open(&(struct object_store_options){.url = url}, &store, &error));

    /* An error is one line, whatever the server has sent. */
    if (call(store, (uint8_t)tolower(data[0] & 0x7f), &error))
        ASSERT(error.len && !strpbrk(error.s, "\r\n\033"));
    object_store_close(store);
    strbuf_free(&error);
    free(text);
    return 0;
}
