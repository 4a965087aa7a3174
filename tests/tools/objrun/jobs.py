# SPDX-License-Identifier: Apache-2.0
"""What the tests of objrun share: private hosts, jobs in a folder, and the search for leftovers.

Each test program takes the build folder as its first argument, and then unittest's arguments.
"""
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

from support import wait_until

SOURCE = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(sys.argv[1]).resolve()
EXAMPLES = BUILD / "examples" / "mpi"
DEADLINE_S = 90
SKIPPED = 77
SMALL = "--memory 16M --set objects_max=1000 --set same_host=off"

# The test's own namespace is the login host, and routes between host1 to host3. Each of those also
# has a container bridge, with the same address on all.
NETWORK = """set -e
mount -t tmpfs none /run
mount -t sysfs none /sys  # where UCX looks for interfaces
hostname login
echo 1 > /proc/sys/net/ipv4/ip_forward
printf '127.0.0.1 localhost\\n10.1.1.1 login\\n' > /run/hosts
for n in 1 2 3; do
  ip="ip -n host$n"
  ip netns add host$n
  $ip link add docker0 up type veth peer name container0
  $ip address add 172.17.0.1/16 dev docker0
  ip link add to$n up type veth peer name eth0 netns host$n
  ip address add 10.1.$n.1/24 dev to$n
  $ip address add 10.1.$n.2/24 dev eth0
  for device in lo eth0 container0; do $ip link set $device up; done
  $ip route add 10.1.0.0/16 via 10.1.$n.1
  echo "10.1.$n.2 host$n" >> /run/hosts
done
mount --bind /run/hosts /etc/hosts
mkdir /run/bin
cat > /run/bin/on << 'END'
#!/bin/sh
# on HOST COMMAND...: as ssh does.
while [ "${1#-}" != "$1" ]; do shift; done
host=$1
shift
case $1 in *=*\\;*) ;; *) set -- exec "$@" ;; esac  # Open MPI 5 sends a list of commands
exec ip netns exec "$host" unshare --uts sh -c "hostname $host; $*"
END
chmod +x /run/bin/on"""

# For the scripts that ranks run. `await FILE` ends when the test removes the job's folder.
PRELUDE = """#!/bin/sh
set -e
rank=${OBJRUN_RANK:-${OMPI_COMM_WORLD_RANK:-}}
await() { until [ -e "$1" ]; do [ -e "$0" ]; sleep 0.05; done; }
put() { echo "$2" | objctl put --no-progress --name "$1" - > /dev/null; }
get() { objctl get --no-progress --timeout 60000 "name:$1" -; }
"""


def main(needs=(), needs_hosts=False):
    """Runs the tests, in namespaces if possible. Whatever they start ends with those."""
    unshare = ["unshare", "--net", "--mount", "--uts", "--pid", "--kill-child", "--mount-proc"]
    for program in needs:
        if not shutil.which(program):
            print(f"needs {program}")
            sys.exit(SKIPPED)
    if "OBJ_TEST_IS_UNSHARED" in os.environ:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        if needs_hosts:
            subprocess.run(NETWORK, shell=True, check=True)
            wait_until(lambda: all(b"state UP" in subprocess.check_output(
                ["ip", "-n", f"host{n}", "link", "show", "eth0"]) for n in (1, 2, 3)))
    elif subprocess.run([*unshare, "true"], check=False, capture_output=True).returncode == 0:
        # The shell is init, and reaps orphans.
        init = ["sh", "-c", '"$@"; exit', "init"]
        os.execvpe("unshare", [*unshare, *init, sys.executable, "-B", *sys.argv],
                   {**os.environ, "OBJ_TEST_IS_UNSHARED": "1"})
    elif needs_hosts:
        print("needs CAP_SYS_ADMIN, to make network namespaces")
        sys.exit(SKIPPED)
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[2:]])


def guide_commands(chapter, page):
    """The lines after "$ " in a chapter of a guide."""
    text = (SOURCE / "docs/guide" / page).read_text()
    text = text.split(f"\n## {chapter}\n")[1].split("\n## ")[0]
    return "\n".join(re.findall(r"^    \$ (.*)$", text, re.MULTILINE))


class JobTest(unittest.TestCase):
    """Each test has a folder that is its jobs' home, TMPDIR and working directory."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self.folder = pathlib.Path(self.enterContext(folder))
        self.scripts = 0
        self.env = {name: value for name, value in os.environ.items()
                    if not name.startswith(("OBJD_", "OBJRUN_", "OMPI_", "PMI", "SLURM", "FLUX_",
                                            "PALS_", "TORCHELASTIC_", "JOB_COMPLETION_INDEX"))
                    or name in ("OBJD_TRANSPORT_TRACE", "OBJD_RDMA_WAIT_MS")}
        self.env.update(
            HOME=str(self.folder), TMPDIR=str(self.folder), OBJ_TEST_JOB=str(self.folder),
            XDG_CONFIG_HOME=f"{self.folder}/.config", XDG_STATE_HOME=f"{self.folder}/.local/state",
            PATH=f"{BUILD}/tools/objrun:{BUILD}/tools/objctl:/run/bin:{os.environ['PATH']}",
            OMPI_ALLOW_RUN_AS_ROOT="1", OMPI_ALLOW_RUN_AS_ROOT_CONFIRM="1",
            OMPI_MCA_rmaps_base_oversubscribe="1", OMPI_MCA_mpi_yield_when_idle="1",
            OMPI_MCA_odls_base_sigkill_timeout="0", OMPI_MCA_oob_tcp_if_include="lo",
            OMPI_MCA_pml="ob1", OMPI_MCA_btl="self,vader", OMPI_MCA_osc="^ucx",
            # The launcher of Open MPI 5 has settings of its own.
            PRTE_MCA_rmaps_default_mapping_policy="slot:oversubscribe")
        self.addCleanup(self.kill, None)
        if mpirun := shutil.which("mpirun"):
            # Of two mpiruns that start together, one can remove the other's session folder.
            self.add_command("mpirun", f'env OMPI_MCA_orte_tmpdir_base="$(mktemp -d)" {mpirun}')

    def script(self, text):
        self.scripts += 1
        path = self.folder / f"script{self.scripts}"
        path.write_text(PRELUDE + text + "\n")
        path.chmod(0o755)
        return path

    def start(self, command, **options):
        options = {"stdin": subprocess.DEVNULL, "start_new_session": True, **options}
        process = subprocess.Popen(f"exec {command}", shell=True, cwd=self.folder, env=self.env,
                                   text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def finish(self, process, status=0, data=None):
        """Its output. A status of None stands for any failure."""
        try:
            output = process.communicate(data, timeout=DEADLINE_S)[0]
        except subprocess.TimeoutExpired as error:
            subprocess.run(["ps", "-o", "pid,ppid,stat,args", *map(str, self.pids())], check=False)
            self.fail(f"{error}, after printing {error.output}")
        if status is None:
            self.assertNotEqual(process.returncode, 0, output)
        else:
            self.assertEqual(process.returncode, status, output)
        # mpirun says this when it loses a harmless race with its child.
        return re.sub(r".*Warning: setpgid.*\n", "", output)

    def run_job(self, command, status=0):
        return self.finish(self.start(command), status)

    def run_in_terminal(self, command):
        # Its input stays open, since script(1) would type Ctrl-D at the end of it.
        job = self.start(f"script -qec {shlex.quote(command)} /dev/null", stdin=subprocess.PIPE)
        wait_until(lambda: job.poll() is not None, DEADLINE_S, command)
        return self.finish(job)

    def await_files(self, *names):
        wait_until(lambda: all((self.folder / name).exists() for name in names), DEADLINE_S, names)

    def touch(self, name):
        (self.folder / name).touch()

    def pids(self, *names):
        """The live processes of this test with one of these names, or with any."""
        found = []
        for entry in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                is_ours = f"OBJ_TEST_JOB={self.folder}\0".encode() in (
                    entry / "environ").read_bytes()
                if is_ours and (not names or (entry / "comm").read_text().strip() in names):
                    found.append(int(entry.name))
            except OSError:
                pass
        return found

    def kill(self, name, number=signal.SIGKILL):
        for pid in self.pids(name) if name else self.pids():
            try:
                os.kill(pid, number)
            except ProcessLookupError:
                pass

    def leftovers(self):
        """Sockets' folders, spill folders and rendezvous entries."""
        # Unlike glob(), os.walk() tolerates the folders that a launcher removes meanwhile.
        paths = [pathlib.Path(parent, name) for parent, folders, files in os.walk(self.folder)
                 for name in folders + files]
        return [path for path in paths if path.match("objrun-*-*") or path.match("objrun-*/*")]

    def expect_clean_now(self):
        self.assertEqual(self.pids("objd"), [])
        self.assertEqual(self.leftovers(), [])

    def await_no_processes(self):
        wait_until(lambda: not self.pids("objd", "objrun", "objrun-host", "signal-witness"),
                   what="the end of the job's processes")

    def await_clean(self):
        self.await_no_processes()
        self.assertEqual(self.leftovers(), [])

    def prepare_guide(self):
        """The guide's commands run in the source folder, with objd installed."""
        (self.folder / "examples").symlink_to(SOURCE / "examples")
        (self.folder / "obj.pc").write_text(
            f"Name: obj\nDescription: as built\nVersion: 0\nCflags: -I{SOURCE}/client/include\n"
            f"Libs: -L{BUILD}/client -Wl,-rpath,{BUILD}/client -lobj\n")
        self.env["PKG_CONFIG_PATH"] = str(self.folder)

    def add_command(self, name, command):
        """From now on, the jobs' program `name` runs `command` with its arguments."""
        (self.folder / "bin").mkdir(exist_ok=True)
        path = self.folder / "bin" / name
        path.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        path.chmod(0o755)
        self.env["PATH"] = f"{self.folder}/bin:{self.env['PATH']}"

    def prepare_python(self):
        """The jobs' python3 becomes the one for which the package objd was built."""
        if not (BUILD / "python/objd").exists():
            self.skipTest("needs the Python package")
        self.add_command("python3", os.environ.get("OBJ_TEST_PYTHON", sys.executable))
        self.env.update(PYTHONPATH=str(BUILD / "python"), PYTHONDONTWRITEBYTECODE="1")

    def expect_picture(self, steps, path="heat.png"):
        self.run_job(f"python3 {SOURCE}/tests/tools/objrun/heat_picture.py {path} {steps}")

    def run_streams_guide(self):
        self.prepare_guide()
        self.prepare_python()
        output = self.run_guide("A simulation and its analysis", "streams.md")
        self.assertIn("simulation: 4 ranks wrote 8 steps", output)
        self.assertIn("analysis: 3 ranks drew 8 steps into heat.png", output)
        self.expect_picture(8)
        self.await_clean()

    def run_guide(self, chapter, page="mpi.md"):
        commands = guide_commands(chapter, page)
        self.assertTrue(commands, chapter)
        (self.folder / "guide").write_text(commands + "\n")
        return self.run_job("bash -e guide")


class SeveralHosts:
    """Tests for any launcher. `self.launch` starts ranks 0 and 1 on host1, 2 and 3 on host2."""

    def test_each_host_has_one_daemon_and_all_read_all(self):
        script = self.script("""put r$rank "$(hostname)"
            echo "read $(get r0) $(get r1) $(get r2) $(get r3)"
            touch ready$rank; await go""")
        job = self.start(f"{self.launch} objrun {SMALL} {script}")
        self.await_files(*(f"ready{rank}" for rank in range(4)))
        self.assertEqual(len(self.pids("objd")), 2)
        self.touch("go")
        self.assertEqual(self.finish(job).count("read host1 host1 host2 host2"), 4)
        self.await_clean()

    def test_a_daemon_serves_after_its_ranks_have_ended(self):
        for reader, writer in ((0, 3),
                               (3, 0)):  # either host may be the one that runs the directory
            script = self.script(f"""if [ $rank = {writer} ]; then put late value; fi
                touch ready$rank.{reader}
                if [ $rank = {reader} ]; then await go{reader}; get late; fi""")
            job = self.start(f"{self.launch} objrun {SMALL} {script}")
            self.await_files(*(f"ready{rank}.{reader}" for rank in range(4)))
            wait_until(lambda: len(self.pids("signal-witness")) == 1)
            # Where the launcher would clean the host up, the wrappers stay. Elsewhere they leave.
            wait_until(lambda: len(self.pids("objrun")) == (4 if self.lingers else 1))
            self.touch(f"go{reader}")
            self.assertIn("value", self.finish(job))
            self.expect_clean_now()

    def test_a_missing_host_is_named(self):
        script = self.script(f"""if [ "$(hostname)" = host2 ]; then exit; fi
            exec objrun {SMALL} --timeout 2 {self.hosts_option} touch started""")
        output = self.run_job(f"{self.launch} {script}", None)
        self.assertEqual(output.count("host host2 did not arrive within 2 s; only host host1 did"),
                         1, output)
        self.assertFalse((self.folder / "started").exists())
        self.await_clean()

    def test_no_daemon_stays_when_the_launcher_is_killed(self):
        job = self.start(
            f"{self.launch} objrun {SMALL} {self.script('touch ready$rank; await never')}")
        self.await_files(*(f"ready{rank}" for rank in range(4)))
        job.kill()
        self.await_clean()
