"""Debian's Chromium without a window, for the console's tests and benchmark."""

import contextlib

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

FLAGS = (
    "headless no-sandbox disable-gpu disable-quic disable-dev-shm-usage no-first-run disable-background-networking disable-component-update"
)


@contextlib.contextmanager
def chromium():
    options = webdriver.ChromeOptions()
    for flag in [*FLAGS.split(), "no-proxy-server", "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*"]:
        options.add_argument("--" + flag)
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
    with webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options) as driver:
        yield driver
