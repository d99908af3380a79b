"""Interrupts and deaths of a script that uses the package."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest
from helpers import PATIENCE, TINY, ended, programs, until

import convoy

posix = pytest.mark.skipif(os.name != "posix", reason="needs process groups, fork or a pseudo-terminal")

# It would train for hours.
ENDLESS = TINY | {"epochs": 10_000, "batch": 1}


@pytest.fixture
def script():
    """Starts Python in its own process group."""
    started = []

    def start(code, **streams):
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | streams
        command = [sys.executable, "-X", "utf8", "-u", "-c", f"import convoy, os, sys\n{code}"]
        started.append(subprocess.Popen(command, encoding="utf-8", start_new_session=True, **streams))
        return started[-1]

    yield start
    for process in started:
        with process:
            process.kill()


def await_training(process):
    """Returns the program once it has taken a step."""
    for line in process.stderr:
        if line.startswith("epoch ") and " loss " in line and " step 0/" not in line:
            return programs(process.pid)[0]
    raise AssertionError("the script has ended")


@posix
def test_ctrl_c_saves_the_step_and_the_same_call_continues(script, photos):
    python = script(f"""
import signal
signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job inherits SIG_IGN
for _ in range(2):
    try:
        convoy.train(data={str(photos)!r}, **{ENDLESS})
    except KeyboardInterrupt as interrupt:
        print(interrupt)
        print("stopped", file=sys.stderr)
        input()
""")
    steps = []
    for _ in range(2):
        trainer = await_training(python)
        os.killpg(python.pid, signal.SIGINT)
        assert "which is saved" in python.stdout.readline()
        assert ended(trainer)
        assert "stopped\n" in python.stderr
        (folder,) = Path("runs").iterdir()
        run = convoy.open(folder)
        assert run.phase == "paused" and run.checkpoint_step == run.step
        steps.append(run.step)
        print(file=python.stdin, flush=True)
    assert 0 < steps[0] <= steps[1]
    assert python.wait(PATIENCE) == 0


@pytest.mark.parametrize("further", [False, True])
def test_an_interrupted_run_ends_with_the_same_digest(photos, run, further, monkeypatch):
    class Interrupting:
        def write(self, text):
            if text.startswith("epoch "):
                monkeypatch.setattr(sys, "stderr", sys.__stderr__)
                raise KeyboardInterrupt

        def flush(self):
            pass

    flags = ({"resume": run} if further else TINY | {"data": photos}) | {"epochs": 10, "batch": 2}
    monkeypatch.setattr(sys, "stderr", Interrupting())
    with pytest.raises(KeyboardInterrupt):
        convoy.train(**flags)
    assert programs() == []
    (folder,) = Path("runs").iterdir()
    continued, fresh = convoy.train(**flags), convoy.train(**flags)
    assert continued.path == folder.absolute() != fresh.path
    assert continued.digest == fresh.digest


def test_a_killed_script_leaves_a_saved_step_and_no_process(script, photos, run, files):
    python = script(f"""
model = convoy.open({str(run.path)!r})
model.predict({files})
convoy.train(data={str(photos)!r}, out="run", **{ENDLESS})
""")
    await_training(python)
    children = programs(python.pid)
    assert len(children) == 2
    python.kill()
    until(lambda: all(map(ended, children)))
    left = convoy.open("run")
    assert left.phase == "paused" and left.checkpoint_step == left.step > 0


def test_a_killed_program_is_an_error(script, photos):
    python = script(f"convoy.train(data={str(photos)!r}, **{ENDLESS})")
    await_training(python).kill()
    assert "gave no reason" in python.stderr.read()
    assert python.wait(PATIENCE) == 1


def test_exit_ends_a_loaded_model(script, run, files):
    python = script(f"model = convoy.open({str(run.path)!r}); model.predict({files}); print(); input()")
    python.stdout.readline()
    (child,) = programs(python.pid)
    assert python.communicate("\n", PATIENCE) == ("", "")
    assert ended(child)


@posix
def test_a_fork_neither_shares_nor_keeps_the_process(script, run, files):
    python = script(f"""
model = convoy.open({str(run.path)!r})
want = model.predict({files})
if os.fork() == 0:
    with model:
        same = model.predict({files}) == want
    print(same)  # only once the fork's own process has ended
input()
""")
    assert python.stdout.readline() == "True\n"
    (child,) = programs(python.pid)
    assert child.ppid() == python.pid
    (fork,) = set(psutil.Process(python.pid).children()) - {child}
    python.kill()
    until(lambda: ended(child))
    assert not ended(fork)
    fork.kill()


@posix
def test_a_terminal_gets_the_programs_own_progress(script, photos, monkeypatch):
    monkeypatch.setenv("TERM", "xterm")
    screen, terminal = os.openpty()
    python = script(f"convoy.train(data={str(photos)!r}, **{ENDLESS})", stdin=terminal, stderr=terminal)
    os.close(terminal)
    shown = b""
    while "░".encode() not in shown:
        shown += os.read(screen, 4096)
    (trainer,) = programs(python.pid)
    os.close(screen)
    python.kill()
    until(lambda: ended(trainer))


def test_nothing_else_is_imported(script, run, files):
    python = script(f"""
run = convoy.open({str(run.path)!r})
print(run, run.predict({files}), run.embed({files})[0], run.evaluate(), file=sys.stderr)
print([name for name in ("numpy", "pandas", "PIL", "IPython") if name in sys.modules])
""")
    assert python.communicate(timeout=PATIENCE)[0] == "[]\n"
