/* Objects in a container of Azure Blob Storage, or in a bucket of Google Cloud Storage. Both are called a
 * bucket here. S3 has more settings, and its own header. */
#ifndef OTTLA_BASE_IO_OBJECTS_CLOUD_H
#define OTTLA_BASE_IO_OBJECTS_CLOUD_H

#include "base/io/net/http_client.h"
#include "base/io/objects/store.h"

enum cloud { CLOUD_AZURE, CLOUD_GOOGLE };

/* "azure://" or "gs://" */
const char *cloud_scheme(enum cloud cloud);
/* What follows either scheme in the URL, and then *cloud is set; or NULL. */
const char *cloud_after_scheme(const char *url, enum cloud *cloud);
/* Does it have only the characters that the cloud allows? They become part of a URL. */
bool cloud_is_valid_bucket(enum cloud cloud, const char *bucket);

/* ---- accounts ---- */

enum account_field {
    ACCOUNT_ENDPOINT, /* "https://host", perhaps with a port and a path */
    ACCOUNT_NAME,     /* Azure's storage account */
    ACCOUNT_KEY,      /* Azure's shared key in base64, or the JSON of a key of Google's service account */
    ACCOUNT_SAS,      /* Azure's shared access signature: a URL's query */
    ACCOUNT_FIELDS
};

/* Where the buckets are, and who asks. Without a key or a signature, the machine's identity asks. */
struct cloud_account {
    enum cloud cloud;
    char *endpoint;         /* without a slash at its end */
    char *name, *key, *sas; /* each may be NULL */
    bool is_anonymous;      /* Google's emulator gets no credentials */
};

/* Checks and copies the texts, of which any may be NULL. The default endpoint is the cloud's own. Returns
 * NULL, or a static "expected …" about *faulty. Free the account in either case. Pure. */
const char *cloud_account_set(struct cloud_account *account, enum cloud cloud,
                              const char *const texts[ACCOUNT_FIELDS], enum account_field *faulty);
/* The machine's own account, from the variables that the cloud's tools read. 0 or OE_INVALID; free the
 * account in either case. */
int cloud_account_read(struct cloud_account *account, enum cloud cloud, struct strbuf *error);
/* Wipes the secrets. One that is all zeros is allowed. */
void cloud_account_free(struct cloud_account *account);

/* The bucket as readers of tables name it: "gs://BUCKET" or "abfss://BUCKET@ACCOUNT.dfs.core.windows.net".
 * The caller frees it. */
char *cloud_reader_url(const struct cloud_account *account, const char *bucket);

/* Where a connector's own key is exchanged for tokens, which its guards must allow; or NULL. Static. */
const char *cloud_token_url(const struct cloud_account *account);

/* ---- stores; each takes over the account, and sends nothing yet ---- */

/* What a connector's store borrows. */
struct cloud_connector {
    struct http_client *http;
    struct object_retry *retry;
    const atomic_bool *is_stopping; /* ends the requests for tokens */
    int timeout_ms;                 /* per request; one with a large body gets more time */
};

struct object_store *cloud_store_open(struct cloud_account *account, const char *bucket,
                                      const struct cloud_connector *connector);
/* For object_store_open. The prefix is "" or a valid name. */
struct object_store *cloud_store_create(struct cloud_account *account, const char *bucket, const char *prefix,
                                        const struct object_store_options *options);

#endif
