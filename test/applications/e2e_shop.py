#!/usr/bin/env python3
"""The example shop does what docs/start/tutorial.md shows, and its checks notice damaged data."""

import re
import tempfile

from claims import HERE
from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run

TUTORIAL = (HERE.parent / "docs/start/tutorial.md").read_text()


def fence(language):
    return re.search(rf"```{language}\n(.*?)```", TUTORIAL, re.S)[1]


def run_shop(environment):
    return run(HERE.parent / "examples/shop/run", "--first-address", f"{NETWORK}.1",
               environment={**environment, "COTERIE": str(BINARY)}, timeout=900)


def shell(demo, command):
    command = command.replace("build/release/coterie", str(BINARY)).replace("127.0.0.", f"{NETWORK}.")
    done = run("sh", "-c", command, environment={**demo.environment, "no_proxy": "*"})
    claim(done.code == 0, f"{command} succeeds", done)
    return done.out


def on_a_running_demo():
    with DemoCluster(options=["--production-defaults"]) as demo:
        done = run_shop(demo.environment)
        claim(done.code == 0 and done.out == fence("text"), "the shop prints what the tutorial shows", done)
        lines = fence("sh shop").splitlines()
        for command, expected in zip(lines[::2], lines[1::2], strict=True):
            output = shell(demo, command)
            claim(expected.removeprefix("# -> ") in output, f"{command} {expected}", output)

        shell(demo, "curl -fsS -X DELETE http://127.0.0.1:9000/shop-receipts/5.txt")
        shell(demo, """echo '{"order": 2}' | kcat -b 127.0.0.1 -t shop-paid -P""")
        shell(demo, """psql -h 127.0.0.1 -U postgres shop -c "UPDATE products SET sold = 0 WHERE name = 'tea'" """)
        done = run_shop(demo.environment)
        failed = ["the stock matches the paid orders", "each paid order has one receipt", "each paid order is in the topic once"]
        claim(done.code == 1 and "Checking 10 orders" in done.out and re.findall(r"FAILED: (.*?):", done.out) == failed,
              "a second run adds its orders, and finds the damage", done)


def without_a_demo():
    with tempfile.TemporaryDirectory() as home:
        environment = {"XDG_RUNTIME_DIR": home, "XDG_CONFIG_HOME": home}
        try:
            done = run_shop(environment)
            left = run(BINARY, "demo", "--list", "--output", "json", environment=environment).json()
        finally:
            run(BINARY, "demo", "--stop", environment=environment)
        claim(done.code == 0 and done.out == fence("text"), "the shop prints what the tutorial shows", done)
        claim(left == [], "the temporary demo has stopped", left)


if __name__ == "__main__":
    main(on_a_running_demo, without_a_demo)
