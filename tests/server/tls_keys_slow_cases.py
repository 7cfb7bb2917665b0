"""Java asks for new TLS keys after 128 GiB. Here it does so after 128 KiB. When it reads, it asks again for every TLS record until the
answer arrives (JDK-8329548), so each large fetch ends in a burst of requests."""

import subprocess
from pathlib import Path

from lib.broker import reference
from lib.case import case, check, equal, main
from lib.certificates import Secured


def run_with_key_updates(broker, name, *args, stdin=""):
    limits = Path(broker.work, "java.security")
    limits.write_text("jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^17\n")
    options = [*reference.quick(), f"-Djava.security.properties={limits}", "-Djavax.net.debug=ssl:handshake", "-Dlog.target=SYSTEM_ERR"]
    client = reference.write_properties(broker.work, broker.authority.settings(broker.store, security_protocol="SSL"))
    words = ["--bootstrap-server", broker.secure, "--topic", "t", "--command-config", client, *args]

    command = reference.java(reference.TOOLS[name], *words, options=options)
    got = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    equal(got.returncode, 0, f"the status of {name}: {got.stderr[-1000:]}")
    check(got.stderr.count("Consuming KeyUpdate") > 3, f"the node did not answer the KeyUpdates of {name}")
    check("Fatal (" not in got.stderr, f"a TLS connection of {name} failed")
    return got.stdout


@case(seconds=300, needs=("java",))
def java_changes_keys_while_records_flow():
    lines = "".join(f"{i:01000}\n" for i in range(2000))
    with Secured(ottla_ssl_kernel_enable="true") as broker:  # the setting has no effect, but stays valid
        broker.start()
        run_with_key_updates(broker, "console-producer", stdin=lines)

        read = run_with_key_updates(broker, "console-consumer", "--from-beginning", "--max-messages", "2000")
        check(read == lines, "the consumer got other records")


if __name__ == "__main__":
    main()
