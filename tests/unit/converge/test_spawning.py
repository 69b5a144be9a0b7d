"""Programs that a converge starts, in a process that gevent has patched and that has a thread."""

import subprocess
import sys

PROGRAM = """
from gevent import monkey
monkey.patch_all()
import os, subprocess, gevent, pytest
from primetime.converge.engine import spawning

gevent.get_hub().threadpool.apply(os.getpid)
spawning.install()
descriptors = os.listdir("/proc/self/fd")

def run(script, **options):
    return subprocess.run(script, shell=True, text=True, stdout=subprocess.PIPE, **options)

done = run("cat; pwd; echo $A >&2; exit 3", input="in ", cwd="/usr", env={"A": "a"}, stderr=subprocess.STDOUT)
assert (done.returncode, done.stdout) == (3, "in /usr\\na\\n"), done
assert run("cat; kill $$", stdin=subprocess.DEVNULL).returncode == -15
with pytest.raises(FileNotFoundError):
    subprocess.run(["/no/such/program"], capture_output=True)
with pytest.raises(subprocess.TimeoutExpired):
    run("exec sleep 600", timeout=0.01)

# Each waits for the other, so they end only if they run at the same time.
os.mkfifo("pipe")
both = [gevent.spawn(run, script) for script in ("cat pipe", "echo met >pipe")]
assert [each.get().stdout for each in both] == ["met\\n", ""]
gevent.idle()
assert os.listdir("/proc/self/fd") == descriptors
"""


def test_they_behave_as_usual_and_the_process_does_not_fork(tmp_path):
    command = [sys.executable, "-W", "always:This process", "-c", PROGRAM]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")
