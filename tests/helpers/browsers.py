"""Drive the system's Chromium, for tests of the reports."""

import contextlib
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from needs import require

if TYPE_CHECKING:
    from playwright.sync_api import Browser, ConsoleMessage, Page

ACTION_TIMEOUT_MS = 120_000


@dataclass
class BrowserLog:
    """What happened in a tab."""

    requests: list[str] = field(default_factory=list)
    exceptions: list[str] = field(default_factory=list)
    """Those that no script caught."""
    problems: list[str] = field(default_factory=list)
    """The exceptions, the console's errors and warnings, and failed requests."""

    @classmethod
    def of(cls, page: Page) -> BrowserLog:
        """Return a log that records a tab from now on."""
        log = cls()
        page.context.on("request", lambda request: log.requests.append(request.url))
        page.on("pageerror", lambda error: log.exceptions.append(error.stack or error.message))
        page.on("pageerror", lambda error: log.problems.append(error.message))
        page.on("requestfailed", lambda request: log.problems.append(request.url))
        page.on("console", lambda message: log._record_console(message))
        return log

    def _record_console(self, message: ConsoleMessage) -> None:
        if message.type in ("error", "warning"):
            self.problems.append(message.text)


@contextlib.contextmanager
def chromium(*flags: str) -> Iterator[Browser]:
    """Yield the system's Chromium, started with some command-line flags."""
    from playwright.sync_api import sync_playwright

    program = shutil.which("chromium")
    require(program is not None, "Chromium is missing (apt-get install chromium)")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=flags)
        yield browser
        browser.close()


@contextlib.contextmanager
def chromium_page() -> Iterator[Page]:
    """Yield a tab with a touch screen."""
    with chromium() as browser:
        page = browser.new_page(has_touch=True, viewport={"width": 1400, "height": 1000})
        page.set_default_timeout(ACTION_TIMEOUT_MS)
        yield page
