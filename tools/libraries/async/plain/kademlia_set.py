"""Sets a key after the only neighbour has stopped. `set` should return False."""

import asyncio

from kademlia.network import Server


async def main() -> None:
    survivor, neighbour = Server(), Server()
    await survivor.listen(0, "127.0.0.1")
    await neighbour.listen(0, "127.0.0.1")
    await survivor.bootstrap([neighbour.transport.get_extra_info("sockname")])
    neighbour.stop()
    try:
        print("set returns", await survivor.set("key", "value"))
    except ValueError as error:
        print("confirmed: set raises", repr(error))


asyncio.run(main())
