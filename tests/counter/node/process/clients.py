"""clients.py CONCORD: tests `counter node --resp` with redis-py, valkey-cli or redis-cli."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

import redis

CONCORD = str(Path(sys.argv.pop(1)).resolve())


def program(name: str) -> str:
    found = shutil.which(f"valkey-{name}") or shutil.which(f"redis-{name}")
    if found is None:
        sys.exit(f"error: neither valkey-{name} nor redis-{name} is in PATH")
    return found


class Clients(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *flags: str) -> None:
        command = [CONCORD, "counter", "node", "--name", "a", "--store", "a.redb", *flags]
        command += ["--listen", "127.0.0.1:0", "--resp", "127.0.0.1:0"]
        node = subprocess.Popen(
            command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
        )
        self.enterContext(node)
        self.addCleanup(node.terminate)
        assert node.stdout is not None
        self.port = int(json.loads(node.stdout.readline())["ready"]["resp"].rpartition(":")[2])

    def connect(self, **options: Any) -> Any:
        return self.enterContext(redis.Redis("127.0.0.1", self.port, socket_timeout=60, **options))

    def run_program(self, name: str, *arguments: str, text: str = "") -> str:
        command = [program(name), "-h", "127.0.0.1", "-p", str(self.port), *arguments]
        done = subprocess.run(
            command,
            cwd=self.folder,
            input=text,
            text=True,
            capture_output=True,
            timeout=60,
            check=True,
        )
        self.assertEqual(done.stderr, "")
        return done.stdout

    def test_redis_py_counts_in_both_protocols(self) -> None:
        self.start()
        for protocol in (2, 3):
            client = self.connect(protocol=protocol, client_name="test")
            key = b"\xff/../%d" % protocol
            self.assertTrue(client.ping())
            self.assertEqual(
                [client.incr(key), client.incrby(key, 9), client.decr(key)], [1, 10, 9]
            )
            self.assertEqual(client.mget(key, "absent"), [b"9", None])
            self.assertEqual([client.decrby(key, 11), client.get(key)], [-2, b"-2"])
            self.assertEqual(client.info()["server_name"], "concord")
            self.assertEqual(client.config_get("appendonly"), {"appendonly": "yes"})
            with self.assertRaisesRegex(redis.ResponseError, "unknown command 'SET'"):
                client.set(key, 1)

    def test_redis_py_pipelines_and_scans(self) -> None:
        self.start()
        client = self.connect()
        keys = [b"key:%d" % number for number in range(500)]
        pipeline = client.pipeline(transaction=False)
        for key in keys * 2:
            pipeline.incr(key)
        self.assertEqual(pipeline.execute(), [1] * 500 + [2] * 500)
        self.assertCountEqual(client.scan_iter(), keys)
        self.assertCountEqual(client.scan_iter("key:4?", count=7), keys[40:50])
        self.assertEqual([client.dbsize(), client.exists(keys[0], "absent")], [500, 1])

    def test_redis_py_default_pipeline_is_a_transaction(self) -> None:
        self.start()
        client = self.connect()
        pipeline = client.pipeline()
        for number in range(100_000):
            pipeline.incr(f"key:{number % 2}")
        self.assertEqual(pipeline.execute(), [1 + number // 2 for number in range(100_000)])
        with self.assertRaisesRegex(redis.ResponseError, "unknown command 'SET'"):
            client.pipeline().incr("key:0").set("other", 1).execute()
        with self.assertRaisesRegex(redis.ResponseError, "WATCH is not supported"):
            client.transaction(lambda watching: watching.incr("key:0"), "key:0")
        self.assertEqual(client.get("key:0"), b"50000")

    def test_cli_counts_scans_and_pipes(self) -> None:
        self.start()
        self.assertEqual(self.run_program("cli", "incrby", "a b", "5"), "5\n")
        self.assertEqual(self.run_program("cli", "-3", "get", "a b"), "5\n")
        self.assertEqual(self.run_program("cli", text="incr c\nping\n"), "1\nPONG\n")
        self.assertIn(
            "errors: 0, replies: 2", self.run_program("cli", "--pipe", text="INCR c\r\nINCR c\r\n")
        )
        self.assertEqual(self.run_program("cli", "--scan"), "a b\nc\n")
        self.assertIn("complete:1", self.run_program("cli", "info"))

    def test_benchmark_counts_every_request(self) -> None:
        self.start()
        report = self.run_program(
            "benchmark", "-t", "ping,incr,get", "-n", "2000", "-c", "20", "-r", "50", "--csv"
        )
        self.assertIn('"INCR"', report)
        client = self.connect()
        self.assertEqual(sum(map(int, client.mget(list(client.scan_iter())))), 2000)

    def test_certificates_are_required_of_clients(self) -> None:
        certificates = [CONCORD, "causal", "certificates", "--out", ".", "a", "client"]
        subprocess.run(certificates, cwd=self.folder, check=True, capture_output=True)
        self.start("--ca", "root.pem", "--cert", "a.pem", "--key", "a.key")
        tls = {
            "ssl": True,
            "ssl_ca_certs": str(self.folder / "root.pem"),
            "ssl_check_hostname": False,
        }
        for options in ({}, tls):
            with self.assertRaises((redis.ConnectionError, redis.InvalidResponse)):
                self.connect(retry=None, **options).incr("a")
        files = {
            "ssl_certfile": str(self.folder / "client.pem"),
            "ssl_keyfile": str(self.folder / "client.key"),
        }
        client = self.connect(**tls, **files)
        self.assertEqual(client.incr("a"), 1)
        self.assertEqual(client.echo(b"x" * 900_000), b"x" * 900_000)
        flags = ["--tls", "--cacert", "root.pem", "--cert", "client.pem", "--key", "client.key"]
        self.assertEqual(self.run_program("cli", *flags, "incr", "a"), "2\n")


if __name__ == "__main__":
    unittest.main()
