"""A MongoDB replica set as child processes on loopback."""

import contextlib
import subprocess

import pymongo
from pymongo.errors import PyMongoError
from rig.differential.mongodb import RELEASE_PACKAGE, program
from rig.ports import free_ports
from rig.waiting import wait_until


class ReplicaSet:
    def __init__(self, directory, count=1, *options, name="source", has_sessions=False):
        self.directory, self.options, self.name, self.has_sessions = directory, options, name, has_sessions
        self.ports, self.processes = free_ports(count), {}
        self.uri = f"mongodb://{','.join(f'127.0.0.1:{port}' for port in self.ports)}/?replicaSet={name}"
        self.client = pymongo.MongoClient(self.uri, w="majority", heartbeatFrequencyMS=500)

    def spawn(self, port):
        data = self.directory / f"mongod-{port}"
        data.mkdir(parents=True, exist_ok=True)
        command = [program(RELEASE_PACKAGE), "--dbpath", data, "--bind_ip", "127.0.0.1", "--port", str(port), "--replSet", self.name]
        command += ["--nounixsocket", "--quiet", "--wiredTigerCacheSizeGB", "1", "--logpath", f"{data}.log", "--logappend"]
        command += ["--setParameter", "diagnosticDataCollectionEnabled=false", *self.options]
        self.processes[port] = subprocess.Popen(command, stdout=subprocess.DEVNULL, start_new_session=self.has_sessions)

    def start(self):
        for port in self.ports:
            self.spawn(port)
        members = [{"_id": n, "host": f"127.0.0.1:{port}"} for n, port in enumerate(self.ports)]
        settings = {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 300}
        for port in reversed(self.ports):
            with pymongo.MongoClient("127.0.0.1", port, directConnection=True, serverSelectionTimeoutMS=120_000) as member:
                member.admin.command("ping")
                if port == self.ports[0]:
                    member.admin.command("replSetInitiate", {"_id": self.name, "members": members, "settings": settings})
        self.wait_healthy()
        return self

    def wait_healthy(self):
        def is_healthy():
            with contextlib.suppress(PyMongoError):
                return self.client.admin.command("hello")["isWritablePrimary"] and len(self.client.secondaries) == len(self.ports) - 1

        wait_until(is_healthy, "a primary and its secondaries", within=300, every=0.1)

    def failover(self):
        """Kills the primary, and starts it again once another member, if there is one, has taken over."""
        port = wait_until(lambda: self.client.primary, "a primary")[1]
        self.processes[port].kill()
        self.processes[port].wait()
        if len(self.ports) > 1:
            wait_until(lambda: (self.client.primary or (0, port))[1] != port, "another primary", within=300)
        self.spawn(port)

    def restart(self, meanwhile):
        """Stops the only member cleanly, and calls `meanwhile` with its directory."""
        (port,) = self.ports
        self.processes[port].terminate()
        self.processes[port].wait()
        meanwhile(self.directory / f"mongod-{port}")
        self.spawn(port)
        self.wait_healthy()

    def kill(self):
        self.client.close()
        for process in self.processes.values():
            process.kill()
            process.wait()
