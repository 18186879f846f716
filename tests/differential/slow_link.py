#!/usr/bin/env python3
"""A container engine whose containers are this machine, behind a slow link. Quorate calls it as `docker`.

LINK_LOG    a file that gets a line for each round trip: it begins with the first job that is sent after a result of the one before.
            It has a shared lock until the helper has exited.
LINK_DELAY  the seconds that each result is on its way.
LINK_HOLD   the expected number of jobs in each round trip, such as `1,12`. Their results are not delivered until all of them have
            arrived. So a count does not depend on the machine's speed.
LINK_CUTS   a folder. Once it has the file `cut-HOST`, nothing from that host arrives any more. Its helper notices that only later.
"""

import fcntl
import itertools
import os
import queue
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import IO

# the first byte of a frame with a job, and of one with its result
JOB, RESULT = 0, 1
# If the jobs for LINK_HOLD never come, the results are delivered after these seconds, and the count shows it.
PATIENCE = 60
# the seconds until both ends notice that the link is cut
TIMEOUT = 0.3

log = open(os.environ["LINK_LOG"], "a", buffering=1)
fcntl.flock(log, fcntl.LOCK_SH)
helper = subprocess.Popen(sys.argv[sys.argv.index("sh") :], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
cut = os.path.join(os.environ.get("LINK_CUTS", os.devnull), "cut-" + sys.argv[sys.argv.index("sh") - 1])
has_started, has_job = threading.Event(), threading.Condition()
ends_of_trips = list(itertools.accumulate(int(jobs) for jobs in os.environ.get("LINK_HOLD", "0").split(",")))
replies: queue.Queue[tuple[float, bytes]] = queue.Queue()
sent = answered = 0
# the number of jobs before the present round trip
earlier = -1


def frames(stream: IO[bytes]) -> Iterator[bytes]:
    while len(header := stream.read(4)) == 4:
        yield header + stream.read(int.from_bytes(header, "little"))


def write(stream: IO[bytes], data: bytes) -> None:
    stream.write(data)
    stream.flush()


def carry_requests() -> None:
    global sent, earlier
    with open(0, "rb") as requests, helper.stdin:
        # the helper itself comes first, if the host does not have it
        while requests.peek() and not has_started.is_set():
            write(helper.stdin, requests.read1())
        for frame in frames(requests):
            if frame[4] == JOB:
                if answered > earlier:
                    earlier = sent
                    log.write("round trip\n")
                with has_job:
                    sent += 1
                    has_job.notify()
            write(helper.stdin, frame)


def has_all_jobs_of_trip() -> bool:
    return sent >= next((end for end in ends_of_trips if end > answered), 0)


def read_replies() -> None:
    for frame in frames(helper.stdout):
        if os.path.exists(cut):
            time.sleep(TIMEOUT)
            os._exit(255)
        replies.put((time.monotonic() + float(os.environ.get("LINK_DELAY", 0)), frame))
    replies.put((0, b""))


threading.Thread(target=carry_requests, daemon=True).start()
while not has_started.is_set() and (line := helper.stdout.readline()):
    if line == b"QUORATE-HAVE\n":
        has_started.set()
    write(sys.stdout.buffer, line)
threading.Thread(target=read_replies, daemon=True).start()
try:
    for due, frame in iter(replies.get, (0, b"")):
        if frame[4] == RESULT:
            with has_job:
                if not has_job.wait_for(has_all_jobs_of_trip, PATIENCE):
                    log.write("the expected jobs have not come\n")
                    ends_of_trips.clear()
            time.sleep(max(0, due - time.monotonic()))
            answered += 1
        write(sys.stdout.buffer, frame)
finally:
    os._exit(helper.wait())
