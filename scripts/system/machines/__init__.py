"""Runs Rowlock's Debian package under real systemd and sshd, in containers, and changes the cluster while it sells.

The package uses the standard library only. It reaches Rowlock as its users do: by a shell and by HTTP.

    host.py, base_system.py, packages.py     what is made once and cached: the machines' system, and the .deb files
    lab.py                                   the namespaces that hold one test, seen from outside
    data_centre.py, machine.py, job.py       inside a lab: the network, the S3 server, containers and their commands
    administrator.py, cluster_file.py        the administrator's computer, and the file that they edit
    proxy.py, organiser.py, sales.py         the shop's users
    audit.py, certificates.py, snapshot.py   checks
    shop.py                                  all of these, set up as the manual says
    scenarios/                               the steps of the tests
    report.py, recovery.py                   after a failed step: its logs, and the way to a working shop
    __main__.py, play.py, by_hand.py         the commands `check` and `lab`

Invariants:

- A lab has no route to the host's network, and writes only to its own folder and that of the logs.
- All processes, mounts and addresses of a lab end with it, also if the test is killed.
- Rowlock's units run as they are installed, without drop-ins.
"""
