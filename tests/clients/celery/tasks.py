# SPDX-License-Identifier: Apache-2.0
"""The Celery application of the test: late acknowledgements, results in files."""

import os
import pathlib
import time

from celery import Celery

HOME = pathlib.Path(os.environ["TOKKI_CELERY_DIR"])

app = Celery("tokki", broker=os.environ["AMQP_URI"],
             backend=os.environ.get("TOKKI_CELERY_BACKEND", f"file://{HOME / 'results'}"))
app.conf.update(
    task_default_queue=os.environ["TOKKI_CELERY_QUEUE"],
    task_acks_late=True,
    task_reject_on_worker_lost=True,
    task_serializer="json",
    result_serializer="json",
    accept_content=["json"],
)

if "TOKKI_CELERY_PRIORITIES" in os.environ:
    app.conf.update(task_queue_max_priority=int(os.environ["TOKKI_CELERY_PRIORITIES"]),
                    worker_prefetch_multiplier=1)


@app.task
def sign(name):
    """Leaves a line in the file of all that were here."""
    with open(HOME / "signed", "a", encoding="ascii") as file:
        file.write(f"{name}\n")


@app.task
def note(number, awaits_deaths):
    """Leaves a file with its number and the process that did it."""
    while awaits_deaths and not (HOME / "killed").exists():
        time.sleep(0.01)
    time.sleep(0.004)  # long enough that a worker dies with tasks in its hands
    with open(HOME / "done" / f"{number}", "a", encoding="ascii") as file:
        file.write(f"{os.getpid()}\n")
    return number


@app.task
def square(number):
    return number * number


@app.task
def total(numbers):
    return sum(numbers)


def note_stored_retry(task, *_):
    (HOME / f"retry-{task.request.id}-{task.request.retries + 1}").touch()


@app.task(bind=True, max_retries=3, on_retry=note_stored_retry)
def flaky(self, name):
    """Fails twice, then tells how often it was called."""
    # Celery publishes a retry before it stores the state RETRY, which could then overwrite this call's result.
    while self.request.retries > 0 and not (HOME / f"retry-{self.request.id}-{self.request.retries}").exists():
        time.sleep(0.01)
    with open(HOME / f"flaky-{name}", "a", encoding="ascii") as file:
        file.write("call\n")
    if self.request.retries < 2:
        raise self.retry(countdown=0.1, exc=RuntimeError("not yet"))
    return self.request.retries


@app.task
def hopeless():
    raise ValueError("no way")
