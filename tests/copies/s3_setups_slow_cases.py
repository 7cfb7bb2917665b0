"""Backups, tiering and connectors on buckets as companies set them up. Each case is one situation."""

import contextlib
import itertools
import json
import os
import pathlib
import tempfile
import time

from lib import clouds, s3
from lib.aws import Bucket, Role, Sts, demands_encryption, sts_error
from lib.backups import Backup, cluster
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.certificates import Authority
from lib.connect import TIMEOUT, STRINGS, ConnectNode, route
from lib.http_mock import HttpMock, response, server_context
from lib.object_store import Store
from remote_reading import EARLIEST_LOCAL, configure, create, tiered_broker

URL, KEY = f"s3://{s3.BUCKET}/backup", "arn:aws:kms:eu-north-1:111122223333:key/1234"
WRITER, MIDDLE = "arn:aws:iam::111122223333:role/writer", "arn:aws:iam::444455556666:role/middle"
KEYS = f"aws_access_key_id = {s3.KEY_ID}\naws_secret_access_key = {s3.SECRET}\n"
NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
THROTTLING = ("Throttling", "ThrottlingException", "ThrottledException", "RequestThrottledException", "TooManyRequestsException",
              "ProvisionedThroughputExceededException", "TransactionInProgressException", "RequestLimitExceeded", "BandwidthLimitExceeded",
              "LimitExceededException", "RequestThrottled", "SlowDown", "PriorRequestNotComplete", "EC2ThrottledException",
              "RequestTimeoutException", "KMS.ThrottlingException")  # fmt: skip

for variable in [name for name in os.environ if name.startswith("AWS_") and name != "AWS_EC2_METADATA_DISABLED"]:
    del os.environ[variable]


def environment(bucket, config="", credentials="", **variables):
    """With a home that has these profiles. Whatever is not addressed to loopback would go to the mock, as a proxy, and no further."""
    home = pathlib.Path(tempfile.mkdtemp(dir=case_folder()))
    (home / ".aws").mkdir()
    for name, text in (("config", config), ("credentials", credentials)):
        (home / ".aws" / name).write_text(text)
        (home / ".aws" / name).chmod(0o600)
    sts = {"AWS_ENDPOINT_URL_STS": bucket.sts.url} if bucket.sts else {}
    return {**bucket.env, **sts, "HOME": str(home), "https_proxy": bucket.url, "no_proxy": "localhost", **variables}


@contextlib.contextmanager
def source_cluster():
    with cluster() as source:
        source.create("orders")
        source.produce("orders", b"one")
        yield source


def backs_up(env, *options):
    backup = Backup(URL, env)
    with source_cluster() as source:
        backup.create(source, *options)
    equal(Backup(URL, env).run("verify")["points"], 1, "the restore points")
    return backup


def is_refused(env, saying, *options, status=1):
    with source_cluster() as source:
        Backup(URL, env).fails(saying, "create", "-b", source.bootstrap, *options, status=status)


@contextlib.contextmanager
def tiered_log(env, **settings):
    os.environ.update(env)
    with tiered_broker(ottla_remote_storage_url=f"s3://{s3.BUCKET}/tier", **settings) as broker:
        (log,) = create(broker, "t")
        log.write(5)
        yield broker, log


def tiers(env, **settings):
    with tiered_log(env, **settings) as (_, log):
        log.wait_until_remote(4)
        equal(log.read(), list(range(5)), "the records")


def wait_for_log(broker, text):
    wait_for(lambda: text in broker.log_tail(), f"the broker to log {text!r}", 60)


def sink_config(bucket, more=None):
    return {"connector.class": "ObjectSink", "topics": "t", "flush.size": 1, **STRINGS, **bucket.settings, **(more or {})}


def exports(bucket, more=None):
    with ConnectNode() as node:
        node.produce("t", ["one", "two"])
        node.create("out", sink_config(bucket, more))

        def is_done():
            failed = [task for task in node.status("out")["tasks"] if task["state"] == "FAILED"]
            check(not failed, f"the task has failed: {failed}")
            return len(bucket.objects) == 2

        wait_for(is_done, "two objects", TIMEOUT, 0.2)


def uploads_in_parts(bucket, **options):
    content = os.urandom((64 << 20) + 1)
    with Store(bucket.env) as store:
        store.open(retry_ms=120000, **options).put("large", content)
    check(bucket.objects["p/large"] == content and not bucket.uploads, "the object, and no unfinished upload")


# ---- Object Lock ----


@case(needs=())
def lock_backup():
    with Bucket(has_lock=True) as bucket:
        equal(backs_up(environment(bucket)).warnings, "", "the warnings")
        equal(set(bucket.versions.values()), {1}, "the locked versions of each object")


@case(needs=())
def lock_tiering():
    with Bucket(has_lock=True) as bucket, tiered_log(environment(bucket)) as (broker, log):
        log.wait_until_remote(4)
        equal(log.read(), list(range(5)), "the records")
        wait_for(lambda: any(request.method == "DELETE" for request in bucket.requests), "a heartbeat to be deleted first", 60)
        configure(broker, 2, "t", retention_ms=1)
        wait_for_log(broker, "expires noncurrent versions")


@case(needs=())
def lock_connector():
    with Bucket(has_lock=True) as bucket:
        exports(bucket)


@case(needs=())
def lock_multipart():
    with Bucket(has_lock=True) as bucket:
        uploads_in_parts(bucket)


@case(seconds=300, needs=())
def lock_on_a_server_that_knows_only_md5():
    for checksums in ("ignored", "refused"):
        with Bucket(checksums, has_lock=True) as bucket:
            backs_up(environment(bucket))
            uploads_in_parts(bucket)


@case(needs=())
def prune_says_that_delete_markers_free_nothing():
    with Bucket(has_lock=True) as bucket, source_cluster() as source:
        backup = Backup(URL, environment(bucket))
        backup.create(source)
        backup.create(source)
        equal(backup.run("prune", "--keep", 1)["deleted_points"], 1, "the deleted points")
        backup.said("expires noncurrent versions")


@case(needs=())
def a_delete_that_a_lock_refuses():
    with Bucket() as bucket, Store(bucket.env) as store:
        store.open(retry_ms=3600000)
        for refusal in (s3.error(403, "AccessDenied", "Access Denied because object protected by object lock."),
                        s3.error(400, "InvalidRequest", "Object is WORM protected and cannot be overwritten"),
                        s3.error(403, "RetentionPolicyNotMet"), s3.error(409, "ObjectLockedByBucketPolicy")):  # fmt: skip
            bucket.faults_of["delete"] = [lambda _, refusal=refusal: refusal]
            store.expect("refused", "delete", "a", saying="Object Lock or a retention policy protects the object")


# ---- retries ----


@case(needs=())
def throttling_with_any_status():
    with Bucket() as bucket, Store(bucket.env) as store:
        store.open(retry_ms=60000)
        for code, status in zip(THROTTLING, itertools.cycle((400, 403))):
            bucket.faults_of["list"] = [lambda _, status=status, code=code: s3.error(status, code)]
            store.expect("ok", "list", "")


@case(needs=())
def throttling_of_a_backup():
    with Bucket() as bucket:
        for action in ("put", "get", "list"):
            bucket.faults_of[action] = [lambda _: s3.error(400, "ThrottlingException")] * 3
        backs_up(environment(bucket))


@case(needs=())
def throttling_of_a_connector():
    """The answer to a HEAD has no code."""
    with Bucket() as bucket:
        for action in ("put", "head"):
            bucket.faults_of[action] = [lambda _: s3.error(400, "ThrottlingException")] * 2
        exports(bucket)


@case(needs=())
def the_pause_that_s3_asks_for():
    with Bucket() as bucket, Store(bucket.env) as store:
        store.open(retry_ms=60000)
        for refusal in (s3.error(503, "SlowDown", Retry_After=1), s3.error(500, "InternalError", Retry_After=1),
                        s3.error(503, "SlowDown", x_amz_retry_after=1000)):  # fmt: skip
            bucket.faults_of["list"] = [lambda _, refusal=refusal: refusal]
            store.expect("ok", "list", "")
            check(bucket.requests[-1].time - bucket.requests[-2].time >= 1, f"no pause after {refusal}")


@case(needs=())
def a_conflict_at_the_end_begins_a_new_upload():
    with Bucket() as bucket:
        bucket.faults_of["complete"] = [lambda _: s3.error(409, "ConditionalRequestConflict")]
        uploads_in_parts(bucket)
        equal(sum(call.action == "begin" for call in bucket.calls), 2, "the uploads")


@case(needs=())
def a_clock_that_is_wrong():
    for seconds, saying in ((7200, "behind"), (-2 * 86400, "ahead of")):
        with Bucket(clock_ahead=seconds) as bucket:
            backs_up(environment(bucket)).said(f"s {saying} the object store's")


@case(needs=())
def a_clock_that_is_wrong_for_a_connector():
    with Bucket(clock_ahead=7200) as bucket:
        exports(bucket)


@case(needs=())
def a_bucket_in_another_region():
    """A redirect is never followed: only the region is taken from it."""
    in_body = response(400, s3.element("Error", Code="AuthorizationHeaderMalformed", Region=s3.REGION).encode())
    with HttpMock() as elsewhere:
        redirect = {"x_amz_bucket_region": s3.REGION, "Location": elsewhere.url}
        for refusal in (in_body, s3.error(301, "PermanentRedirect", **redirect), s3.error(307, "TemporaryRedirect", **redirect)):
            with Bucket() as bucket, Store({**bucket.env, "AWS_REGION": "us-east-1"}) as store:
                bucket.answer = lambda r, refusal=refusal, bucket=bucket: refusal if "us-east-1" in r.headers["Authorization"] else bucket.serve(r)
                store.open().put("a", b"1")
        equal(elsewhere.requests, [], "the requests to the redirect's address")


# ---- settings from a profile ----


@case(needs=())
def region_from_a_profile_or_the_environment():
    wrong, right = "[default]\nregion = us-west-2\n", f"[default]\nregion = {s3.REGION}\n"
    for config, credentials, variables in ((right, "", {}), (wrong, right, {}), (wrong, "", {"AWS_DEFAULT_REGION": s3.REGION}),
                                           (wrong + f"[profile b]\nregion={s3.REGION}\n", "", {"AWS_PROFILE": "b"})):  # fmt: skip
        with Bucket() as bucket, Store(environment(bucket, config, credentials, AWS_REGION="", **variables)) as store:
            store.open().expect("ok", "prepare")
            equal(len(bucket.requests), 1, f"the requests with {config!r}, {credentials!r} and {variables}")


@case(needs=())
def endpoint_from_a_profile():
    with Bucket() as bucket:
        config = f"[profile backup]\nregion = {s3.REGION}\nendpoint_url = {bucket.url}\n"
        env = environment(bucket, config, f"[backup]\n{KEYS}", AWS_PROFILE="backup", AWS_ENDPOINT_URL="", AWS_REGION="", **NO_KEYS)
        backs_up(env)
        tiers(env)


@case(needs=())
def endpoints_from_a_services_section():
    with Sts({WRITER: Role(s3.KEY_ID)}) as sts, Bucket(sts=sts, role=WRITER) as bucket, HttpMock() as general:
        config = f"[default]\nservices = own\nendpoint_url = {general.url}\nrole_arn = {WRITER}\nsource_profile = default\n{KEYS}"
        config += f"[services own]\ns3 =\n  endpoint_url = {bucket.url}\nsts =\n  endpoint_url = {sts.url}/sts\n"
        backs_up(environment(bucket, config, AWS_ENDPOINT_URL="", AWS_ENDPOINT_URL_STS="", **NO_KEYS))
        equal(general.requests, [], "the requests to the profile's own endpoint")


@case(needs=())
def the_environment_and_the_option_come_before_the_profile():
    with Bucket() as bucket, HttpMock() as other:
        config = f"[default]\nendpoint_url = {other.url}\n"
        for variables, option in (({}, ""), ({"AWS_ENDPOINT_URL": other.url, "AWS_ENDPOINT_URL_S3": bucket.url}, ""),
                                  ({"AWS_ENDPOINT_URL_S3": other.url}, bucket.url)):  # fmt: skip
            with Store(environment(bucket, config, **variables)) as store:
                store.open(endpoint=option).expect("ok", "prepare")


@case(needs=())
def ca_bundle_from_a_profile():
    authority = Authority(case_folder())
    with Bucket(context=server_context(authority.sign("/CN=s3", ("IP:127.0.0.1",)))) as bucket:
        backs_up(environment(bucket, f"[default]\nca_bundle = {authority.certificate}\n"), "--retry-ms", 0)


@case(needs=())
def the_bucket_in_the_host_name():
    """libcurl resolves every name beneath localhost to loopback."""
    with Bucket() as bucket:
        backs_up(environment(bucket, "[default]\ns3 =\n  addressing_style = virtual\n", AWS_ENDPOINT_URL=f"http://localhost:{bucket.port}"))
        equal({request.headers["Host"] for request in bucket.requests}, {f"{s3.BUCKET}.localhost:{bucket.port}"}, "the hosts")


# ---- encryption ----


@case(needs=())
def encryption_of_a_backup():
    for wanted, options in ((("AES256", None), ("--s3-sse", "AES256")), (("aws:kms", None), ("--s3-sse", "aws:kms")),
                            (("aws:kms", KEY), ("--s3-sse-kms-key-id", KEY))):  # fmt: skip
        with Bucket(policy=demands_encryption(*wanted), has_lock=True) as bucket, source_cluster() as source:
            backup = Backup(URL, environment(bucket))
            backup.create(source, *options)
            backup.create(source, *options)
            equal(backup.run("prune", "--keep", 1, *options)["deleted_points"], 1, "the deleted points")
            backup.restore(source, "--prefix", "new.")
            equal((source.values("new.orders"), set(bucket.encryption.values())), ([b"one"], {wanted}), "the records, and the encryption")


@case(needs=())
def encryption_of_tiering():
    with Bucket(policy=demands_encryption("aws:kms:dsse", KEY)) as bucket:
        tiers(environment(bucket), ottla_remote_storage_s3_sse="aws:kms:dsse", ottla_remote_storage_s3_sse_kms_key_id=KEY)


@case(needs=())
def encryption_of_a_connector():
    with Bucket(policy=demands_encryption("aws:kms", KEY)) as bucket:
        exports(bucket, {"s3.ssea.name": "aws:kms", "s3.sse.kms.key.id": KEY})


@case(needs=())
def encryption_of_a_multipart_upload():
    with Bucket(policy=demands_encryption("aws:kms", KEY)) as bucket:
        uploads_in_parts(bucket, encryption=("aws:kms", KEY))


@case(needs=())
def a_policy_that_demands_encryption_names_the_option():
    with Bucket(policy=demands_encryption("aws:kms", KEY)) as bucket:
        is_refused(environment(bucket), "demands encryption, see --s3-sse and --s3-sse-kms-key-id")


@case(needs=())
def encryption_that_cannot_be_had_is_refused():
    with Bucket(knows_sse=False) as bucket, source_cluster() as source:
        backup, words = Backup(URL, environment(bucket)), ("create", "-b", source.bootstrap, "--s3-sse", "AES256")
        backup.fails("does not confirm --s3-sse=AES256", *words)
        equal(bucket.objects, {}, "what is stored without encryption")
        backup.fails("AES256 takes no key", *words, "--s3-sse-kms-key-id", KEY, status=2)
        Backup(f"file://{case_folder()}/backup").fails("a directory is not encrypted", *words, status=2)


@case(needs=())
def a_put_without_its_encryption_does_not_pass_when_repeated():
    with Bucket(knows_sse=False) as bucket, Store(bucket.env) as store:
        store.open(encryption=("aws:kms", KEY))
        for _ in range(2):
            store.put("a", b"content", "refused", saying="does not confirm")


@case(needs=())
def refusals_by_kms_are_explained():
    denied = s3.error(403, "AccessDenied", "User: arn:aws:iam::111122223333:user/u is not authorized to perform: kms:Decrypt on resource")
    with Bucket() as bucket, Store(bucket.env) as store:
        for refusal, saying in ((denied, "kms:Decrypt on the KMS key"), (s3.error(400, "KMS.DisabledException"), "KMS key exists, is enabled")):
            bucket.outage = lambda _, refusal=refusal: refusal
            store.open().expect("refused", "size", "a", saying=saying)


@case(needs=())
def a_policy_that_demands_signed_payloads():
    with Bucket(policy=lambda call: call.headers["x-amz-content-sha256"] == "UNSIGNED-PAYLOAD") as bucket, Store(bucket.env) as store:
        store.open()
        for name in "abc":
            store.put(name, os.urandom(1 << 20))


# ---- roles ----


@contextlib.contextmanager
def bucket_of_role(roles=None, clock_ahead=0):
    with Sts(roles or {WRITER: Role(s3.KEY_ID)}, clock_ahead) as sts, Bucket(sts=sts, role=WRITER, clock_ahead=clock_ahead) as bucket:
        yield bucket


def role_environment(bucket, more=""):
    return environment(bucket, f"[default]\nrole_arn = {WRITER}\nsource_profile = user\n{more}", f"[user]\n{KEYS}", **NO_KEYS)


def web_environment(bucket):
    token = pathlib.Path(case_folder(), "token")
    token.write_text("web+token\n")
    return environment(bucket, f"[default]\nrole_arn = {WRITER}\nweb_identity_token_file = {token}\nrole_session_name = pod\n", **NO_KEYS)


@case(needs=())
def a_role_with_a_source_profile():
    with bucket_of_role({WRITER: Role(s3.KEY_ID, "a:b+c")}) as bucket:
        env = role_environment(bucket, "external_id = a:b+c\nrole_session_name = nightly\nduration_seconds = 900\n")
        backs_up(env)
        equal([(form["RoleSessionName"], form["DurationSeconds"]) for form in bucket.sts.forms], [("nightly", "900")] * 2, "one session a command")
        tiers(env)


@case(needs=())
def a_chain_of_roles():
    with bucket_of_role({WRITER: Role(MIDDLE), MIDDLE: Role(s3.KEY_ID)}) as bucket:
        config = f"[default]\nrole_arn = {WRITER}\nsource_profile = m\n[profile m]\nrole_arn = {MIDDLE}\nsource_profile = user\n"
        backs_up(environment(bucket, config, f"[user]\n{KEYS}", **NO_KEYS))


@case(needs=())
def a_role_with_a_credential_source():
    keys = json.dumps({"AccessKeyId": s3.KEY_ID, "SecretAccessKey": s3.SECRET}).encode()
    with bucket_of_role() as bucket, HttpMock(lambda _: response(200, keys)) as container:
        config = f"[default]\nrole_arn = {WRITER}\ncredential_source = EcsContainer\n"
        backs_up(environment(bucket, config, AWS_CONTAINER_CREDENTIALS_FULL_URI=container.url, **NO_KEYS))
    with bucket_of_role() as bucket:
        backs_up(environment(bucket, f"[profile b]\nrole_arn = {WRITER}\ncredential_source = Environment\n", AWS_PROFILE="b"))


@case(needs=())
def a_web_identity_in_a_profile():
    with bucket_of_role({WRITER: Role("web+token")}) as bucket:
        backs_up(web_environment(bucket))
        equal({form["RoleSessionName"] for form in bucket.sts.forms}, {"pod"}, "the sessions' names")


@case(needs=())
def throttling_at_sts():
    for role, make_environment in ((Role("web+token"), web_environment), (Role(s3.KEY_ID), role_environment)):
        with bucket_of_role({WRITER: role}) as bucket:
            bucket.sts.faults = [sts_error(400, "Throttling", Retry_After=1), sts_error(400, "IDPCommunicationError"), sts_error(503, "Other")]
            backs_up(make_environment(bucket))
            check(bucket.sts.requests[1].time - bucket.sts.requests[0].time >= 1, "Retry-After was not obeyed")


@case(needs=())
def a_role_with_a_wrong_clock():
    """By this machine's clock, the keys have always expired."""
    with bucket_of_role(clock_ahead=-7200) as bucket:
        backs_up(role_environment(bucket))
        equal(len(bucket.sts.forms), 2, "the sessions of two commands")


@case(needs=())
def a_session_is_renewed_before_its_end():
    with bucket_of_role() as bucket, Store(role_environment(bucket)) as store:
        bucket.sts.seconds = 290
        store.open()
        wait_for(lambda: store.expect("ok", "list", "") or len(bucket.sts.forms) >= 2, "a second session", 60)


@case(needs=())
def a_session_that_ends_early_while_sts_is_busy():
    with bucket_of_role({WRITER: Role("web+token")}) as bucket, Store(web_environment(bucket)) as store:
        store.open(retry_ms=60000).put("a", b"1")
        bucket.expired.update(bucket.sts.sessions)
        bucket.sts.faults = [sts_error(503, "ServiceUnavailable")] * 4
        store.put("b", b"2")


@case(needs=())
def a_role_of_a_connector():
    with bucket_of_role({WRITER: Role(s3.KEY_ID, "ours")}) as bucket:
        bucket.faults = [lambda work: bucket.expired.update(bucket.sts.sessions) or work()]
        exports(bucket, {"aws.sts.role.arn": WRITER, "aws.sts.role.external.id": "ours", "aws.sts.config.endpoint": bucket.sts.url})
        equal(len(bucket.sts.forms), 2, "the sessions")


@case(needs=())
def the_stored_keys_of_a_connector_assume_no_other_role():
    with bucket_of_role({WRITER: Role(s3.KEY_ID), MIDDLE: Role(s3.KEY_ID)}) as bucket, ConnectNode() as node:
        node.produce("t", ["one"])
        node.create("out", sink_config(bucket, {"aws.sts.role.arn": WRITER, "aws.sts.config.endpoint": bucket.sts.url}))
        node.change("out", {"flush.size": 2})
        refusal = node.expect(400, "PATCH", route("out", "/config"), {"aws.sts.role.arn": MIDDLE})
        check("aws.secret.access.key" in str(refusal), refusal)
        node.change("out", {"aws.sts.role.arn": MIDDLE, "aws.secret.access.key": s3.SECRET})


@case(needs=())
def a_connector_reaches_only_allowed_hosts_and_no_profile():
    with bucket_of_role() as bucket:
        os.environ.update(role_environment(bucket))
        with ConnectNode({"ottla.connect.allowed.hosts": f"127.0.0.1:{bucket.port}"}) as node:
            problems = node.problems(sink_config(bucket, {"aws.sts.role.arn": WRITER, "aws.sts.config.endpoint": bucket.sts.url}))
            check("allowed.hosts" in str(problems.get("aws.sts.config.endpoint")), f"the problems: {problems}")

            node.produce("t", ["one"])
            node.create("out", sink_config(bucket))
            check("answers 403" in node.wait_failed("out"), "the cause")
        equal(bucket.sts.requests, [], "the requests to STS")


@case(needs=())
def roles_that_cannot_be_assumed():
    role = f"[default]\nrole_arn = {WRITER}\n"
    with bucket_of_role({WRITER: Role(s3.KEY_ID, "needed")}) as bucket:
        for config, saying in (
            (role + "source_profile = user\n", f"403 AccessDenied for the role {WRITER}: check that the role trusts these keys"),
            (role, "exactly one of source_profile"),
            (role + "source_profile = user\ncredential_source = Environment\n", "exactly one of source_profile"),
            (role + "source_profile = missing\n", "does not exist or has no credentials"),
            (role + f"source_profile = b\n[profile b]\nrole_arn = {MIDDLE}\nsource_profile = default\n", "in a circle"),
            (role + "credential_source = Ec2InstanceMetadata\n", "is not set up or is disabled"),
            (role + "credential_source = Other\n", "expected Environment"),
        ):
            with Store(environment(bucket, config, f"[user]\n{KEYS}", **NO_KEYS)) as store:
                store.open(retry_ms=3600000).expect("refused", "prepare", saying=saying)
        equal((len(bucket.sts.requests), bucket.requests), (1, []), "the requests to STS and S3")


# ---- programs, and what is not supported ----


def process_environment(bucket, script=None):
    """Returns the program too. It leaves its arguments in a file beside it."""
    program = pathlib.Path(tempfile.mkdtemp(dir=case_folder()), "get keys")
    keys = json.dumps({"Version": 1, "AccessKeyId": s3.KEY_ID, "SecretAccessKey": s3.SECRET, "Expiration": s3.time_text(time.time() + 3600)})
    program.write_text('#!/bin/sh\nprintf "%s|" "$@" > "$0.ran"\n' + (script or f"echo '{keys}'"))
    program.chmod(0o700)
    return environment(bucket, f"[default]\ncredential_process = \"{program}\" 'a b' $HOME ; c\n", **NO_KEYS), program


@case(needs=())
def a_credential_process():
    with Bucket() as bucket:
        env, program = process_environment(bucket)
        backs_up(env)
        equal(program.with_suffix(".ran").read_text(), "a b|$HOME|;|c|", "its arguments")


@case(needs=())
def a_credential_process_that_fails():
    with Bucket() as bucket:
        for script, saying in (("echo secret; exit 3", "status 3"), ("echo secret", '"Version": 1'), ("yes secret", "writes more than")):
            backup = Backup(URL, process_environment(bucket, script)[0])
            backup.fails(saying, "list")
            check("secret" not in backup.warnings, backup.warnings)


@case(needs=())
def a_credential_process_that_others_could_have_chosen():
    with Bucket() as bucket:
        env, program = process_environment(bucket)
        config = pathlib.Path(env["HOME"], ".aws/config")
        with tiered_log(env) as (broker, _):
            wait_for_log(broker, "only from a file that AWS_CONFIG_FILE")
        config.chmod(0o666)
        Backup(URL, env).fails("chmod go-w", "list")
        check(not program.with_suffix(".ran").exists(), "the program has run")

        config.chmod(0o644)
        tiers({**env, "AWS_CONFIG_FILE": str(config)})


@case(needs=())
def sso_and_mfa_are_refused_by_name():
    with bucket_of_role() as bucket:
        Backup(URL, role_environment(bucket, "mfa_serial = arn:aws:iam::111122223333:mfa/u\n")).fails("uses MFA", "list")
        Backup(URL, environment(bucket, "[default]\nsso_session = work\n", **NO_KEYS)).fails("uses SSO", "list")
        equal((bucket.sts.requests, bucket.requests), ([], []), "the requests")


@case(needs=())
def archived_objects():
    with Bucket() as bucket:
        backup = backs_up(environment(bucket))
        bucket.archived.update(name for name in bucket.objects if name.endswith(".log"))
        backup.fails("the object is archived", "verify")


# ---- servers that lack something ----


@case(needs=())
def a_server_without_conditional_writes_replaces_nothing():
    for conditions in ("ignored", "refused"):
        with Bucket(conditions=conditions) as bucket, Store(bucket.env) as store:
            bucket.objects["p/old"] = b"first"
            store.open().put("old", b"second", "exists")
            store.put("new", b"first")
            store.put("new", b"second", "exists")
            store.put("new", b"first")
            equal(bucket.objects, {"p/old": b"first", "p/new": b"first"}, "the bucket")


@case(needs=(), seconds=120)
def a_server_without_conditional_writes_is_named():
    for conditions in ("obeyed", "ignored", "refused"):
        with Bucket(conditions=conditions) as bucket:
            backup = backs_up(environment(bucket))
            equal("does not support If-None-Match" in backup.warnings, conditions != "obeyed", f"the warning if it is {conditions}")

    with source_cluster() as source, Bucket(conditions="ignored") as bucket:
        backup = Backup(URL, environment(bucket))
        backup.create(source)
        backup.create(source)
        backup.said("does not support If-None-Match")

    with Bucket(conditions="ignored") as bucket, tiered_log(environment(bucket)) as (broker, _):
        wait_for_log(broker, "does not support If-None-Match")


def s3_rule(*parts, prefix="", status="Enabled"):
    return s3.element("Rule", s3.element("Filter", Prefix=prefix), *parts, Status=status)


@case(needs=(), seconds=120)
def lifecycle_rules_that_take_current_objects_are_named():
    element, warning = s3.element, "a lifecycle rule of the bucket deletes or archives current objects"
    expires, delete = element("Expiration", Days=30), {"type": "Delete"}
    harmless_at_s3 = [s3_rule(expires, prefix="backup2/"), s3_rule(expires, status="Disabled"),
                      element("Rule", element("Filter", element("Tag", Key="a", Value="b")), expires, Status="Enabled"),
                      s3_rule(element("Expiration", ExpiredObjectDeleteMarker="true"), element("NoncurrentVersionExpiration", NoncurrentDays=1)),
                      s3_rule(element("Transition", Days=1, StorageClass="GLACIER_IR")),
                      s3_rule(element("NoncurrentVersionTransition", NoncurrentDays=1, StorageClass="GLACIER"))]  # fmt: skip
    harmful_at_s3 = [s3_rule(expires), s3_rule(expires, prefix="backup/points/"),
                     s3_rule(*(element("Transition", Days=1, StorageClass=to) for to in ("STANDARD_IA", "DEEP_ARCHIVE")), prefix="b")]  # fmt: skip
    harmless_at_google = [{"action": {"type": "SetStorageClass", "storageClass": "ARCHIVE"}, "condition": {"age": 1}},
                          *({"action": delete, "condition": only} for only in ({"isLive": False}, {"numNewerVersions": 2},
                                                                               {"age": 1, "matchesPrefix": ["q"]}))]  # fmt: skip
    harmful_at_google = [{"action": delete, "condition": {"age": 1, **more}} for more in ({}, {"matchesPrefix": ["q", "p"]})]

    with source_cluster() as source, Bucket() as bucket, clouds.GoogleMock() as google:
        for mock, backup, harmless, harmful in ((bucket, Backup(URL, environment(bucket)), harmless_at_s3, harmful_at_s3),
                                                (google, Backup(google.store_url, google.env), harmless_at_google, harmful_at_google)):
            for rules in ([], *([rule] for rule in harmful)):
                mock.rules = harmless + rules
                backup.create(source)
                equal(warning in backup.warnings, bool(rules), f"the warning with {rules}")

            # These may or may not match ottla's names.
            by_suffix = {"action": delete, "condition": {"age": 1, "matchesSuffix": [".tmp"]}}
            some = s3_rule(expires, prefix="backup/access-logs/") if mock is bucket else by_suffix
            for mock.rules, is_certain in ([some], False), ([harmful[0], some], True):
                backup.create(source)
                equal((warning in backup.warnings, "will be lost" in backup.warnings), (True, is_certain), f"with {mock.rules}")

    with Bucket(policy=lambda call: call.action == "lifecycle") as bucket:
        equal(backs_up(environment(bucket)).warnings, "", "the warnings of a user who may not read the rules")
        bucket.policy, bucket.rules = lambda _: False, [s3_rule(expires)]
        with tiered_log(environment(bucket)) as (broker, _):
            wait_for_log(broker, warning)


@case(needs=())
def a_user_who_may_not_list_writes_to_any_server():
    """To that user, a missing object is a forbidden one."""
    for conditions in ("obeyed", "ignored", "refused"):
        with Bucket(conditions=conditions) as bucket, Store(bucket.env) as store:
            bucket.policy = lambda call, bucket=bucket: call.action == "list" or (call.action == "get" and call.name not in bucket.objects)
            store.open()
            for name in "abc":
                store.put(name, b"content")
            store.put("a", b"other", "exists")


@case(needs=())
def an_archived_object_is_not_taken_for_a_missing_one():
    with Bucket(conditions="ignored", archived={"p/old"}) as bucket, Store(bucket.env) as store:
        bucket.objects["p/old"] = b"first"
        store.open().put("old", b"second", "refused", saying="archived")
        equal(bucket.objects, {"p/old": b"first"}, "the bucket")


@case(needs=())
def profiles_that_are_switched_off():
    with Bucket() as bucket, Store(environment(bucket, AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)) as store:
        store.open().expect("ok", "prepare")


@case(needs=())
def the_probe_is_made_once_and_leaves_nothing():
    with Bucket() as bucket, Store(bucket.env) as store:
        store.open()
        for name in "abc":
            store.put(name, b"content")
        equal([call.action for call in bucket.probes], ["get", "get", "list", "put"], "the probe's requests")
        equal(([call.action for call in bucket.calls], bucket.versions), (["put"] * 3, {"p/a": 1, "p/b": 1, "p/c": 1}), "the rest")


@case(needs=())
def a_user_who_may_only_add_objects():
    for conditions in ("obeyed", "ignored"):
        with Bucket(conditions=conditions, policy=lambda call: call.action in ("delete", "abort", "uploads")) as bucket:
            backs_up(environment(bucket))


@case(needs=())
def a_server_without_ranges_gets_no_segment():
    with Bucket(obeys_ranges=False) as bucket, tiered_log(environment(bucket)) as (broker, log):
        wait_for_log(broker, "support the Range header")
        equal(log.offset(EARLIEST_LOCAL), 0, "the first offset on the disk")


@case(needs=())
def a_server_whose_lists_lag_gets_no_backup():
    with Bucket(lists_new_objects=False) as bucket:
        is_refused(environment(bucket), "list-after-write consistency")
        equal([name for name in bucket.objects if "/points/" in name or "/runs/" in name], [], "what is left")


if __name__ == "__main__":
    main()
