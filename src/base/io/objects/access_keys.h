/* The keys that sign requests to AWS. Pure. No message has a key or a token. */
#ifndef OTTLA_BASE_IO_OBJECTS_ACCESS_KEYS_H
#define OTTLA_BASE_IO_OBJECTS_ACCESS_KEYS_H

#include "base/strbuf.h"

/* Printable ASCII without blanks. Wipe it after use. */
struct access_keys {
    char id[256], secret[256];
    char token[8192];   /* "": none */
    int64_t expires_ms; /* since 1970, by AWS's clock; INT64_MAX: never */
};

/* The keys as a source gives them. Any of the texts may be NULL. */
struct access_key_texts {
    const char *id, *secret, *token, *expiration;
};

/* 0, or OE_INVALID with a line that begins with `source`. */
int access_keys_set(struct access_keys *keys, struct access_key_texts texts, const char *source,
                    struct strbuf *error);

enum access_key_format {
    KEYS_OF_ENDPOINT, /* as the credentials endpoint of a container or an instance returns them */
    KEYS_OF_PROCESS,  /* the output of a credential_process */
};
/* The same from a JSON document. */
int access_keys_parse(struct access_keys *keys, const struct strbuf *json, enum access_key_format format,
                      const char *source, struct strbuf *error);

#endif
