// The round trip of ../README.md with @platformatic/kafka.
'use strict'
const { Admin, Consumer, Producer } = require('@platformatic/kafka')
const { exitWith, format, roundTrip } = require('./trip.js')

const clientId = 'round-trip'

async function produce(bootstrap, topic, run, batches) {
  const admin = new Admin({ clientId, bootstrapBrokers: [bootstrap] })
  await admin.createTopics({ topics: [topic], partitions: 1, replicas: 1 })
  await admin.close()
  const producer = new Producer({ clientId, bootstrapBrokers: [bootstrap], idempotent: run !== 'plain' })
  const compression = run === 'plain' ? 'none' : run
  for (const batch of batches) {
    const messages = batch.map(({ timestamp, key, value, headers }) =>
      ({ topic, partition: 0, timestamp: BigInt(timestamp), key, value, headers: new Map(headers) }))
    await producer.send({ messages, compression, acks: run === 'plain' ? 1 : -1 })
  }
  await producer.close()
}

async function consume(bootstrap, topics, from, end) {
  const groupId = `round-trip-${Object.keys(from)[0]}`
  const consumer = new Consumer({ clientId, groupId, bootstrapBrokers: [bootstrap], maxWaitTime: 50 })
  const offsets = []
  for (const topic of topics) {
    const offset = from.time && (await consumer.listOffsets({ topics: [topic], timestamp: BigInt(from.time) })).get(topic)[0]
    offsets.push({ topic, partition: 0, offset: offset ?? BigInt(from.offset) })
  }
  const stream = await consumer.consume({ topics, mode: 'manual', offsets, autocommit: false })
  const read = Object.fromEntries(topics.map(topic => [topic, []]))
  let unfinished = topics.length
  for await (const message of stream) {
    read[message.topic].push(format(message, [...message.headers]))
    if (Number(message.offset) + 1 === end && --unfinished === 0) break
  }
  await consumer.close(true)
  return read
}

roundTrip({ produce, consume }).catch(exitWith)
