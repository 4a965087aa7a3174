objrun(1)
; SPDX-License-Identifier: Apache-2.0

# NAME

objrun - run a program with an object store that belongs to its job

# SYNOPSIS

*objrun* [_OPTION_]... _PROGRAM_ [_ARGUMENT_]...

*mpirun* ... *objrun* [_OPTION_]... _PROGRAM_ [_ARGUMENT_]...

*srun* ... *objrun* [_OPTION_]... _PROGRAM_ [_ARGUMENT_]...

*torchrun* ... --no-python *objrun* [_OPTION_]... _PROGRAM_ [_ARGUMENT_]...

# DESCRIPTION

*objrun* starts one *objd*(8) on each host of a job, joins the daemons into a cluster, sets OBJD_SOCKET and
runs _PROGRAM_. It needs no root and reads no configuration file. It works by itself, and under the launchers
that LAUNCHERS describes. Each launch is a job with a store of its own.

No program starts before the daemons of all hosts are ready. The daemons run until the job's last rank on any
host has ended. Then they stop, and their objects are gone. If a rank's script calls objrun twice, the second
call waits until all ranks have finished the first, and gets a new store. RESTARTS has the exceptions.

If a host has an RDMA device but its daemon reads over TCP, one rank prints the host, the cause and the fix to standard
error. That happens once for a job: at its start, or when a port or a path fails later. *--set transport=ucx* chooses TCP
without a warning, and with *--set transport=verbs* the job does not start without RDMA.

# OPTIONS

Options end at _PROGRAM_. Give all ranks the same ones: on each host, the first rank's options count.

*--memory* _SIZE_ | _N_%
	The arena on each host, as a size or as a share of the job's memory limit there. That limit is the least
	of the host's memory, the control group's limit, what Slurm has granted, *ulimit -m*, and half of
	*ulimit -v*. Default: 30%, and at most half of the free memory. A job without a limit gets at most
	1 GiB for each of its ranks on the host. objd allocates the whole arena when it starts.

*--spill* _FOLDER_
	Write objects to disk when memory is full. Without it, puts into a full store fail. Each host gets a new subfolder,
	which is removed when the job ends. May be repeated. For storage that outlasts the job, or a bucket, set
	*spill_directory* instead. The daemon then keeps its state in the first local folder of that key, or else in the
	first shared one. With only a bucket, set *state_directory* too.

*--set* _KEY_=_VALUE_
	Any setting of *objd.conf*(5), except those that objrun chooses: *socket*, *listen*, *directory*,
	*directory_listen*, *embedded_directory*, *secret_file* and *node_id*. May be repeated.

*--job* _NAME_
	Name the job, so that other programs of the same user can join it. Two running jobs should not have the
	same name; on a host that they share, the second is refused. See RESTARTS for a job that has crashed.

*--join* _NAME_
	Run _PROGRAM_ with the store of the job _NAME_, and wait for that job if it has not started yet. On one
	of the job's hosts the program uses the daemon there. On another host, or with a private /tmp, objrun adds
	a daemon to the cluster, which takes no objects from full nodes (pool = give).
	All daemons stay until this program has ended too, unless Slurm ends their step.

*--attach*
	Start nothing, check that the machine's daemon answers, and run _PROGRAM_ with it. That daemon is the
	one at $OBJD_SOCKET, else at /run/objd/objd.sock, else the user's own. Jobs that attach share its objects;
	see THE JOB'S SCOPE for how long those stay.

*--rendezvous* _FOLDER_
	A folder that all hosts share, in which they find each other. NFS will do. Default: $OBJRUN_RENDEZVOUS,
	else ~/.cache. A job on one host needs it only for programs that join from other hosts.

*--coordinator* _HOST_:_PORT_
	Where the hosts meet if they share no folder, as the pods of Kubernetes. _HOST_ is one of the job's
	hosts, by a name or address that the host itself has; a load balancer's will not do. The name may resolve
	late. _PORT_ must be free there, so it cannot be torchrun's own. Write an IPv6 address in brackets. The
	daemons use the network of _HOST_ unless *--interface* is given. See SECURITY.

*--rank* _N_ | _VARIABLE_, *--ranks* _N_ | _VARIABLE_
	This process's rank, from 0, and the number of the job's ranks: as numbers, or as the names of variables
	that hold them. With *--rank*, objrun ignores what any launcher says, and needs *--job* or *--coordinator*
	to tell the job from others. *--ranks 1* gives a process a store of its own under any launcher.

*--local-ranks* _N_ | _VARIABLE_
	How many ranks are on this host. If neither this option nor the launcher says so, objrun counts them as
	they come. No program starts then until every rank has called objrun, and the default arena is that of
	one rank, or under Flux of an average host.

*--interface* _NAME_ | _SUBNET_
	The network that the daemons use, such as _ib0_ or _10.1.0.0/16_. By default the first host to arrive
	prefers InfiniBand, then the address of its host name, then its default route; container bridges and
	loopback come last. The other hosts use the address from which they reach that one.

*--hosts* _LIST_
	The job's hosts, such as _a,n[01-16]_. It is only used to name a host that does not arrive. Slurm and
	Open MPI provide this list; MPICH does not, nor does an Open MPI that lacks libpmix.so.2.

*--timeout* _SECONDS_
	How long to wait for the other hosts, or for the job to join. A daemon also has this long to stop.
	Default: 60.

*--version*
	Print the version, and exit.

*-h*, *--help*
	Print help, and exit.

# LAUNCHERS

An inner launcher passes on the variables of an outer one. objrun finds the innermost by the environments of its
ancestors, and else takes the first of this list. It fails if that launcher has one rank, and another has several
and is not known to be outside. A job that a rank of another launcher has submitted to Slurm has the ranks of Slurm.

torchrun
	RANK, WORLD_SIZE and LOCAL_WORLD_SIZE. TORCHELASTIC_RUN_ID, MASTER_ADDR and MASTER_PORT name the job, so
	all hosts must spell MASTER_ADDR alike unless *--coordinator* is given. See RESTARTS.

Open MPI
	OMPI_COMM_WORLD_RANK and its companions.

MPICH and Intel MPI
	PMI_RANK, PMI_SIZE and MPI_LOCALNRANKS.

Flux
	FLUX_TASK_RANK, FLUX_JOB_SIZE and FLUX_JOB_NNODES. On several hosts the ranks are counted.

HPE PALS
	PALS_RANKID, PALS_LOCAL_SIZE and PMI_SIZE. Where PALS does not set the last, give *--ranks*.

Slurm
	Each step of srun is a job, also a heterogeneous one. A command typed in the shell of *srun --pty* is a
	job of one rank.

Others that set RANK and WORLD_SIZE
	As torchrun. Without MASTER_PORT they need *--job* or *--coordinator*. These variables also count inside
	the only task of a job of Slurm or Flux.

Any other launcher needs *--rank* and *--ranks*. objrun fails and says so if it sees the rank variable of PMI,
PMIx, MVAPICH, jsrun, aprun, poe, Horovod, PaddlePaddle, SkyPilot or AWS Batch. It also fails if it is a job of one
rank whose _PROGRAM_ is torchrun, accelerate or deepspeed for several hosts. In an indexed job of Kubernetes, whose
pods may be independent, it warns. A launcher that leaves no such sign, such as a loop over ssh, cannot be noticed.

# RESTARTS

Under torchrun the store lasts until the agents of all hosts have ended, in any way. Restarted workers find their
objects, and so does a worker's second objrun. A shell may lie between torchrun and objrun, but both must run in one
container.

A daemon that has died starts again with the next attempt, and has the objects that were in its storage. An object that must
survive that needs a durable put.

The job may restart with fewer, more or other hosts. A lost host takes its copies along, so put what must survive with
replicas. If that host ran the directory, another one takes over at the restart; *--join* programs on other hosts must then join
again. With *--coordinator*, a job of several hosts needs that _HOST_ or a replacement with its name. A job that begins
on one host keeps its objects as it grows only if torchrun has "--nnodes MIN:MAX".

If a job with a name has ended while a *--join* program keeps its store, the next launch with that name adopts the store,
on the same hosts or on others.

A daemon that already runs keeps its *--memory*, *--spill*, *--set* and *--interface*. objrun warns if a later launch
asks for others.

# THE JOB'S SCOPE

objrun gives each job a scope, and names it in OBJD_SCOPE. The scope owns what the job puts with *objctl*, from
Python, or with *obj_put_with*(), unless the put names another scope or the empty one. It does not own the objects
of *obj_put*() and *obj_create*(). With an empty OBJD_SCOPE in its environment, objrun sets no scope.

With *--attach* the scope is "job-" and a digest of the launch, or the one that OBJD_SCOPE names already. For each
rank a helper named objrun-scope is a member until the rank ends in any way. When the last one has been gone for
the daemon's *scope_grace_period_s*, the objects are freed. Under a launcher that objrun does not know, it holds
only a scope that OBJD_SCOPE names.

Under torchrun each host's helper stays until its agent ends, and the workers keep their first scope. A host that comes
in a later attempt may get another name. A scope lasts while any agent of its attempt runs.

A job with its own store has the lasting scope "job", which goes with that store. In a *spill_directory* that
outlasts the job, its objects stay until *objctl scope end job*.

The objects of Python's *put_ref*() belong to a scope of their process instead, so killed workers leave nothing behind. That does
not hold if the call, or an OBJD_SCOPE of your own, names a scope.

# PROCESSES AND SIGNALS

The program is a child of objrun, with the same standard streams, terminal and process group. It gets each
signal once, whether that is sent to objrun or to the whole group; a helper named signal-witness tells the two
apart. objrun ends as the program does: with its exit status, or by the same signal.

On each host a supervisor named objrun-host owns the daemon. It is in a session of its own.

Schedulers and container runtimes kill what is left on a host when their tasks there have ended. Under any
launcher but Open MPI, objrun therefore stays after its program has succeeded, until the job is over. After a
failure it exits at once, so that the launcher can react. If all tasks of a host fail, Slurm may kill that host's
daemon early.

With proctrack/cgroup, Slurm signals only the tasks, unless *SignalChildrenProcesses* is set in cgroup.conf.
Then the supervisors and daemons get the signals too. Once the job has started they outlast SIGTERM, SIGINT, SIGUSR1
and SIGUSR2, so a program can still use its store in the grace time of a preemption.

No daemon outlives its job:

- If objrun is killed, the kernel kills its program, and the rank counts as ended.
- If the supervisor is killed, the kernel kills the daemon. The programs go on, and get OBJ_EDISCONNECTED.
- If the launcher is killed, objrun sends its program SIGTERM, and SIGKILL three seconds later.
- A host that does not answer for a minute counts as ended. The first host to arrive runs the directory; if it
  is lost, the others cannot find each other's objects, and each stops with its own last rank or agent.

A host waits for its ranks that have not called objrun yet. Under Open MPI it waits as long as the launcher
runs; otherwise for the timeout after its last rank has ended. A rank's second objrun waits for them no longer
than that timeout, and then fails.

# SECURITY

Each job has a new random secret. It is only in files of mode 0600, in folders of mode 0700. Only the job's
user can connect to the daemons' sockets. A job that may have several hosts, or has a name, opens TCP ports that the
system chooses. Its traffic is not encrypted, so use a network where strangers cannot capture it.

A peer must prove the secret first, at the coordinator and at the daemons. All hosts of a job, and its *--join*
programs, need a release with the same protocol.

With *--coordinator* the hosts derive the job's secret from OBJRUN_SECRET, or else from the user's secret file, which
objrun makes if it is missing. Neither crosses the network. Hosts that share no home need the variable, or a copy of one
host's file. The port closes when the programs start, and opens again during a restart. It stays open for *--join* if the job has a name.

# EXIT STATUS

That of _PROGRAM_, or:

*125*
	objrun failed: an option is wrong, a host did not arrive, or a daemon did not start.

*126*
	_PROGRAM_ cannot be run.

*127*
	_PROGRAM_ was not found.

# ENVIRONMENT

*OBJD_SOCKET*
	Set for the program: the socket of this host's daemon.

*OBJD_SCOPE*
	Set for the program: the job's scope.

*OBJRUN_RANK*, *OBJRUN_RANKS*
	Set for the program: its rank and the number of ranks, under any launcher.

*OBJRUN_LAUNCH*
	Set for the program: a name that is equal on all ranks of this launch. A stream's ranks do not complete the run of another launch.

*OBJRUN_SCOPE*
	Set for the program: the job's scope, if objrun has chosen its name.

*OBJRUN_SOCKET*
	Set for the program of a job that has its own store: the socket of that store.

*OBJRUN_RENDEZVOUS*
	The default rendezvous folder.

*OBJRUN_SECRET*
	With *--coordinator*: at least 16 characters that all hosts of the job have, and nobody else. Default:
	the content of the secret file.

*TMPDIR*
	Holds the socket's folder, so the ranks of a host must see the same one. If it is too long for a socket,
	objrun uses /tmp or /dev/shm.

*PATH*
	Searched for _PROGRAM_, and for objd if there is none beside objrun.

# FILES

~/.config/objd/secret
	The secret for *--coordinator*, and the default *secret_file* of *objd.conf*(5). For root it is /etc/objd/secret.
	If XDG_CONFIG_HOME is set, it is objd/secret in that folder.

~/.cache/objrun-_UID_/
	Has a job's address and secret while its hosts arrive, or while a named job runs. A later job removes
	what a killed one has left, after a day.

$TMPDIR/objrun-_UID_-\*/
	Has the socket, the daemon's state and its log, objd.log, while the job runs. Set *log_file* to keep the log. If all
	of a job's processes are killed at once, the host's next job removes this folder and the spill subfolders.

# EXAMPLES

```
objrun ./app
mpirun -n 64 objrun --memory 16G ./app
srun objrun --spill /local/scratch --set spill_compression=lz4 ./app
torchrun --nproc-per-node 8 --no-python objrun python3 train.py
objrun --rank JOB_COMPLETION_INDEX --ranks 4 --coordinator worker-0:7700 ./app

mpirun -n 64 objrun --job heat ./simulation &
objrun --join heat ./analysis
objrun --join heat objctl status
```

# SEE ALSO

*objd*(8), *objd.conf*(5), *objctl*(1), *libobj*(3)
