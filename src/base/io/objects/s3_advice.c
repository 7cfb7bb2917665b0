/* What to do about a request that S3 has refused. The advice is chosen by the error's code and by words of
 * its message, but never quotes the message. */
#include <string.h>

#include "base/io/objects/s3_request.h"

/* NULL: the answer names no cause that has its own advice. The server's words only choose the advice. */
static const char *advice_by_cause(const struct store_answer *answer) {
    if (store_answer_is_locked(answer) || aws_answer_mentions(answer, "by object lock") ||
        aws_answer_mentions(answer, "WORM protected"))
        return "Object Lock or a retention policy protects the object until its retention period or legal "
               "hold ends: keep data for longer than the bucket locks it";
    if (store_answer_has_code(answer, "InvalidObjectState"))
        return "the object is archived, and ottla cannot read it there: restore it with `aws s3api "
               "restore-object`, and exclude this prefix from rules that archive objects";
    if (store_answer_has_code(answer, "RequestTimeTooSkewed")) return "set this machine's clock";
    if (store_answer_has_code(answer, "ExpiredToken")) return "the session token has expired: renew the keys";

    if (!strncmp(answer->code, "KMS.", 4))
        return "check that the KMS key exists, is enabled, and is in the bucket's region";
    if (aws_answer_mentions(answer, "perform: kms:"))
        return "the keys need kms:GenerateDataKey and kms:Decrypt on the KMS key";
    if (aws_answer_mentions(answer, "stored using a form of Server Side Encryption"))
        return "the object is encrypted with a customer-provided key (SSE-C), which ottla does not support";
    return NULL;
}

static void add_access_advice(const struct s3_store *s3, const struct bucket_request *request,
                              const struct store_answer *answer, struct strbuf *error) {
    if (s3->bucket.is_connector)
        strbuf_adds(error,
                    "check the keys, their rights to s3:PutObject, s3:GetObject and s3:ListBucket, and "
                    "this machine's clock");
    else
        strbuf_adds(error, "check the keys, and their rights to this bucket and prefix");

    /* The answer does not say which statement of a policy has denied the request. */
    const struct object_encryption *encryption = &s3->settings.encryption;
    if (!request->begins_object || !store_answer_has_code(answer, "AccessDenied") ||
        !encryption->algorithm_option)
        return;
    strbuf_addf(error, ". If the bucket's policy demands %s, %s %s and %s",
                encryption->algorithm ? "another kind of encryption or another key" : "encryption",
                encryption->algorithm ? "change" : "see", encryption->algorithm_option,
                encryption->key_option);
}

static const char *advice_by_status(const struct s3_store *s3, const struct store_answer *answer) {
    switch (answer->http.status) {
    case 301:
    case 302:
    case 307: return "the bucket is in another region";
    case 400: return "check the region, and whether the session token has expired";
    case 404:
        if (s3->bucket.is_connector || store_answer_has_code(answer, "NoSuchBucket"))
            return "create the bucket";
        return "check that this is the address of S3, and that the bucket exists";
    default: return "check that this is the address of S3";
    }
}

void s3_add_advice(const struct s3_store *s3, const struct bucket_request *request,
                   const struct store_answer *answer, struct strbuf *error) {
    const char *advice = advice_by_cause(answer);
    const struct object_encryption *encryption = &s3->settings.encryption;
    int status = answer->http.status;
    strbuf_adds(error, ": ");

    if (advice)
        strbuf_adds(error, advice);
    else if (status == 401 || status == 403)
        add_access_advice(s3, request, answer, error);
    else if (request->begins_object && encryption->algorithm && (status == 400 || status == 501))
        strbuf_addf(error, "check the region, and that the server supports %s=%s",
                    encryption->algorithm_option, encryption->algorithm);
    else
        strbuf_adds(error, advice_by_status(s3, answer));
}
