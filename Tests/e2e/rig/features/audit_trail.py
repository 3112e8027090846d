"""Compares the audit logs of all nodes with what the applications did."""
import collections
from datetime import datetime

from .applications import Applications
from .deployment import Deployment

#: On a busy machine, a record is made and written within this time of its response.
SLACK_SECONDS = 5
#: A paused node refuses a request when it resumes, long after the client has repeated it elsewhere.
PAUSE_SECONDS_MAX = 120


def seconds(time: str) -> float:
    return datetime.fromisoformat(time).timestamp()


def check(deployment: Deployment, applications: Applications) -> int:
    """Returns the number of expected records that it found. Only a kill may lose one. The nodes
    must have stopped."""
    records = collections.defaultdict(list)
    for log in deployment.audit_logs:
        text = log.path.read_text()
        assert not [each for each in applications.notes("secret") if each["text"] in text], f"{log.path} has a password or an API key"
        for record in log.records():
            records[record["event"], record["user"], record["result"]].append(record.get("details", {}) | record)
    assert not [key for key in records if key[0] == "RECORDS_LOST"]

    found_count, denials = 0, collections.defaultdict(list)
    for note in applications.notes("audit"):
        # Records have whole milliseconds.
        began, ended, expected = seconds(note["began"]) - 0.001, seconds(note["time"]) + SLACK_SECONDS, note["record"]
        key = expected["event"], expected["user"], expected["result"]
        if expected["result"] == "FORBIDDEN":
            denials[expected["user"], expected["collection"]].append((began, ended + PAUSE_SECONDS_MAX))
        if any(expected.items() <= each.items() and began <= seconds(each["time"]) <= ended for each in records[key]):
            found_count += 1
        else:
            assert any(began <= time <= ended for time in deployment.kills), f"no audit record for {note}"
    # Whatever its event, because a client may send a BIND before the request.
    for record in (each for key, group in records.items() if key[2] == "FORBIDDEN" for each in group):
        assert any(began <= seconds(record["time"]) <= ended for began, ended in denials[record["user"], record.get("collection")]), record
    return found_count
