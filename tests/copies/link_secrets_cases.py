#!/usr/bin/env python3
"""A link takes its password by reference, from what the operator allows, and sends it only where the operator allows."""

import os
import pathlib
import socket
import sys
import tempfile
from unittest import mock

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.sasl import MODULE, Guarded
from link_cli import as_json, comes_to_have, command, create, new_target, refused, running, write

PROVIDERS = "ottla.links.config.providers"
SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"
OAUTH_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
WITH_OAUTH = {"sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
              "listener.name.guarded.oauthbearer.sasl.jaas.config": f"{OAUTH_MODULE} required;"}  # fmt: skip
FIRST, SECOND = "s3cr3t \"first' \\n", "s3cr3t-second"


def providers(vault, hosts):
    return {PROVIDERS: "file,dir,env,unbound",
            f"{PROVIDERS}.file.class": "FileConfigProvider", f"{PROVIDERS}.file.param.allowed.paths": vault,
            f"{PROVIDERS}.dir.class": "DirectoryConfigProvider", f"{PROVIDERS}.dir.param.allowed.paths": vault,
            f"{PROVIDERS}.env.class": "EnvVarConfigProvider", f"{PROVIDERS}.env.param.allowlist.pattern": "LINK_.*",
            f"{PROVIDERS}.unbound.class": "EnvVarConfigProvider", f"{PROVIDERS}.unbound.param.allowlist.pattern": "LINK_.*",
            **{f"{PROVIDERS}.{name}.param.allowed.hosts": hosts for name in ("file", "dir", "env")}}  # fmt: skip


def set_password(source, password):
    run([ottla_binary(), "user", "add", "alice", "-b", source.bootstrap], stdin=f"{password}\n".encode())


def check_nothing_has_a_secret(target):
    target.stop()
    files = [path for path in pathlib.Path(target.folder).rglob("*") if path.is_file() and path.stat().st_size < 50 << 20]
    check(any(path.suffix == ".log" and "__cluster_metadata" in str(path) for path in files), "the metadata log is not searched")
    equal([str(path) for path in files if b"s3cr3t" in path.read_bytes()], [], "files of the target with a secret")


@case(needs=(), seconds=180)
def the_password_is_not_stored_and_may_change():
    with tempfile.TemporaryDirectory() as vault, mock.patch.dict(os.environ, LINK_PASSWORD=FIRST):
        source, file = Guarded(), pathlib.Path(vault, "password")
        with running(source, new_target(**providers(vault, source.guarded))) as (_, target):
            set_password(source, FIRST)
            file.write_text(f"{FIRST}\n", encoding="utf-8")
            create(source, "t", "a")

            make = ("link", "create", "dr", "--from", source.guarded)
            login = f'sasl.jaas.config={SCRAM_MODULE} required username="alice" password="${{env:LINK_PASSWORD}}";'
            said = command(target, *make, "--source-login", "alice", "--dry-run", env={"OTTLA_SOURCE_PASSWORD": FIRST}).stderr
            check("is stored unencrypted" in said and "s3cr3t" not in said, said)
            said = command(target, *make, "--source-mechanism", "SCRAM-SHA-512", "--source-option", login, "--dry-run").stderr
            said += command(target, *make, "--source-login", "alice", "--source-password", f"${{dir:{vault}:password}}").stderr
            check("unencrypted" not in said, said)
            comes_to_have(target, "t", "a")

            file.unlink()
            says = f"cannot be used on broker 1: ${{dir:{vault}:password}}"
            wait_for(lambda: says in (as_json(target, "link", "describe", "dr")["error"] or ""), "the link to name the reference", 60)
            create(source, "meanwhile", "a")
            comes_to_have(target, "meanwhile", "a")

            set_password(source, SECOND)
            source.stop()
            source.start()
            file.write_text(SECOND, encoding="utf-8")
            write(source, "t", "b")
            comes_to_have(target, "t", "a", "b")
            command(target, "link", "promote", "dr")
            check_nothing_has_a_secret(target)


@case(needs=(), seconds=180)
def a_reference_lends_no_right():
    with tempfile.TemporaryDirectory() as folder, socket.create_server(("127.0.0.1", 0)) as elsewhere:
        vault, private = pathlib.Path(folder, "vault"), pathlib.Path(folder, "private")
        vault.mkdir()
        for path in private, vault / "main":
            path.write_text("password=s3cr3t\n", encoding="utf-8")
        (vault / "link").symlink_to(private)
        allowed, source = f"${{file:{vault}/main:password}}", Guarded(**WITH_OAUTH)
        endpoint = f"http://127.0.0.1:{elsewhere.getsockname()[1]}/token"
        settings = {**providers(vault, source.guarded), "ottla.links.allowed.locations": endpoint}

        with mock.patch.dict(os.environ, LINK_PASSWORD="s3cr3t", PRIVATE="s3cr3t"), \
                running(source, new_target(**settings)) as (_, target):  # fmt: skip

            def is_refused(*options, says, address=source.guarded, status=1):
                said = refused(target, "link", "create", "dr", "--from", address, *options, says=says, status=status)
                check("s3cr3t" not in said, said)

            for reference, says in ((f"${{file:{private}:password}}", "param.allowed.paths"),
                                    (f"${{file:{vault}/../private:password}}", "param.allowed.paths"),
                                    (f"${{file:{vault}/link:password}}", "param.allowed.paths"),
                                    (f"${{dir:{vault}:../private}}", "param.allowed.paths"),
                                    (f"${{file:{vault}/main:other}}", "lacks that key"),
                                    ("${env:PRIVATE}", "param.allowlist.pattern"),
                                    ("${vault:a:b}", f"not listed in {PROVIDERS}"),
                                    ("${unbound:LINK_PASSWORD}", "param.allowed.hosts must be set"),
                                    (allowed, "invalid credentials")):  # fmt: skip
                is_refused("--source-login", "alice", "--source-password", reference, says=says)
            is_refused("--source-login", "alice", "--source-password", "typed", says="expected a reference", status=2)

            # Errors would quote these.
            protocol = ("--source-option", "security.protocol=SASL_PLAINTEXT")
            is_refused(*protocol, "--source-option", f"sasl.mechanism={allowed}", says="cannot have a reference")
            for key in "sasl.username", "sasl.oauthbearer.client.credentials.client.id":
                is_refused(*protocol, "--source-option", f"{key}={allowed}", says="cannot have a reference")
            for options in f'username="{allowed}"', f'principal="{allowed}"', f"principal='password=\"{allowed}\"'":
                is_refused(*protocol, "--source-option", f"sasl.jaas.config={MODULE} required {options};", says="can be one reference")
            is_refused(*protocol, "--source-option", f"sasl.jaas.config={allowed}", says="is not of the form")
            is_refused("--source-option", f"ssl.truststore.certificates={allowed}", "--source-option", "ssl.truststore.type=PEM",
                       says="cannot be used")  # fmt: skip

            is_refused("--source-login", "alice", "--source-password", allowed, address=f"127.0.0.1:{elsewhere.getsockname()[1]}",
                       says=f"not listed in {PROVIDERS}.file.param.allowed.hosts")  # fmt: skip
            oauth = ("sasl.mechanism=OAUTHBEARER", f"sasl.oauthbearer.token.endpoint.url={endpoint}",
                     "sasl.oauthbearer.client.credentials.client.id=c", f"sasl.oauthbearer.client.credentials.client.secret={allowed}")  # fmt: skip
            is_refused(*protocol, *(word for option in oauth for word in ("--source-option", option)),
                       says=f"{endpoint}: this host is not listed in {PROVIDERS}.file.param.allowed.hosts")  # fmt: skip
            elsewhere.setblocking(False)
            try:
                elsewhere.accept()
                check(False, "the broker has connected to a host that is not listed")
            except BlockingIOError:
                check_nothing_has_a_secret(target)


if __name__ == "__main__":
    main()
