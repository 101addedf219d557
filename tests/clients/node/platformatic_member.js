// A group member that uses @platformatic/kafka: see ../README.md.
'use strict'
const fs = require('fs')
const { Consumer } = require('@platformatic/kafka')
const { exitWith } = require('./trip.js')

let isLeaving = false

// Leaving closes all connections, so a JoinGroup or Fetch request in flight fails. Those errors are ignored.
function fail(error) {
  if (!isLeaving) exitWith(error)
}

async function main([bootstrap, topic, groupId, out, groupProtocol]) {
  const file = fs.openSync(out, 'w')
  const consumer = new Consumer({
    clientId: 'member', groupId, groupProtocol, bootstrapBrokers: [bootstrap], sessionTimeout: 6000,
    rebalanceTimeout: 6000, heartbeatInterval: 500, maxWaitTime: 50,
    retries: 0, // a commit that is retried in the next generation could move the offset backwards
  })
  consumer.on('error', fail)
  let isStable = true
  // With KIP-848 a member keeps its other partitions, and no `join` follows.
  consumer.on('consumer:group:rebalance', () => { isStable = groupProtocol === 'consumer' })
  consumer.on('consumer:group:join', () => { isStable = true })
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest', autocommit: false })
  process.on('SIGTERM', () => {
    isLeaving = true
    consumer.close(true).then(() => process.exit(0), exitWith)
  })
  const committed = []
  for await (const { partition, offset, value, commit } of stream) {
    fs.writeSync(file, `${partition} ${offset} ${value}\n`)
    // Records fetched before a rebalance are still delivered after it, and must not be committed in the new generation.
    const isOurs = isStable && consumer.assignments.some(({ partitions }) => partitions.includes(partition))
    if (!isOurs || offset < (committed[partition] ?? 0n)) continue
    committed[partition] = offset
    await commit().catch(error => console.error('commit:', error.message)) // the next owner reads the record again
  }
}

main(process.argv.slice(2)).catch(fail)
