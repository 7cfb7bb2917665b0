"""The object store with mocks of Azure and Google, and of the services that issue their tokens. Every address is the test's own."""

import base64
import email.utils
import json
import pathlib
import tempfile
import time
from urllib.parse import parse_qsl

from lib import clouds, s3
from lib.case import case, check, equal, main, wait_for
from lib.certificates import openssl
from lib.clouds import ACCOUNT, AzureMock, GoogleMock, json_response
from lib.dead_port import dead
from lib.http_mock import HttpMock, response
from lib.object_store import Store, check_contract

RETRY_MS = 60000
SAS = "sv=2021-08-06&sig=s3cr3t%3D"


@case(needs=())
def the_contract_in_small_pages():
    for mock in (AzureMock(), AzureMock(hierarchical=True), GoogleMock()):
        with mock, Store(mock.env) as store:
            mock.page_size, mock.objects["pp"] = 2, b"a neighbour"
            check_contract(store.open(mock.store_url))
            equal(list(mock.objects), ["pp"], "the bucket")

            names = ["a-b", "a.b/c", "a/b", "a/c", "a/d", "a0"]
            mock.objects = {f"p/{name}": b"" for name in names}
            equal(store.names(), names, "the order, which a prune relies on")


@case(needs=())
def urls_and_variables():
    with AzureMock() as mock:
        account = {"AZURE_STORAGE_ACCOUNT": ACCOUNT, "AZURE_STORAGE_SERVICE_ENDPOINT": mock.url}
        string = "AZURE_STORAGE_CONNECTION_STRING"
        for env, url, saying in (
            ({}, "azure://lake", "set AZURE_STORAGE_ACCOUNT"),
            ({}, "azure:/lake", "or the path of a folder"),
            (account, f"azure://lake/p?{SAS}", "not part of it"),
            (account, "azure://lake@account.dfs.invalid/p", "name of a container"),
            ({}, "gs://key:s3cr3t@lake", "name of a bucket"),
            ({}, "gs://lake/../p", "begins with a dot"),
            ({**account, "AZURE_STORAGE_KEY": "s3cr3t!"}, "azure://lake", "AZURE_STORAGE_KEY: expected an account key"),
            ({**account, "AZURE_STORAGE_SAS_TOKEN": "s3cr3t"}, "azure://lake", "expected a SAS token"),
            ({string: "AccountKey=s3cr3t"}, "azure://lake", "AccountName in"),
            ({string: clouds.connection_string(f"{mock.url}?{SAS}")}, "azure://lake", "the endpoint in"),
            ({"STORAGE_EMULATOR_HOST": "ftp://s3cr3t"}, "gs://lake", "STORAGE_EMULATOR_HOST: expected http"),
        ):
            with Store(env) as store:
                store.send("open", url, 1, "", 0)
                got = store.result()
                check(got.code == "refused" and saying in got.message and "s3cr3t" not in got.message, f"{url} with {env}: {got}")

        with Store(mock.env) as store:
            store.expect("refused", "open", "azure://lake", 1, mock.url, 0, saying="does not apply")
            store.expect("refused", "open", "gs://lake", 1, "", 0, "AES256", saying="applies only to s3://")
            for name in ("a./b", "a.", "a\\b", "ok/x\\..\\..\\backups/f"):
                store.open(mock.store_url).put(name, b"1", "refused", saying="Azure changes a name")
                for words in (("size", name), ("delete", name), ("list", f"{name}/")):
                    store.expect("refused", *words, saying="Azure changes a name")
            store.open(f"{mock.store_url}\\..").expect_all_fail("refused", "Azure changes a name")
        equal(mock.requests, [], "the requests so far")

        for env, login, signature in (
            ({**account, "AZURE_STORAGE_KEY": clouds.ACCOUNT_KEY}, "SharedKey", None),
            ({**account, "AZURE_STORAGE_SAS_TOKEN": f"?{SAS}"}, "", "s3cr3t="),
            ({string: clouds.connection_string(mock.url, f"SharedAccessSignature={SAS}")}, "", "s3cr3t="),
        ):
            with Store(env) as store:
                store.open(mock.store_url).expect("ok", "prepare")
            equal((mock.calls[-1].headers.get("Authorization", "").partition(" ")[0], mock.calls[-1].query.get("sig")), (login, signature), env)


@case(needs=())
def a_failure_is_not_an_absence():
    for mock, advice in ((AzureMock(), "create the container"), (GoogleMock(), "create the bucket")):
        with mock, Store(mock.env) as store:
            store.open(mock.store_url.replace(s3.BUCKET, "another"), RETRY_MS).expect_all_fail("refused", advice)

            for fault, code, saying in (
                (response(404, b"<html>"), "refused", "answers 404"),
                (mock.error(403, "forbidden"), "refused", "403 forbidden"),
                (mock.error(503, "ServerBusy"), "failed", "503 ServerBusy"),
                (b"", "failed", "does not answer with HTTP"),
            ):
                mock.outage = lambda _, fault=fault: fault
                store.open(mock.store_url).expect_all_fail(code, saying)

            mock.outage = lambda _: response(200, b"<html>Welcome</html>")
            for words in (("list", ""), ("prepare",), store.put_words("a", b"1")):
                store.expect("failed", *words, saying="not that of an object store")

    with GoogleMock() as mock, Store(mock.env) as store:
        mock.objects["p/a"], mock.faults_of["get"] = b"1", [lambda _: mock.no_object()]
        store.open(mock.store_url).expect("failed", "size", "a", saying="but is listed")
        mock.faults_of["put"] = [lambda _: json_response(200, {"crc32c": "AAAAAA=="})]
        store.put("b", b"1", "refused", saying="other bytes")
        mock.faults_of["put"] = [lambda _: mock.error(412, "orgPolicyConstraintFailed")]
        store.put("c", b"1", "refused", saying="412 orgPolicyConstraintFailed: a policy")

        for page in ({"items": [{"name": "p/a"}]}, {"nextPageToken": "again"}, {"prefixes": ["q/"]}):
            mock.outage = lambda _, page=page: json_response(200, {"kind": "storage#objects", **page})
            store.expect("refused", "list", "", saying="not valid")


@case(needs=())
def no_message_has_a_signature():
    with AzureMock() as mock, Store({"AZURE_STORAGE_CONNECTION_STRING": clouds.connection_string(mock.url, f"SharedAccessSignature={SAS}")}) as store:
        store.open(mock.store_url)
        for fault in (b"", mock.error(403, "AuthenticationFailed")):
            mock.outage = lambda _, fault=fault: fault
            store.send("list", "")
            check(mock.url in (message := store.result().message) and "s3cr3t" not in message, message)


@case(needs=())
def requests_are_repeated():
    for mock, status, code in ((AzureMock(), 400, "Md5Mismatch"), (GoogleMock(), 403, "rateLimitExceeded")):
        with mock, Store(mock.env) as store:
            mock.faults_of["put"] = [lambda _, refusal=mock.error(status, code): refusal, lambda work: work() and b""]
            store.open(mock.store_url, RETRY_MS).put("a", b"0123456789")
            equal((mock.objects, mock.faults_of["put"]), ({"p/a": b"0123456789"}, []), "the bucket, after its own write was in the way")

            mock.faults_of["get"] = [lambda work: work()[:-2], lambda _: response(429)]
            equal(store.get("a", 2, 5), b"23456", "the range")

            # A pause beyond the time for retries ends the call.
            mock.faults_of["get"] = [lambda _: response(503, Retry_After=60)]
            store.open(mock.store_url, 30000).expect("failed", "size", "a", saying="503")


@case(needs=())
def a_wrong_clock_is_corrected():
    with AzureMock() as mock, Store(mock.env) as store:
        later = time.time() + 7200
        mock.faults_of["put"] = [lambda _: mock.error(403, "AuthenticationFailed", Date=email.utils.formatdate(later, usegmt=True))]
        store.open(mock.store_url).put("a", b"1")
        signed = email.utils.parsedate_to_datetime(mock.calls[-1].headers["x-ms-date"]).timestamp()
        check(abs(signed - later) < 1800, f"the request was signed at {signed}, not at {later}")


# ---- tokens ----


def token(name, seconds=3600):
    return json_response(200, {"access_token": name, "expires_in": seconds})


def bearer_with(mock, env):
    """The header Authorization of a new store's first request."""
    with Store(env) as store:
        store.open(mock.store_url).expect("ok", "prepare")
    return mock.calls[-1].headers["Authorization"]


def check_refused(mock, env, saying):
    before = len(mock.requests)
    with Store(env) as store:
        store.open(mock.store_url, RETRY_MS).send("prepare")
        got = store.result()
    check(got.code == "refused" and saying in got.message and "s3cr3t" not in got.message, f"{got}, wanted {saying!r}")
    equal(len(mock.requests), before, "the requests to the store")


def answer_as_entra(request):
    path, _, query = request.target.partition("?")
    fields = dict(parse_qsl(query or request.body.decode()))
    if path == "/tenant/oauth2/v2.0/token" and (fields["grant_type"], fields["client_id"]) == ("client_credentials", "client"):
        equal(fields["scope"], "https://storage.azure.com/.default", "the scope")
        if fields.get("client_assertion") == "a+b" and fields["client_assertion_type"].endswith(":jwt-bearer"):
            return token("workload")
        if fields.get("client_secret") == "s3cr3t&":
            return token("principal")
    elif fields.get("resource") == "https://storage.azure.com/" and fields["client_id"] == "client":
        if path == "/app" and request.headers["X-IDENTITY-HEADER"] == "s3cr3t":
            return json_response(200, {"access_token": "app", "expires_on": str(int(time.time()) + 3600)})
        if path == "/metadata/identity/oauth2/token" and request.headers["Metadata"] == "true":
            return token("machine", "3600")
    return json_response(401, {"error": "invalid_client", "error_description": "s3cr3t", "error_codes": [7000215]})


@case(needs=())
def the_first_identity_at_azure_counts():
    with tempfile.TemporaryDirectory() as folder, AzureMock() as mock, HttpMock(answer_as_entra) as entra:
        pathlib.Path(folder, "token").write_text("a+b\n", encoding="ascii")
        machine = {"AZURE_STORAGE_ACCOUNT_NAME": ACCOUNT, "AZURE_STORAGE_SERVICE_ENDPOINT": mock.url, "AZURE_TOKEN_CREDENTIALS": "",
                   "AZURE_POD_IDENTITY_AUTHORITY_HOST": entra.url, "AZURE_AUTHORITY_HOST": f"{entra.url}/", "AZURE_CLIENT_ID": "client"}  # fmt: skip
        app = {**machine, "IDENTITY_ENDPOINT": f"{entra.url}/app", "IDENTITY_HEADER": "s3cr3t"}
        workload = {**app, "AZURE_TENANT_ID": "tenant", "AZURE_FEDERATED_TOKEN_FILE": f"{folder}/token"}
        principal = {**workload, "AZURE_CLIENT_SECRET": "s3cr3t&"}

        for env, name in ((principal, "principal"), (workload, "workload"), (app, "app"), (machine, "machine"),
                          ({**principal, "AZURE_TOKEN_CREDENTIALS": "WorkloadIdentityCredential"}, "workload")):  # fmt: skip
            equal(bearer_with(mock, env), f"Bearer {name}", "the token")

        check_refused(mock, {**principal, "AZURE_CLIENT_SECRET": "s3cr3t-wrong"}, "answers 401 invalid_client (AADSTS7000215)")
        check_refused(mock, {**workload, "AZURE_TENANT_ID": ""}, "also needs AZURE_TENANT_ID")
        check_refused(mock, {**workload, "AZURE_FEDERATED_TOKEN_FILE": f"{folder}/s3cr3t"}, "AZURE_FEDERATED_TOKEN_FILE names cannot be read")
        check_refused(mock, {**workload, "AZURE_CLIENT_CERTIFICATE_PATH": "a.pem"}, "not supported")
        check_refused(mock, {**machine, "AZURE_TOKEN_CREDENTIALS": "EnvironmentCredential"}, "no credentials for Azure")
        check_refused(mock, {**machine, "AZURE_POD_IDENTITY_AUTHORITY_HOST": f"http://{dead().address}"}, "does not answer either")


@case(needs=())
def only_a_command_outside_a_pod_does_not_wait_for_the_metadata_service():
    with AzureMock() as mock, HttpMock(lambda _: response(404)) as updating:
        machine = {"AZURE_STORAGE_ACCOUNT": ACCOUNT, "AZURE_STORAGE_SERVICE_ENDPOINT": mock.url, "AZURE_TOKEN_CREDENTIALS": ""}
        for url, saying in ((updating.url, "answers 404"), (f"http://{dead().address}", "does not answer either")):
            for pod, is_command, code in (("", 1, "refused"), ("", 0, "failed"), ("127.0.0.1", 1, "failed")):
                with Store({**machine, "AZURE_POD_IDENTITY_AUTHORITY_HOST": url, "KUBERNETES_SERVICE_HOST": pod}) as store:
                    store.expect("ok", "open", mock.store_url, is_command, "", 0)
                    store.expect(code, "prepare", saying=saying)


def answer_as_google(request):
    fields = dict(parse_qsl(request.body.decode()))
    if request.target == "/computeMetadata/v1/instance/service-accounts/default/token" and request.headers["Metadata-Flavor"] == "Google":
        return token("machine")
    if request.target == "/token" and fields == {"grant_type": "refresh_token", "client_id": "c", "client_secret": "s", "refresh_token": "r/"}:
        return token("user")
    if request.target == "/sts" and (fields["subject_token"], fields["audience"], fields["subject_token_type"]) == ("a+b", "pool", "jwt"):
        return token("federated")
    if request.target == "/impersonate" and request.headers["Authorization"] == "Bearer federated" and json.loads(request.body)["scope"]:
        return json_response(200, {"accessToken": "impersonated", "expireTime": s3.time_text(time.time() + 3600)})
    return json_response(400, {"error": "invalid_grant"})


def google_env(mock, issuer):
    """The metadata service is the issuer."""
    return {"CLOUDSDK_API_ENDPOINT_OVERRIDES_STORAGE": f"{mock.url}/storage/v1/", "GCE_METADATA_HOST": f"127.0.0.1:{issuer.port}", "NO_GCE_CHECK": ""}


@case(needs=())
def the_first_identity_at_google_counts():
    with tempfile.TemporaryDirectory() as folder, GoogleMock() as mock, HttpMock(answer_as_google) as issuer:

        def write(name, content):
            pathlib.Path(folder, name).write_text(content if isinstance(content, str) else json.dumps(content), encoding="ascii")
            return f"{folder}/{name}"

        def named(content):
            return {**user, "GOOGLE_APPLICATION_CREDENTIALS": write("named.json", content)}

        machine = google_env(mock, issuer)
        user = {**machine, "CLOUDSDK_CONFIG": folder}
        login = {"type": "authorized_user", "client_id": "c", "client_secret": "s", "refresh_token": "r/", "token_uri": f"{issuer.url}/token"}
        write("application_default_credentials.json", login)
        external = {"type": "external_account", "audience": "pool", "subject_token_type": "jwt", "token_url": f"{issuer.url}/sts",
                    "credential_source": {"file": write("token", "a+b\n")}}  # fmt: skip
        in_json = {"file": write("token.json", {"id": "a+b"}), "format": {"type": "json", "subject_token_field_name": "id"}}
        impersonating = {**external, "credential_source": in_json, "service_account_impersonation_url": f"{issuer.url}/impersonate"}

        equal([bearer_with(mock, env) for env in (machine, user, named(external))], ["Bearer machine", "Bearer user", "Bearer federated"], "tokens")
        equal(bearer_with(mock, named(impersonating)), "Bearer impersonated", "the token")
        equal(bearer_with(mock, {**named(external), **mock.env}), None, "what an emulator gets")

        check_refused(mock, named({**external, "audience": "another"}), "answers 400 invalid_grant")
        check_refused(mock, named({**external, "credential_source": {"url": issuer.url}}), "not supported")
        check_refused(mock, named({"type": "service_account", "private_key": "s3cr3t"}), "lacks")
        check_refused(mock, named("s3cr3t"), "expected JSON")
        check_refused(mock, {**user, "GOOGLE_APPLICATION_CREDENTIALS": '{"private_key": "s3cr3t"}'}, "expected the path")
        check_refused(mock, {**user, "GOOGLE_APPLICATION_CREDENTIALS": "eyJs3cr3t="}, "GOOGLE_APPLICATION_CREDENTIALS names cannot be read")
        check_refused(mock, {**machine, "NO_GCE_CHECK": "true"}, "no credentials for Google")


@case(needs=())
def a_new_pod_asks_the_metadata_service_again() -> None:
    """GKE's takes no connections from a pod at first, and then does not know it yet."""
    for is_command in (1, 0):
        refusals = [response(403), response(404)]
        with GoogleMock() as mock, HttpMock(lambda _, left=refusals: left.pop() if left else token("late")) as issuer:
            with Store(google_env(mock, issuer)) as store:
                store.expect("ok", "open", mock.store_url, is_command, "", RETRY_MS)
                store.expect("ok", "prepare")
            equal(mock.calls[-1].headers["Authorization"], "Bearer late", "the token")

            # Without time for retries, a failure that would be repeated shows as "failed".
            with Store({**google_env(mock, issuer), "GCE_METADATA_HOST": dead().address}) as store:
                store.expect("ok", "open", mock.store_url, is_command, "", 0)
                store.expect("failed", "prepare", saying="does not answer either")


@case(needs=())
def a_service_accounts_key_is_exchanged():
    with tempfile.TemporaryDirectory() as folder, GoogleMock() as mock, HttpMock(lambda _: token("exchanged")) as issuer:
        key, signed, signature = (pathlib.Path(folder, name) for name in ("key.json", "signed", "signature"))
        key.write_text(clouds.service_account_key(folder, f"{issuer.url}/token"), encoding="ascii")
        equal(bearer_with(mock, {**google_env(mock, issuer), "GOOGLE_APPLICATION_CREDENTIALS": str(key)}), "Bearer exchanged", "the token")

        form = dict(parse_qsl(issuer.requests[0].body.decode()))
        equal((issuer.requests[0].target, form["grant_type"]), ("/token", "urn:ietf:params:oauth:grant-type:jwt-bearer"), "the exchange")
        parts = form["assertion"].split(".")
        header, claims, raw = (base64.urlsafe_b64decode(part + "==") for part in parts)

        signed.write_text(".".join(parts[:2]), encoding="ascii")
        signature.write_bytes(raw)
        openssl("dgst", "-sha256", "-prverify", f"{folder}/key.pem", "-signature", str(signature), str(signed))
        equal(json.loads(header), {"alg": "RS256", "typ": "JWT", "kid": "k1"}, "the header")

        claims = json.loads(claims)
        equal(claims.pop("exp") - claims.pop("iat"), 3600, "the assertion's life")
        scope = "https://www.googleapis.com/auth/devstorage.read_write"
        equal(claims, {"iss": clouds.CLIENT_EMAIL, "aud": "https://oauth2.googleapis.com/token", "scope": scope}, "the claims")


@case(needs=())
def tokens_are_renewed():
    answers = [response(429), token("revoked"), token("first", 290), token("second", 290), response(500)]
    with GoogleMock() as mock, HttpMock(lambda _: answers.pop(0)) as issuer, Store(google_env(mock, issuer)) as store:
        mock.accepts = lambda login: login != "Bearer revoked"
        store.open(mock.store_url, RETRY_MS)

        def bearer():
            store.expect("ok", "prepare")
            return mock.calls[-1].headers["Authorization"]

        equal(bearer(), "Bearer first", "the token after the refused one")
        wait_for(lambda: bearer() == "Bearer second", "a new token before the first expires")
        wait_for(lambda: equal(bearer(), "Bearer second", "the token while its source fails") or not answers, "another request for a token")


if __name__ == "__main__":
    main()
