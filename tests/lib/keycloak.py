"""Keycloak on loopback, with its database in memory and one realm. The first use installs it.

It takes half a minute of CPU time to start, so a case has one."""

import contextlib
import html
import http.client
import json
import os
import pathlib
import re
import shutil
import tempfile
from collections.abc import Iterator
from typing import Any, NamedTuple
from urllib.parse import urlencode, urlsplit

from lib import conda, jvm
from lib.broker import free_port
from lib.case import Skip, check, equal, wait_for
from lib.openid import query_of

VERSION = "26.7.3"
REALM, ADMIN, PASSWORD = "shop", "admin", "for-tests"  # everybody has this password
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str


def ask(method: str, url: str, body: str | None = None, headers: dict[str, str] | None = None) -> Answer:
    """Follows no redirect."""
    parts = urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=jvm.SECONDS)) as connection:
        connection.request(method, url.partition(parts.netloc)[2], body, headers or {})
        answer = connection.getresponse()
        return Answer(answer.status, answer.headers, answer.read().decode())


def access_token(issuer: str, **form: str) -> str:
    answer = ask("POST", f"{issuer}/protocol/openid-connect/token", urlencode(form), FORM)
    equal(answer.status, 200, f"the status of {answer.text}")
    return json.loads(answer.text)["access_token"]


class Keycloak:
    """As without --hostname, its tokens name the issuer by the host that the client has asked."""

    def __init__(self, port: int) -> None:
        self.url = f"http://localhost:{port}"  # to a browser, another site than a console at 127.0.0.1
        self.issuer = f"{self.url}/realms/{REALM}"
        self.token = ""

    def log_in_admin(self) -> None:
        self.token = access_token(f"{self.url}/realms/master", grant_type="password", client_id="admin-cli", username=ADMIN, password=PASSWORD)

    def set_up(self) -> None:
        """Tokens outlast the case, so that none is refused for its age."""
        wait_for(lambda: ask("GET", f"{self.url}/realms/master").status == 200, "Keycloak's first realm", jvm.SECONDS, 0.3)
        self.log_in_admin()
        self.manage("PUT", "/master", {"accessTokenLifespan": 3600})
        self.log_in_admin()
        self.manage("POST", "", {"realm": REALM, "enabled": True, "accessTokenLifespan": 3600})

    def manage(self, method: str, path: str, body: object = None) -> Any:
        """A request to the admin API, beneath /admin/realms. Returns the answer's JSON, or the id of what was created."""
        answer = ask(method, f"{self.url}/admin/realms{path}", None if body is None else json.dumps(body),
                     {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"})  # fmt: skip
        check(answer.status < 300, f"{method} {path}: {answer.status} {answer.text}")
        return json.loads(answer.text) if answer.text else answer.headers.get("Location", "").rpartition("/")[2]

    def admin(self, method: str, path: str, body: object = None) -> Any:
        """The same within the realm."""
        return self.manage(method, f"/{REALM}/{path}", body)

    def add_person(self, name: str, roles: list[str]) -> str:
        """Creates the roles too. Returns the person's id."""
        person = {"username": name, "enabled": True, "email": f"{name}@example.com", "firstName": name, "lastName": name, "realmRoles": roles,
                  "credentials": [{"type": "password", "value": PASSWORD}]}  # fmt: skip
        self.admin("POST", "partialImport", {"users": [person], "roles": {"realm": [{"name": role} for role in roles]}})
        return self.admin("GET", f"users?username={name}&exact=true")[0]["id"]

    def rotate_key(self) -> None:
        """A new key signs from now on. The old ones stay published."""
        self.admin("POST", "components", {"name": "next", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider",
                                          "config": {"priority": ["200"]}})  # fmt: skip

    @staticmethod
    def authorize(url: str, person: str) -> dict[str, str]:
        """Fills in the login form, as a new browser. Returns the query with which that is sent back."""
        page = ask("GET", url)
        action = re.search(r'<form[^>]* action="([^"]+)"', page.text)
        assert action, f"no login form: {page.status} {page.headers.get('Location')} {page.text[-2000:]}"

        cookies = "; ".join(cookie.partition(";")[0] for cookie in page.headers.get_all("Set-Cookie", []))
        answer = ask("POST", html.unescape(action[1]), urlencode({"username": person, "password": PASSWORD}), {**FORM, "Cookie": cookies})
        equal(answer.status, 302, "the status of the login form")
        return query_of(answer.headers["Location"])


def without_dbus(folder: str) -> dict[str, str]:
    """Keycloak would look for SSSD on the machine's message bus."""
    return {"DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={folder}/no-bus"}


def install() -> str:
    """Returns its folder."""
    if not (shutil.which("java") and shutil.which("mvn")):
        raise Skip("java or mvn is not installed")

    home = os.path.join(conda.CACHE, f"keycloak-{VERSION}")
    archive = f"{home}/keycloak-quarkus-dist-{VERSION}.tar.gz"
    variables = {"JAVA_OPTS_APPEND": jvm.QUICK[0], **without_dbus(home)}
    conda.install_once(
        home,
        ["mvn", "-q", "-B", "--strict-checksums", "dependency:copy", f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:tar.gz",
         f"-DoutputDirectory={home}"],
        ["tar", "-xf", archive, "-C", home, "--strip-components=1"],
        ["rm", archive],
        ["env", *map("=".join, variables.items()), f"{home}/bin/kc.sh", "build", "--db=dev-mem"],
    )  # fmt: skip
    return home


@contextlib.contextmanager
def server() -> Iterator[Keycloak]:
    """The JVM is started without kc.sh, whose child would outlive a test that is killed."""
    home, port = install(), free_port()
    with tempfile.TemporaryDirectory(prefix="keycloak-") as name:
        folder = pathlib.Path(name)
        (folder / "lib").symlink_to(f"{home}/lib")
        words = ["-Xmx512m", f"-Dkc.home.dir={folder}", "-Djava.util.logging.manager=org.jboss.logmanager.LogManager",
                 "-Djava.util.concurrent.ForkJoinPool.common.threadFactory=io.quarkus.bootstrap.forkjoin.QuarkusForkJoinWorkerThreadFactory",
                 "-jar", f"{home}/lib/quarkus-run.jar", "start", "--optimized", "--cache=local", "--hostname-strict=false",
                 "--http-enabled=true", "--http-host=127.0.0.1", f"--http-port={port}"]  # fmt: skip
        variables = {"KC_BOOTSTRAP_ADMIN_USERNAME": ADMIN, "KC_BOOTSTRAP_ADMIN_PASSWORD": PASSWORD, **without_dbus(name)}

        with jvm.running("java", words, folder, "Listening on", variables):
            keycloak = Keycloak(port)
            keycloak.set_up()
            yield keycloak
