"""Produces the lines of its standard input to one partition with aiokafka, and fails if one is not acknowledged."""
import asyncio
import sys

from aiokafka import AIOKafkaProducer


async def main(bootstrap: str, topic: str, partition: str) -> None:
    async with AIOKafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=True) as producer:
        while line := await asyncio.to_thread(sys.stdin.buffer.readline):
            await producer.send_and_wait(topic, line.strip(), partition=int(partition))


asyncio.run(main(*sys.argv[1:]))
