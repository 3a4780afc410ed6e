#!/usr/bin/env python3
"""A Spring Cloud AWS application (spring_cloud_aws/java) sends and listens on the SQS API."""

from demo_cluster import BINARY, DemoCluster, claim, main, run
from software import fetched

PACKAGES = BINARY.parent / "spring_cloud_aws"


def the_template_and_listeners_work():
    fetched(["java"], PACKAGES)
    with DemoCluster(nodes=1) as demo:
        settings = {"endpoint": f"http://{demo.nodes['n1']['address']}:7072", "region.static": "us-east-1",
                    "credentials.access-key": "any", "credentials.secret-key": "any"}
        done = run("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{PACKAGES}/java/classes:{PACKAGES}/java/lib/*",
                   "Software", *(f"--spring.cloud.aws.{name}={value}" for name, value in settings.items()),
                   environment={"AWS_EC2_METADATA_DISABLED": "true"}, timeout=1000)
        claim(done.code == 0 and "ok all messages are acknowledged" in done.out, "the application does its work", done)


if __name__ == "__main__":
    main(the_template_and_listeners_work)
