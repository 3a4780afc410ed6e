"""The results of tests, and the journal from which a run resumes."""

import dataclasses
import enum
import json
from pathlib import Path


class Status(enum.StrEnum):
    PASSED = "passed"
    FLAKY = "flaky"  # timed out, and then passed alone
    FAILED = "FAILED"
    TIMED_OUT = "TIMED OUT"  # with no sign of a wrong value or a crash
    NOT_REACHED = "not reached"


@dataclasses.dataclass
class Result:
    name: str
    status: Status
    seconds: float = 0
    cpu_seconds: float = 0
    reason: str = ""  # why it failed or was not reached
    skipped: str = ""  # a line for each check that it skipped

    @property
    def passed(self) -> bool:
        return self.status in (Status.PASSED, Status.FLAKY)

    @property
    def failed(self) -> bool:
        return self.status in (Status.FAILED, Status.TIMED_OUT)

    @property
    def passed_in_full(self) -> bool:
        return self.passed and not self.skipped


class Journal:
    """The last result of each test, and the commit at which it ran. The file is replaced atomically after every result."""

    def __init__(self, path: Path, commit: str) -> None:
        self.path, self.commit = path, commit
        entries = json.loads(path.read_text()) if path.exists() else []
        self.commits: dict[str, str] = {entry["name"]: entry.pop("commit") for entry in entries}
        self.results = {entry["name"]: Result(**{**entry, "status": Status(entry["status"])}) for entry in entries}

    def add(self, result: Result) -> None:
        earlier = self.results.get(result.name)
        if result.status == Status.NOT_REACHED and (earlier or not result.seconds):
            return  # an earlier failure stands until the test passes
        self.results[result.name], self.commits[result.name] = result, self.commit
        draft = self.path.with_suffix(".new")
        draft.write_text(json.dumps([{**vars(one), "commit": self.commits[name]} for name, one in self.results.items()]))
        draft.replace(self.path)

    def has_passed(self, name: str) -> bool:
        return name in self.results and self.results[name].passed_in_full
