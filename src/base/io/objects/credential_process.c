/* No message has the command's arguments or its output, since either may hold a secret. */
#include "base/io/objects/credential_process.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/objects/backend.h"
#include "base/io/process/program.h"
#include "base/mem.h"

enum { TIMEOUT_MS = 60000, OUTPUT_MAX = 64 << 10, WHY_MAX = 256 };

/* Removes the quotes and backslashes of the word at *at, ends it, and moves *at past it. false: a quote is
 * not closed. */
static bool cut_word(char **at) {
    char *from = *at, *to = from, quote = 0;

    for (; *from && (quote || *from != ' '); from++) {
        bool escapes = *from == '\\' && from[1] && (!quote || (quote == '"' && strchr("\"\\", from[1])));
        if (escapes)
            *to++ = *++from;
        else if (*from == quote)
            quote = 0;
        else if (!quote && (*from == '"' || *from == '\''))
            quote = *from;
        else
            *to++ = *from;
    }

    *at = *from ? from + 1 : from;
    *to = 0;
    return !quote;
}

char **credential_process_split(char *command) {
    VEC(char *) words = {0};

    for (char *at = command; *(at += strspn(at, " "));) {
        vec_push(&words, at);
        if (cut_word(&at)) continue;
        vec_free(&words);
        return NULL;
    }
    vec_push(&words, NULL);
    return words.at;
}

static int check_file(const struct credential_process *process, struct strbuf *error) {
    const char *path = process->file->path;
    if (!process->trusts_home && !process->file->is_named)
        return object_fail(error, OE_INVALID,
                           "a server runs the credential_process of the AWS profile %s only from a file that "
                           "AWS_CONFIG_FILE or AWS_SHARED_CREDENTIALS_FILE names: set one of them",
                           process->profile);

    struct stat status;
    if (stat(path, &status) || (status.st_uid && status.st_uid != geteuid()) ||
        status.st_mode & (S_IWGRP | S_IWOTH))
        return object_fail(error, OE_INVALID,
                           "the credential_process of the AWS profile %s is not run, because other users can "
                           "change %s: give the file to this user or to root, and run `chmod go-w` on it",
                           process->profile, path);
    return 0;
}

static int run_program(const struct credential_process *process, char *const *words,
                       const atomic_bool *is_cancelled, struct access_keys *keys, struct strbuf *error) {
    struct strbuf output, why;
    strbuf_init(&output, OUTPUT_MAX);
    strbuf_init(&why, WHY_MAX);
    strbuf_reserve(&output, OUTPUT_MAX); /* growing would leave copies of the keys behind */

    int err = program_read_output(words, TIMEOUT_MS, is_cancelled, &output, &why);
    if (err)
        err = object_fail(error, err == OE_TIMEOUT ? OE_AGAIN : OE_INVALID,
                          "%s, the credential_process of the AWS profile %s, fails: %s", words[0],
                          process->profile, strbuf_str(&why));
    else
        err = access_keys_parse(keys, &output, KEYS_OF_PROCESS, "the output of credential_process", error);

    if (output.s) explicit_bzero(output.s, output.len);
    strbuf_free(&output);
    strbuf_free(&why);
    return err;
}

int credential_process_run(const struct credential_process *process, const atomic_bool *is_cancelled,
                           struct access_keys *keys, struct strbuf *error) {
    int err = check_file(process, error);
    if (err) return err;

    char *command = xstrdup(process->command), **words = credential_process_split(command);
    if (words && words[0])
        err = run_program(process, words, is_cancelled, keys, error);
    else
        err = object_fail(error, OE_INVALID,
                          "the credential_process of the AWS profile %s has an unclosed quote",
                          process->profile);

    explicit_bzero(command, strlen(process->command));
    free(command);
    free(words);
    return err;
}
