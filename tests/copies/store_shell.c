/* The calls of an object store, for store_cases.py. Each line of the input is a call and its arguments, with
 * tabs between them. Each gets the lines of its result, and then "= CODE MESSAGE". SIGUSR1 cancels the
 * store. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/profiles.h"
#include "base/io/objects/store.h"
#include "base/mem.h"

enum { WORDS_MAX = 8, ERROR_MAX = 4096 };

static struct object_store *store;
static struct aws_settings settings;
static struct credentials *credentials;
static struct strbuf error;

static void cancel(int signal) { object_store_cancel(store); }

static int64_t number(const char *word) { return strtoll(word, NULL, 10); }

/* name, path, at, len */
static int put(char **words, bool is_in_memory) {
    struct object object = {words[0], .len = (size_t)number(words[3]), .file_at = number(words[2])};
    struct file *file;
    if (fs_open(fs_real(), words[1], FS_READ, &file)) abort();

    char *bytes = is_in_memory ? xmalloc(object.len + 1) : NULL;
    if (bytes && file_pread(file, bytes, object.len, object.file_at) != (int64_t)object.len) abort();
    object.bytes = bytes;
    object.file = bytes ? NULL : file;

    int err = object_store_put(store, &object, &error);
    file_unref(file);
    free(bytes);
    return err;
}

/* name, path, at, len */
static int get(char **words) {
    size_t len = (size_t)number(words[3]);
    char *bytes = xmalloc(len + 1);
    int err = object_store_get(store, words[0], number(words[2]), bytes, len, &error);
    if (!err && fs_replace(fs_real(), words[1], bytes, len)) abort();
    free(bytes);
    return err;
}

/* name, path, limit */
static int get_all(char **words) {
    struct strbuf content;
    strbuf_init(&content, (size_t)number(words[2]));
    int err = object_store_get_all(store, words[0], &content, &error);
    if (!err && fs_replace(fs_real(), words[1], strbuf_str(&content), content.len)) abort();
    strbuf_free(&content);
    return err;
}

static int print_size(const char *name) {
    int64_t size;
    int err = object_store_size(store, name, &size, &error);
    if (!err) printf("%" PRId64 "\n", size);
    return err;
}

static int print_entry(void *arg, const struct object_entry *entry) {
    printf("%" PRId64 "\t%" PRId64 "\t%s\n", entry->size, entry->modified_ms, entry->name);
    return 0;
}

static void create_credentials(void) {
    static atomic_bool never;
    struct aws_profiles profiles;
    if (aws_profiles_load(&profiles, &error) || aws_settings_read(&settings, &profiles, NULL, &error))
        abort();
    aws_profiles_free(&profiles);
    credentials = credentials_create(&settings, false, &never);
}

/* instance: the address of a metadata service, or NULL for the whole chain. */
static int print_keys(const char *instance) {
    struct access_keys keys;
    if (!credentials) create_credentials();
    int err = instance ? credentials_ask_instance(credentials, instance, &keys, &error)
                       : credentials_get(credentials, &keys, &error);
    if (!err) printf("%s %s %s\n", keys.id, keys.secret, keys.token);
    return err;
}

static int call(const char *verb, char **words) {
    if (!strcmp(verb, "open")) {
        struct object_store_options options = {.url = words[0],
                                               .takes_path = number(words[1]),
                                               .endpoint = words[2],
                                               .retry_ms = (int)number(words[3]),
                                               .encryption = {words[4], words[5], "ALGORITHM", "KEY"}};
        object_store_close(store);
        store = NULL;
        return object_store_open(&options, &store, &error);
    }
    if (!strcmp(verb, "keys")) return print_keys(words[0]);
    if (!strcmp(verb, "prepare")) return object_store_prepare(store, &error);
    if (!strcmp(verb, "free")) return object_store_check_free(store, words[0], &error);
    if (!strcmp(verb, "put")) return put(words, true);
    if (!strcmp(verb, "put-file")) return put(words, false);
    if (!strcmp(verb, "get")) return get(words);
    if (!strcmp(verb, "get-all")) return get_all(words);
    if (!strcmp(verb, "size")) return print_size(words[0]);
    if (!strcmp(verb, "delete")) return object_store_delete(store, words[0], &error);
    if (!strcmp(verb, "clean")) return object_store_clean(store, number(words[0]), NULL, &error);

    enum object_depth depth = strcmp(verb, "level") ? OBJECT_LIST_ALL : OBJECT_LIST_LEVEL;
    return object_store_list(store, words[0], depth, print_entry, NULL, &error);
}

int main(void) {
    static const char *const codes[] = {
        [0] = "ok",
        [-OE_NOTFOUND] = "absent",
        [-OE_EXISTS] = "exists",
        [-OE_SHORT] = "short",
        [-OE_LIMIT] = "limit",
        [-OE_INVALID] = "refused",
        [-OE_CLOSED] = "failed",
        [-OE_AGAIN] = "again",
    };
    strbuf_init(&error, ERROR_MAX);
    signal(SIGUSR1, cancel);

    char *line = NULL;
    for (size_t cap = 0; getline(&line, &cap, stdin) > 0;) {
        char *words[WORDS_MAX] = {0}, *rest = line;
        line[strcspn(line, "\n")] = 0;
        for (int i = 0; rest && i < WORDS_MAX; i++) words[i] = strsep(&rest, "\t");

        int err = call(words[0], words + 1);
        printf("= %s %s\n", codes[-err], err ? strbuf_str(&error) : "");
        fflush(stdout);
    }

    free(line);
    object_store_close(store);
    credentials_free(credentials);
    aws_settings_free(&settings);
    strbuf_free(&error);
    return 0;
}
