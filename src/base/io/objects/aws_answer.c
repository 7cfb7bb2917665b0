#include "base/io/objects/aws_answer.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/objects/xml.h"

void aws_answer_read_code(struct store_answer *answer) {
    char *code = xml_text(xml_find(xml_of(&answer->http.body), "Error"), "Code");
    store_answer_set_code(answer, code);
    free(code);
}

bool aws_answer_mentions(const struct store_answer *answer, const char *words) {
    char *message = xml_text(xml_find(xml_of(&answer->http.body), "Error"), "Message");
    bool is_found = message && strcasestr(message, words);
    free(message);
    return is_found;
}

/* These come with 400, 403 and other statuses that would otherwise be final. */
static const char *const transient_codes[] = {
    /* Too many requests. */
    "BandwidthLimitExceeded",
    "EC2ThrottledException",
    "LimitExceededException",
    "ProvisionedThroughputExceededException",
    "RequestLimitExceeded",
    "RequestThrottled",
    "RequestThrottledException",
    "SlowDown",
    "ThrottledException",
    "Throttling",
    "ThrottlingException",
    "TooManyRequests",
    "TooManyRequestsException",
    /* The service, or one that it depends on, is busy or unreachable. */
    "DependencyTimeoutException",
    "IDPCommunicationError",
    "InternalError",
    "InternalFailure",
    "KeyUnavailableException",
    "KMSInternalException",
    "OperationAborted",
    "PriorRequestNotComplete",
    "ServiceUnavailable",
    "TemporaryRedirect",
    "TransactionInProgressException",
    /* The request has stalled, or was damaged on its way. */
    "BadDigest",
    "IncompleteBody",
    "RequestTimeout",
    "RequestTimeoutException",
    "XAmzContentChecksumMismatch",
    "XAmzContentSHA256Mismatch",
};

bool aws_answer_is_transient(const struct store_answer *answer) {
    /* S3 passes on the errors of KMS with a prefix. */
    const char *code = answer->code + (strncmp(answer->code, "KMS.", 4) ? 0 : 4);
    for (size_t i = 0; i < sizeof transient_codes / sizeof *transient_codes; i++)
        if (!strcmp(code, transient_codes[i])) return true;

    /* 409: another write of the name is in progress. */
    return answer->http.status == 409 || store_answer_has_transient_status(answer);
}
