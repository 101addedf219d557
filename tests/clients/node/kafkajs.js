// The round trip of ../README.md with kafkajs. It consumes through a group, all topics at once.
'use strict'
const { Kafka, CompressionTypes, CompressionCodecs, logLevel } = require('kafkajs')
const snappy = require('kafkajs-snappy')
const { ZstdCodec } = require('zstd-codec')
const { exitWith, format, roundTrip } = require('./trip.js')

const TIMEOUT_MS = 60000
const CODECS = { plain: 'None', none: 'None', gzip: 'GZIP', snappy: 'Snappy', zstd: 'ZSTD' }

const zstd = new Promise(resolve => ZstdCodec.run(resolve))
CompressionCodecs[CompressionTypes.Snappy] = snappy
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async encoder => Buffer.from(new (await zstd).Streaming().compress(encoder.buffer)),
  decompress: async buffer => Buffer.from(new (await zstd).Streaming().decompress(buffer)),
})

const connect = bootstrap => new Kafka({ brokers: [bootstrap], logLevel: logLevel.ERROR })

function toMessage({ timestamp, key, value, headers }) {
  const byName = {}
  for (const [name, data] of headers) (byName[name.toString()] ||= []).push(data)
  return { partition: 0, timestamp, key, value, headers: byName }
}

const headersOf = message =>
  Object.entries(message.headers).flatMap(([name, values]) => [values].flat().map(data => [name, data]))

async function produce(bootstrap, topic, run, batches) {
  const kafka = connect(bootstrap)
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor: 1 }] })
  await admin.disconnect()
  const isIdempotent = run !== 'plain'
  const producer = kafka.producer({ idempotent: isIdempotent, maxInFlightRequests: 1 })
  await producer.connect()
  const options = { topic, acks: isIdempotent ? -1 : 1, compression: CompressionTypes[CODECS[run]] }
  for (const batch of batches) await producer.send({ ...options, messages: batch.map(toMessage) })
  await producer.disconnect()
}

// `first` maps each topic to its first offset. Resolves to a map from topic to output lines.
async function read(kafka, groupId, first, end) {
  const consumer = kafka.consumer({ groupId })
  await consumer.connect()
  await consumer.subscribe({ topics: Object.keys(first), fromBeginning: true })
  const read = Object.fromEntries(Object.keys(first).map(topic => [topic, []]))
  let unfinished = Object.keys(first).length
  let timer
  await new Promise((resolve, reject) => {
    timer = setTimeout(() => reject(new Error('read only ' + JSON.stringify(
      Object.entries(read).map(([topic, lines]) => [topic, lines.length])))), TIMEOUT_MS)
    consumer.on(consumer.events.CRASH, event => reject(event.payload.error))
    consumer.run({
      autoCommit: false,
      eachMessage: async ({ topic, message }) => {
        if (Number(message.offset) < first[topic]) return // fetched before the seek
        read[topic].push(format(message, headersOf(message)))
        if (Number(message.offset) + 1 === end && --unfinished === 0) resolve()
      },
    }).catch(reject)
    for (const topic of Object.keys(first)) consumer.seek({ topic, partition: 0, offset: String(first[topic]) })
  })
  clearTimeout(timer)
  await consumer.disconnect()
  return read
}

async function consume(bootstrap, topics, from, end) {
  const kafka = connect(bootstrap)
  const admin = kafka.admin()
  await admin.connect()
  const first = {}
  for (const topic of topics) {
    first[topic] = from.offset ?? Number((await admin.fetchTopicOffsetsByTimestamp(topic, from.time))[0].offset)
  }
  await admin.disconnect()
  return read(kafka, `round-trip-${Object.keys(from)[0]}`, first, end)
}

roundTrip({ produce, consume }).catch(exitWith)
