"""The page that reads scans, in the system's Chromium and Firefox."""

import contextlib
import json
import re
import shutil
import subprocess
import tempfile

from needs import require

PATIENCE_S = 900
HAS_ENDED = "['done', 'failed'].includes(document.body.dataset.state)"


@contextlib.contextmanager
def chromium_page():
    """Yield a tab with a touch screen; it collects its `requests` and its scripts' `errors`."""
    from playwright.sync_api import sync_playwright

    program = shutil.which("chromium")
    require(bool(program), "Chromium is missing (apt-get install chromium)")
    with sync_playwright() as playwright:
        flags = ["--enable-unsafe-webgpu"]
        browser = playwright.chromium.launch(executable_path=program, args=flags)
        page = browser.new_page(has_touch=True, viewport={"width": 1400, "height": 1000})
        page.set_default_timeout(120_000)
        page.requests, page.errors = [], []
        page.context.on("request", lambda request: page.requests.append(request.url))
        page.on("pageerror", lambda error: page.errors.append(error.stack))
        page.on("dialog", lambda dialog: dialog.accept())
        yield page
        browser.close()


def wait_until_read(page) -> list:
    """Return the findings once they are there; a failure's words are in #status."""
    page.wait_for_function(HAS_ENDED, polling=100, timeout=1000 * PATIENCE_S)
    return page.evaluate("window.quorum.findings")


def read(page, files, field="#files") -> list:
    """Return the findings in some files."""
    page.evaluate("document.body.dataset.state = 'ready'")
    page.set_input_files(field, files)
    return wait_until_read(page)


@contextlib.contextmanager
def firefox_page(url: str):
    """Yield a function from files to findings, by WebDriver BiDi; Playwright can't drive it."""
    from websockets.sync.client import connect

    program = shutil.which("firefox-esr") or shutil.which("firefox")
    require(bool(program), "Firefox is missing (apt-get install firefox-esr)")

    def ask(method, **params):
        line.send(json.dumps({"id": 1, "method": method, "params": params}))
        return json.loads(line.recv(PATIENCE_S))["result"]

    def evaluate(code):
        return ask("script.evaluate", expression=code, target=tab, awaitPromise=True)["result"]

    def read_there(files) -> list:
        field = {"sharedId": evaluate("document.querySelector('#files')")["sharedId"]}
        ask("input.setFiles", **tab, element=field, files=[str(path) for path in files])
        evaluate(f"new Promise((end) => setInterval(() => {HAS_ENDED} && end(), 100))")
        return json.loads(evaluate("JSON.stringify(window.quorum.findings)")["value"])

    with contextlib.ExitStack() as stack:
        profile = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        words = [program, "--headless", "--profile", profile, "--remote-debugging-port", "0"]
        streams = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE, "text": True}
        firefox = stack.enter_context(subprocess.Popen(words, **streams))
        stack.callback(firefox.terminate)
        address = next(found[0] for told in firefox.stderr if (found := re.search(r"ws:\S+", told)))
        line = stack.enter_context(connect(f"{address}/session", proxy=None, ping_interval=None))
        ask("session.new", capabilities={})
        tab = {"context": ask("browsingContext.create", type="tab")["context"]}
        ask("browsingContext.navigate", **tab, url=url, wait="complete")
        yield read_there
