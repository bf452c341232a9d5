"""The commands and messages that sockets produce."""

import pytest
from driver import Json, Node, Program

# This seed splits a segment of six bytes after the second.
SPLITTING_SEED = 45
CONNECT = "reader, writer = await asyncio.open_connection('b', 80)"
LISTEN = """
    class Recorder(asyncio.Protocol):
        def data_received(self, data): log.append(data.decode())
        def eof_received(self): log.append("end")
    server = await asyncio.get_running_loop().create_server(Recorder, port=80)
"""


def commands(answer: Json) -> list[str]:
    return [command["type"] for command in answer["connections"]]


def connect(node: Node) -> None:
    opened = node.execute(CONNECT)["connections"]
    assert opened == [{"type": "connect", "connection": 0, "to": 1, "port": 80}]
    assert node.step("connected", connection=0)["replies"] == [[0, None]]


def accept(node: Node, port: int = 80) -> Json:
    return node.step("accept", connection=1, port=port, **{"from": 1})


def split_segment(node: Node) -> Json:
    """Delivers a segment with a seed that splits it, and returns the answer."""
    node.execute(LISTEN)
    accept(node)
    return node.step("data", connection=1, body="abcdef", seed=SPLITTING_SEED)


def test_writes_of_a_step_form_one_segment(node: Node) -> None:
    connect(node)
    answer = node.execute(r"writer.write(b'a'); await asyncio.sleep(0); writer.write(b'\xff')")
    assert answer["connections"] == [{"type": "write", "connection": 0, "body": "a\xff"}]


def test_socket_operations_become_commands(node: Node) -> None:
    connect(node)
    answer = node.execute("""
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        writer.write_eof()
        writer.close()
    """)
    assert commands(answer) == ["keepalive", "shutdown", "close"]


def test_released_end_gets_no_command_and_frees_its_number(node: Node) -> None:
    connect(node)
    assert commands(node.step("reset", connection=0)) == []
    assert commands(node.execute("writer.write(b'x'); writer.close()")) == []
    connect(node)


def test_cancelled_connect_closes_its_end(node: Node) -> None:
    node.execute("task = asyncio.create_task(asyncio.open_connection('b', 80))")
    assert commands(node.execute("task.cancel()")) == ["close"]


def test_port_without_a_listener_refuses(node: Node) -> None:
    node.execute(LISTEN)
    assert commands(accept(node, port=81)) == ["reset"]
    assert commands(accept(node, port=80)) == []


@pytest.mark.parametrize(
    ("refused", "error"), [(True, "ConnectionRefusedError"), (False, "TimeoutError")]
)
def test_failed_connect_times_out_unless_refused(node: Node, refused: bool, error: str) -> None:
    node.execute(CONNECT)
    assert node.step("reset", connection=0, refused=refused)["error"].startswith(error)


@pytest.mark.parametrize(
    ("bound", "sender", "dialled", "is_reached"),
    [
        ("localhost", 1, "a", False),
        ("localhost", 0, "a", False),
        ("localhost", 0, "localhost", True),
        ("a", 1, "a", True),
        ("a", 0, "a", True),
        ("a", 0, "localhost", False),
        ("", 0, "localhost", True),
    ],
)
def test_socket_is_reached_only_through_its_address(
    program: Program, node: Node, bound: str, sender: int, dialled: str, is_reached: bool
) -> None:
    node.execute(f"""
        tcp, udp = socket.create_server(({bound!r}, 80)), socket.socket(type=socket.SOCK_DGRAM)
        udp.bind(({bound!r}, 80))
    """)
    client = Node(program, index=1, instance=1) if sender else node
    [[_, body]] = client.execute(f"""
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"x", ({dialled!r}, 80))
        await asyncio.open_connection({dialled!r}, 80)
    """)["sends"]
    node.step("receive", body=body, **{"from": sender})
    node.step("accept", connection=1, port=80, **{"from": sender})
    assert node.evaluate("len(select.select([tcp, udp], [], [], 0)[0])") == 2 * is_reached


def test_loopback_socket_cannot_send_to_another_node(node: Node) -> None:
    node.execute("udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('localhost', 0))")
    assert node.evaluate("udp.connect_ex(('b', 80)) == errno.EINVAL")
    assert "Invalid argument" in node.execute("udp.sendto(b'x', ('b', 80))")["error"]


def test_port_is_shared_only_with_reuse_port(node: Node) -> None:
    node.execute("shared = [socket.create_server(('', 80), reuse_port=True) for _ in 'xy']")
    node.execute("shared[0].close()")
    assert commands(accept(node)) == []
    assert "in use" in node.execute("socket.create_server(('', 80))")["error"]


def test_closing_a_listener_resets_its_backlog(node: Node) -> None:
    node.execute("listener = socket.create_server(('', 80))")
    accept(node)
    assert commands(node.execute("listener.close()")) == ["reset"]


def test_tail_of_a_split_segment_follows_after_a_timer(node: Node) -> None:
    answer = split_segment(node)
    assert answer["view"] == ["ab"] and answer["timers"] == {"segment:1": 1}
    assert node.step("timer", name="segment:1")["view"] == ["ab", "cdef"]


def test_tail_of_a_split_segment_joins_the_next_segment(node: Node) -> None:
    split_segment(node)
    answer = node.step("data", connection=1, body="gh")
    assert answer["view"] == ["ab", "cdefgh"] and answer["timers"] == {}


def test_tail_of_a_split_segment_precedes_the_end(node: Node) -> None:
    split_segment(node)
    assert node.step("end", connection=1)["view"] == ["ab", "cdef", "end"]


@pytest.mark.parametrize("poller", ["poll", "epoll"])
def test_raw_socket_can_be_polled(node: Node, poller: str) -> None:
    if not node.evaluate(f"hasattr(select, '{poller}')"):
        pytest.skip(f"this system has no {poller}")
    node.execute(f"""
        raw, poller = socket.socket(), select.{poller}()
        raw.setblocking(False)
        assert raw.connect_ex(("b", 80)) == errno.EINPROGRESS
        poller.register(raw, select.POLLOUT)
    """)
    ready = "[len(poller.poll(0)), len(select.select([], [raw], [], 0)[1])]"
    assert node.evaluate(ready) == [0, 0]
    node.step("reset", connection=0, refused=True)
    assert node.evaluate(ready) == [1, 1]
    assert node.evaluate("raw.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ECONNREFUSED")


def test_datagram_reaches_the_socket_on_its_port(program: Program, node: Node) -> None:
    receiver = Node(program, index=1, instance=1)
    for end, port in (node, 5), (receiver, 6):
        end.execute(f"udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('', {port}))")
    sends = node.execute("udp.sendto(b'lost', ('b', 7)); udp.sendto(b'hi', ('b', 6))")["sends"]
    for recipient, body in sends:
        assert recipient == 1
        receiver.step("receive", body=body, **{"from": 0})
    assert receiver.evaluate("repr(udp.recvfrom(9))") == "(b'hi', ('127.1.0.1', 5))"
    assert program.ask(describe=sends[1][1]) == {"text": "udp 5→6 hi"}


def test_connected_udp_socket_learns_that_nothing_listens(program: Program, node: Node) -> None:
    [[_, unconnected], [_, connected]] = node.execute("""
        class Recorder(asyncio.DatagramProtocol):
            def error_received(self, error): log.append(type(error).__name__)
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"x", ("b", 6))
        udp, _ = await asyncio.get_running_loop().create_datagram_endpoint(
            Recorder, local_addr=("0.0.0.0", 5), remote_addr=("127.1.0.2", 6))
        udp.sendto(b"x")
    """)["sends"]
    other = Node(program, index=1, instance=1)
    assert other.step("receive", body=unconnected, **{"from": 0})["sends"] == []
    [[recipient, refusal]] = other.step("receive", body=connected, **{"from": 0})["sends"]
    assert recipient == 0 and program.ask(describe=refusal) == {"text": "udp 6→5 refused"}
    assert node.step("receive", body=refusal, **{"from": 1})["view"] == ["ConnectionRefusedError"]


def test_host_sends_json(program: Program, node: Node) -> None:
    [[recipient, body]] = node.execute("host.send(0, {'ports': 'é'})")["sends"]
    assert node.step("receive", body=body, **{"from": recipient})["view"] == [[0, {"ports": "é"}]]
    assert program.ask(describe=body) == {"text": '{"ports":"é"}'}


@pytest.mark.parametrize(
    ("segment", "text"),
    [("#\x07", "number 7"), ("GET /\r\n", r"GET /\r\n"), ("\xc3\xa9\x00\xff", r"é\x00\xff")],
)
def test_description_falls_back_to_escaped_text(program: Program, segment: str, text: str) -> None:
    assert program.ask(describe=segment) == {"text": text}


@pytest.mark.parametrize(
    ("peer", "action", "timed_out", "error"),
    [
        ("b", "writer.write(b'x')", True, "TimeoutError"),
        ("b", "raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)", True, "TimeoutError"),
        ("b", "writer.write(b'x')", False, "ConnectionResetError"),
        ("b", "pass", True, "ConnectionResetError"),
        ("localhost", "writer.write(b'x')", True, "ConnectionResetError"),
    ],
)
def test_open_connection_times_out_only_if_it_awaits_an_acknowledgement(
    node: Node, peer: str, action: str, timed_out: bool, error: str
) -> None:
    node.execute(f"reader, writer = await asyncio.open_connection({peer!r}, 80)")
    node.step("connected", connection=0)
    node.execute(f"raw = writer.get_extra_info('socket'); {action}; await reader.read()")
    assert node.step("reset", connection=0, timed_out=timed_out)["error"].startswith(error)


def test_concurrent_local_connects_reach_their_own_listeners(node: Node) -> None:
    hosts = ["127.0.0.1", "127.1.0.1", "::1"]
    answer = node.execute(f"""
        def record(_, writer): log.append(writer.get_extra_info("peername")[0])
        server = await asyncio.start_server(record, {hosts}, 80)
        await asyncio.gather(*(asyncio.open_connection(name, 80) for name in {hosts}))
    """)
    for command in reversed(answer["connections"]):
        number = command["connection"] + 1
        answer = node.step("accept", connection=number, port=command["port"], **{"from": 0})
    assert answer["view"] == hosts[::-1]
