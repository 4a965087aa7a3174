objdir(8)
; SPDX-License-Identifier: Apache-2.0

# NAME

objdir - directory of a cluster: which node holds which object

# SYNOPSIS

*objdir* [*--config* _FILE_] [*--print-config*] [*--KEY* _VALUE_]...

# DESCRIPTION

*objdir* knows which *objd*(8) of a cluster holds which object. The nodes tell it what they hold, ask it
where others' objects are, and are told when that changes. It keeps all this in memory, about 80 bytes an
object, and writes nothing to disk: when it is started again, the nodes tell it anew. Until they have, an
object that it does not know of is "ask again", never "not found".

Several of them make a cluster survive the loss of one: nodes tell all that they know of, and ask one. They
need not know each other.

A wrong or old answer does no harm: who reads an object checks at its holder that it is still the same.

# OPTIONS

*--config* _FILE_
	Read this configuration file instead of /etc/objd/objdir.conf. It must exist; the default one need
	not.

*--print-config*
	Print each value that would be in force and where it comes from, and exit. The output is a
	configuration file.

*--version*
	Print the version, and exit.

*-h*, *--help*
	Print help, and exit.

The following are keys of the configuration file too, with underscores for dashes. An option goes before
the file, and the file before the default.

*--listen* _HOST:PORT_
	Where nodes connect. The default, 127.0.0.1:7710, is for one machine: give the address of the
	network that the nodes share. Port 0 takes any that is free, and logs it.

*--secret-file* _FILE_
	The secret that all nodes of the cluster and their directory share. It must not be readable by
	everybody. Empty, the default: whoever reaches the port is let in. The secret keeps strangers out; it
	does not encrypt.

*--net-devices* _LIST_, *--ucx-transports* _LIST_
	The devices and transports that UCX may use, as in *objd.conf*(5). objdir treats UCX's variables as
	*objd*(8) does.

*--lease-ms* _MS_
	A node that is silent for so long is dead, and its copies are forgotten. Default 1000.

*--rebuild-grace-ms* _MS_
	How long after the start nodes may take to find the way back, before an unknown object is "not
	found". Default 3000.

*--inventory-stall-ms* _MS_
	A node that stands still for so long while it tells what it holds is dead. Default 10000.

*--nodes-max* _N_
	Nodes alive at once, up to 880.

*--objects-max* _N_
	Objects known at once. Copies of further ones are refused.

*--subscriptions-per-peer-max* _N_
	Objects that one node may wait for at once. Default 131072.

*--poll-us* _US_
	How long to poll after the last message before sleeping. Default 200.

*--log-level* _LEVEL_, *--log-file* _FILE_
	As for *objd*(8).

# SIGNALS

*SIGTERM*, *SIGINT*
	End in order. The exit status is 0.

*SIGHUP*
	Open *log_file* anew, as is wanted after a rotation. The configuration is not read again.

# READINESS

objdir tells systemd that it is ready (Type=notify) once nodes can connect. The unit objdir.service runs it
as the user objd; see "AS A SERVICE" in *objd*(8).

# EXIT STATUS

0 after a signal to end; 1 if it could not start, with the reason on standard error; 2 for a wrong option
or configuration.

# EXAMPLES

A configuration file, whose form is that of *objd.conf*(5). Nodes name this address as their *directory*:

```
listen = 10.0.0.1:7710
secret_file = /etc/objd/secret
```

# SEE ALSO

*objd*(8), *objd.conf*(5), *objctl*(1)
