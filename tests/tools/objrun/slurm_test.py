# SPDX-License-Identifier: Apache-2.0
"""objrun under a real Slurm of two nodes, and under MPICH's mpiexec. ci/tiers/38-slurm runs it.

The nodes are namespaces of this test, and Slurm's daemons end with it.
"""
import json
import os
import pathlib
import subprocess

import jobs
from jobs import EXAMPLES, SMALL
from support import WaitedInVain, wait_until

STATE = pathlib.Path("/run/slurm-test")
CONFIG = f"""ClusterName=test
SlurmctldHost=login
SlurmUser=root
AuthType=auth/munge
AuthInfo=socket={STATE}/munge.socket
StateSaveLocation={STATE}/state
SlurmdSpoolDir={STATE}/%n
SlurmctldPidFile={STATE}/slurmctld.pid
SlurmdPidFile={STATE}/%n.pid
SlurmctldLogFile={STATE}/slurmctld.log
SlurmdLogFile={STATE}/%n.log
TmpFS={STATE}/%n
MailProg=/bin/true
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=500
SchedulerParameters=batch_sched_delay=0
SlurmdParameters=config_overrides
ReturnToService=2
KillWait=5
NodeName=host[1-2] CPUs=8 RealMemory=8000
PartitionName=all Nodes=ALL Default=YES State=UP
"""


class Slurm(jobs.SeveralHosts, jobs.JobTest):
    launch = "srun -N2 -n4 --ntasks-per-node=2"
    lingers = True
    hosts_option = ""

    @classmethod
    def setUpClass(cls):
        STATE.mkdir()
        (STATE / "slurm.conf").write_text(CONFIG)
        # The nodes see no control groups. slurmd insists on a plugin, and this one stays unused.
        (STATE / "cgroup.conf").write_text("CgroupPlugin=cgroup/v1\n")
        (STATE / "key").write_bytes(os.urandom(128))
        (STATE / "key").chmod(0o600)
        env = {**os.environ, "SLURM_CONF": str(STATE / "slurm.conf")}

        def start(command):
            daemon = subprocess.Popen(command.split(), env=env, stderr=subprocess.DEVNULL)
            cls.addClassCleanup(daemon.wait)
            cls.addClassCleanup(daemon.kill)

        start(f"munged -F --force --key-file={STATE}/key --socket={STATE}/munge.socket "
              f"--pid-file={STATE}/munge.pid --seed-file={STATE}/seed")
        wait_until((STATE / "munge.socket").exists, what="munged")
        start("slurmctld -D")
        for host in ("host1", "host2"):
            (STATE / host).mkdir()
            start(f"/run/bin/on {host} slurmd -D -N {host}")
        try:
            wait_until(lambda: subprocess.run(["sinfo", "-h", "-o", "%D %t"], env=env, check=False,
                                              capture_output=True).stdout == b"2 idle\n",
                       what="two idle nodes")
        except WaitedInVain:
            subprocess.run(["tail", "-n", "20", *STATE.glob("*.log")], check=False)
            raise

    def setUp(self):
        super().setUp()
        self.env.update(SLURM_CONF=str(STATE / "slurm.conf"), OMPI_MCA_btl="self,tcp",
                        OMPI_MCA_btl_tcp_if_include="10.1.0.0/16",
                        OMPI_MCA_oob_tcp_if_include="10.1.0.0/16",
                        PRTE_MCA_prte_if_include="10.1.0.0/16", OMPI_MCA_rtc="^hwloc")

    def batch_job(self, text):
        script = self.script(text)
        return self.run_job(
            f"sbatch --parsable -N2 -n4 --ntasks-per-node=2 -o out {script}").strip()

    def test_scancel_leaves_no_daemon(self):
        for number, option in enumerate(("", "--signal=KILL")):
            rank = self.script(f"touch ready{number}$rank; await never")
            job = self.batch_job(f"srun objrun {SMALL} --spill spill {rank}")
            self.await_files(*(f"ready{number}{rank}" for rank in range(4)))
            self.assertEqual(len(self.pids("objd")), 2)
            self.run_job(f"scancel {option} {job}")
            self.await_clean()

    def test_a_warning_signal_reaches_the_programs_and_spares_the_store(self):
        rank = self.script("""trap 'touch warned$rank' USR1; put r$rank kept; touch ready$rank
            until [ -e warned$rank ]; do sleep 0.05 || true; done; get r$((3 - rank))""")
        job = self.start(f"{self.launch} --job-name=warned objrun {SMALL} {rank}")
        self.await_files(*(f"ready{rank}" for rank in range(4)))
        self.run_job("scancel --signal=USR1 --name=warned")
        self.assertEqual(self.finish(job).count("kept"), 4)

    def test_each_step_and_the_batch_script_have_a_store_of_their_own(self):
        rank = self.script(
            'put r$rank "$1"; touch "$1$rank"; await a0; await b0; await c0; get r0 > "got$1$rank"')
        self.batch_job(f"""srun --overlap objrun {SMALL} {rank} a &
            srun --overlap objrun {SMALL} {rank} b &
            objrun {SMALL} {rank} c; wait; touch done""")
        self.await_files("done")
        got = {path.name: path.read_text() for path in self.folder.glob("got*")}
        self.assertEqual(len(got), 9)
        self.assertEqual({name[3] + text for name, text in got.items()}, {"aa\n", "bb\n", "cc\n"})
        self.await_clean()

    def test_nodes_with_unequal_numbers_of_tasks(self):
        rank = self.script("put r$rank x; get r0; get r1; get r2")
        self.assertEqual(self.run_job(f"srun -Q -N2 -n3 -m cyclic objrun {SMALL} {rank}").split(),
                         ["x"] * 9)

    def test_a_failing_task_ends_the_step(self):
        rank = self.script("if [ $rank = 3 ]; then exit 9; fi; await never")
        self.assertIn("Exited with exit code 9",
                      self.run_job(f"{self.launch} -K objrun {SMALL} {rank}", None))
        self.await_clean()

    def test_the_arena_is_a_share_of_the_granted_memory(self):
        for option in ("--mem=200M", "--mem-per-cpu=100M -c2"):
            status = json.loads(self.run_job(f"srun -Q -n1 {option} objrun objctl status --json"))
            self.assertEqual(status["arena"]["capacity_bytes"], 60 << 20, option)

    def test_a_command_typed_in_an_interactive_step_is_a_job_of_its_own(self):
        command = f"objrun {SMALL} {self.script('echo ranks=$OBJRUN_RANKS')}"
        self.assertIn("ranks=4", self.run_in_terminal(f"{self.launch} --pty {command}"))
        shell = self.script(f"if [ -t 0 ]; then exec bash --norc -ic '{command}; exit'; fi")
        self.assertIn("ranks=1", self.run_in_terminal(f"{self.launch} --pty {shell}"))
        self.await_clean()

    def test_mpirun_inside_an_allocation(self):
        output = self.run_job(
            f"salloc -N2 -n4 --ntasks-per-node=2 mpirun objrun {SMALL} {EXAMPLES}/broadcast 8")
        self.assertIn("4 of 4 ranks", output)
        self.await_clean()

    def test_the_guides_commands_work(self):
        (self.folder / "broadcast").symlink_to(EXAMPLES / "broadcast")
        self.assertIn("4 of 4 ranks", self.run_guide("Slurm"))
        self.await_clean()


class Hydra(jobs.SeveralHosts, jobs.JobTest):
    launch = "mpiexec.hydra -launcher ssh -launcher-exec /run/bin/on -hosts host1:2,host2:2 -n 4"
    lingers = True
    hosts_option = "--hosts 'host[1-2]'"

    def test_two_jobs_do_not_meet(self):
        script = self.script('put r$rank "$1"; touch "$1$rank"; await a0; await b0; get r0; get r3')
        started = {name: self.start(f"{self.launch} objrun {SMALL} {script} {name}")
                   for name in "ab"}
        for name, job in started.items():
            self.assertEqual(self.finish(job).split(), [name] * 8)


if __name__ == "__main__":
    os.environ["PATH"] += ":/usr/sbin"
    jobs.main(needs=["slurmctld", "slurmd", "munged", "srun", "mpiexec.hydra"], needs_hosts=True)
