"""A demo cluster with its web console open in Chromium. SCREENSHOTS names a directory for pictures of the pages."""

import contextlib
import functools
import os

from selenium.common.exceptions import WebDriverException
from selenium.webdriver import Keys
from selenium.webdriver.support.select import Select

from demo_cluster import BINARY, DemoCluster, claim, run, wait_for
from protocols.mesh.mesh_support import at, send
from support.browser import chromium

HTML = "<img src=x id=planted>&amp;"
PASSWORD = "sécret"
ADMIN = at(1, 7070)


class Console(DemoCluster):
    def __enter__(self):
        self.stack = contextlib.ExitStack()
        super().__enter__()
        self.browser = self.stack.enter_context(chromium())
        self.resize(1280, "light")
        return self

    def __exit__(self, *error):
        with self.stack:
            super().__exit__(*error)

    def resize(self, width, theme):
        self.browser.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride", {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
        )
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": theme}]})

    def evaluate(self, expression):
        with contextlib.suppress(WebDriverException):  # while the page reloads
            return self.browser.execute_script("return " + expression)

    def text(self):
        return " ".join((self.evaluate("document.body.innerText") or "").split())

    def open(self, page):
        self.browser.get(f"http://{ADMIN}/#{page}")

    def shows(self, *texts):
        def shows_all():
            shown = self.text()
            return all(text in shown for text in texts)

        wait_for(f"the page shows {texts}", shows_all, evidence=self.text)

    def click(self, text):
        def clicked():
            with contextlib.suppress(WebDriverException):
                self.browser.find_element(
                    "xpath", f"//*[self::a or self::button][.='{text}'][not(@disabled or ancestor::*[@aria-busy='true'])]"
                ).click()
                return True

        wait_for(f"'{text}' can be clicked", clicked, evidence=self.text)

    def check(self, name, *texts):
        """The page shows these texts, has no error and no element from users' data, and fits a phone."""
        self.shows(*texts)
        wait_for("it has loaded", lambda: self.evaluate("!document.querySelector('[role=alert], [aria-busy=true]')"), evidence=self.text)
        claim(self.evaluate("!document.getElementById('planted')"), "HTML stays text")
        for width, theme in ((390, "dark"), (1280, "light")):
            self.resize(width, theme)
            wait_for(f"{name} fits {width} pixels", lambda: self.evaluate("document.documentElement.scrollWidth <= innerWidth"))
            if directory := os.environ.get("SCREENSHOTS"):
                self.browser.save_screenshot(f"{directory}/{name}-{width}.png")
        errors = [entry for entry in self.browser.get_log("browser") if entry["source"] != "network"]
        claim(not errors, "no script fails, and nothing violates the content security policy", errors)

    def fill(self, **fields):
        """Replaces the values of the inputs and selections with these names."""
        for name, value in fields.items():
            field = wait_for(f"there is a field {name}", functools.partial(self.browser.find_elements, "name", name))[0]
            if field.tag_name == "select":
                Select(field).select_by_visible_text(value)
            else:
                field.send_keys(Keys.CONTROL, "a", Keys.NULL, value or Keys.DELETE)

    def log_in(self, user):
        """Ends the current login, if there is one. Every user has the password PASSWORD."""
        self.open("")
        self.browser.execute_script("sessionStorage.clear()")
        self.browser.refresh()
        self.shows("Log in to Coterie")
        self.browser.find_element("name", "user").send_keys(user, Keys.TAB, PASSWORD, Keys.ENTER)
        self.shows(f"{user} at n1")

    def add_user(self, user, *grants):
        """Requires: authentication is enabled. Each grant is the arguments of `coterie user grant` after the name."""
        self.as_root("user", "add", user, "--new-password-file", "-", stdin=PASSWORD + "\n")
        for grant in grants:
            self.as_root("user", "grant", user, *grant)

    def as_root(self, *words, **more):
        done = run(BINARY, *words, environment={**self.environment, "COTERIE_USER": "root", "COTERIE_PASSWORD": PASSWORD}, **more)
        claim(done.code == 0, f"coterie {words} succeeds", done)
        return done.out

    def send(self, method, path, body=None):
        """Sends a request with the browser's login."""
        return send(ADMIN, path, method, body, {"Authorization": "Bearer " + self.evaluate("sessionStorage.token")})

    def sql(self, statement):
        field = wait_for("there is an editor", lambda: self.browser.find_elements("tag name", "textarea"))[0]
        field.send_keys(Keys.CONTROL, "a", Keys.NULL, statement, Keys.CONTROL, Keys.ENTER)


def post(path, body, node=1):
    response = send(at(node, 7070), path, "POST", body)
    claim(response.status == 200, f"POST {path}", response)
    return response.body
