/* The bearer tokens of Azure and Google. The first source that is set up counts, and if it fails no later one
 * is tried, since that would be another identity. A token is renewed five minutes early, by the call that
 * needs it. No message has a token or a key. Private to this folder.
 *
 *   1. The machine's tokens and secrets go only to https, or to this machine.
 *   2. The metadata service is asked at its usual address, and Google about a connector's key, only if the
 *      store is at https on another machine. So an emulator never gets a real identity that nobody has
 *      named. */
#ifndef OTTLA_BASE_IO_OBJECTS_TOKENS_H
#define OTTLA_BASE_IO_OBJECTS_TOKENS_H

#include "base/io/objects/cloud.h"

struct tokens;

struct token {
    char *text;      /* from malloc; its owner wipes it */
    int64_t life_ms; /* from now on */
};

/* What a source gets. */
struct token_context {
    const struct cloud_account *account;
    int64_t now_ms;     /* since 1970, by the cloud's clock as far as that is known */
    bool is_real_store; /* at https on another machine: rule 2 */
    struct tokens *tokens;
};

/* 0, or with a line in *error OE_AGAIN (the source is unreachable or busy) or OE_INVALID. */
typedef int token_source(const struct token_context *context, struct token *token, struct strbuf *error);
token_source azure_fetch_token, google_fetch_token;

/* Rule 2. */
bool tokens_is_real_store(const struct cloud_account *account);
/* Is this the JSON of a service account's key, with which a token can be signed? */
bool google_is_service_account_key(const char *json);

/* ---- for a store; any thread, and calls block ---- */

/* It asks nobody yet, and borrows its arguments. skew_ms: as in answer.h. is_command: somebody waits for
 * the result, so a metadata service is waited for only if something shows that it exists. */
struct tokens *tokens_create(token_source *source, const struct cloud_account *account,
                             const _Atomic int64_t *skew_ms, const atomic_bool *is_cancelled,
                             bool is_command);
void tokens_free(struct tokens *tokens); /* NULL is allowed */

/* *bearer gets "Bearer TOKEN", which the caller wipes. The results are those of a source; after OE_AGAIN,
 * *pause_s is the pause that its service has asked for. */
int tokens_get(struct tokens *tokens, char **bearer, int64_t *pause_s, struct strbuf *error);
/* The store has refused this one. Unless it has been replaced already, the next call asks the source. */
void tokens_discard(struct tokens *tokens, const char *bearer);

/* ---- for a source ---- */

struct token_request {
    const char *url;
    const char *form, *json; /* the body of a POST; both NULL: it is a GET */
    struct http_header header;

    /* For the machine's metadata service, which has no TLS and is never behind a proxy: what to say if it
     * does not exist. Otherwise NULL. */
    const char *if_absent;
    bool is_404_passing; /* Azure's says so while it is being updated */
    bool is_expected;    /* a variable names the service, so it exists */
    bool starts_late;    /* GKE's refuses a new pod for its first seconds, with any status */
};

/* Asks a service for a token. The results are those of a source. */
int token_ask(const struct token_context *context, const struct token_request *request, struct token *token,
              struct strbuf *error);
/* Reads a small file with a secret, and removes the blanks at its end. The caller wipes *text. 0 or
 * OE_INVALID. The message has the setting that names the file, since a path may be a pasted secret. */
int token_read_file(const char *path, const char *setting, char **text, struct strbuf *error);

#endif
