"""ObjectSink with mocks of Azure and Google: its keys, the guards, and the machine's own credentials. Every address is the test's own.
copies/every_store_slow_cases.py has the sinks with other people's servers."""

import os
import tempfile
from unittest.mock import patch

from lib import clouds
from lib.case import case, check, equal, main
from lib.clouds import AzureMock, GoogleMock, json_response
from lib.connect import PLAIN_JSON, ConnectNode
from lib.dead_port import dead
from lib.http_mock import HttpMock
from lib.sinks import KEEP, produce, wait_committed

AZURE, GOOGLE = {"azblob.container.name": "lake"}, {"gcs.bucket.name": "lake"}


def sink(*settings):
    return {"connector.class": "ObjectSink", "topics": "t", "flush.size": 1, **PLAIN_JSON, **{k: v for more in settings for k, v in more.items()}}


def check_problems(node, cases):
    for config, key, saying in cases:
        problems = node.problems(config)
        check(saying in problems.get(key, [""])[0] and "s3cr3t" not in str(problems), f"{key} of {config}: {problems}")


@case(seconds=240, needs=())
def keys_are_checked_and_hidden():
    with tempfile.TemporaryDirectory() as folder, AzureMock() as azure, GoogleMock() as google, HttpMock() as issuer:
        hosts = {"ottla.connect.allowed.hosts": f"127.0.0.1:{azure.port},127.0.0.1:{google.port}", "ottla.connect.allowed.buckets": "*"}
        at_azure = clouds.azure_settings(azure.url)
        at_google = {**GOOGLE, "store.url": google.url, "gcs.credentials.json": clouds.service_account_key(folder, issuer.url)}
        elsewhere = {"store.url": f"http://{dead().address}"}

        with ConnectNode({**KEEP, **hosts}) as node:
            check_problems(node, (
                (sink(at_azure, elsewhere), "store.url", "allowed.hosts"),
                (sink(at_google, elsewhere), "store.url", "allowed.hosts"),
                (sink(at_azure, {"store.url": f"{azure.url}/?sig=s3cr3t"}), "store.url", "expected http"),
                (sink(at_azure, {"azblob.account.name": "a.b/"}), "azblob.account.name", "expected the name"),
                (sink(at_azure, {"azblob.account.key": "s3cr3t!"}), "azblob.account.key", "base64"),
                (sink(at_azure, {"azblob.sas.token": "sig=s3cr3t"}), "azblob.sas.token", "not both"),
                (sink(at_azure, {"azblob.container.name": "lake/p"}), "azblob.container.name", "topics.dir"),
                (sink(at_azure, {"s3.ssea.name": "AES256"}), "s3.ssea.name", "only to S3"),
                (sink(at_azure, GOOGLE), "gcs.bucket.name", "another kind of store"),
                (sink(at_azure, {"directory": node.path("out")}), "directory", "Give either"),
                # Other kinds of credentials would make the server read a file of the connector's choice.
                (sink(at_google, {"gcs.credentials.json": '{"type": "external_account"}'}), "gcs.credentials.json", "service account"),
                # "*" is for S3 alone.
                (sink(GOOGLE, {"store.url": google.url}), "gcs.credentials.json", "such as gs://lake"),
            ))  # fmt: skip

            produce(node, "t", range(1))
            for name, mock, settings in (("azure", azure, at_azure), ("google", google, at_google)):
                mock.outage = lambda _, mock=mock: mock.error(503, "busy")
                node.create(name, sink(settings))
                node.wait_trace(name, "answers 503")
                mock.outage = None
                wait_committed(node, name, 1)
                equal(len(mock.objects), 1, f"the objects at {name}")

                shown = str(node.expect(200, "GET", f"/connectors/{name}/config"))
                check(clouds.ACCOUNT_KEY not in shown and "PRIVATE KEY" not in shown, shown)
        equal(issuer.requests, [], "the requests to the token_uri of a connector's key")


@case(needs=())
def googles_token_service_must_be_allowed() -> None:
    """The connector is only validated, so nothing is sent to the store's address, which is reserved for examples."""
    with tempfile.TemporaryDirectory() as folder, ConnectNode({"ottla.connect.allowed.hosts": "192.0.2.1:8443"}) as node:
        key = clouds.service_account_key(folder, f"http://{dead().address}")
        config = sink(GOOGLE, {"store.url": "https://192.0.2.1:8443", "gcs.credentials.json": key})
        check_problems(node, [(config, "gcs.credentials.json", words) for words in ("oauth2.googleapis.com", "allowed.hosts")])


@case(seconds=240, needs=())
def the_machines_own_credentials():
    token, outage = json_response(200, {"access_token": "machine", "expires_in": 3600}), []
    with AzureMock() as azure, GoogleMock() as google, HttpMock(lambda _: outage[0] if outage else token) as issuer, HttpMock() as other:
        env = {"AZURE_STORAGE_ACCOUNT": clouds.ACCOUNT, "AZURE_STORAGE_SERVICE_ENDPOINT": azure.url, "AZURE_TOKEN_CREDENTIALS": "",
               "AZURE_POD_IDENTITY_AUTHORITY_HOST": issuer.url, "CLOUDSDK_API_ENDPOINT_OVERRIDES_STORAGE": google.url,
               "GCE_METADATA_HOST": f"127.0.0.1:{issuer.port}", "NO_GCE_CHECK": ""}  # fmt: skip
        listed = {"topics.dir": "open/a"}

        with patch.dict(os.environ, env), ConnectNode({**KEEP, "ottla.connect.allowed.buckets": "azure://lake/open,gs://*"}) as node:
            check_problems(node, (
                (sink(AZURE, {"topics.dir": "opened"}), "azblob.account.key", "allowed.buckets"),
                (sink(listed, {"s3.bucket.name": "lake", "store.url": other.url}), "aws.access.key.id", "allowed.buckets"),
                (sink(AZURE, listed, {"azblob.account.name": "other"}), "azblob.account.name", "its own account"),
                (sink(AZURE, listed, {"store.url": other.url}), "store.url", "its own account"),
                (sink(GOOGLE, {"store.url": f"{google.url}/other"}), "store.url", "its own account"),
                (sink(GOOGLE, {"ssl.truststore.certificates": "any"}), "ssl.truststore.certificates", "system's authorities"),
            ))  # fmt: skip

            produce(node, "t", range(1))
            for name, mock, settings, status in (("azure", azure, AZURE, 404), ("google", google, GOOGLE, 503)):
                mock.accepts = lambda login: login == "Bearer machine"
                outage.append(json_response(status, {}))
                node.create(name, sink(settings, listed))
                node.wait_trace(name, "its log says why")
                check(issuer.url not in (shown := str(node.expect(200, "GET", f"/connectors/{name}/status"))), shown)

                outage.clear()
                wait_committed(node, name, 1)
                equal(len(mock.objects), 1, f"the objects at {name}")
        equal(other.requests, [], "the requests to another server")


if __name__ == "__main__":
    main()
