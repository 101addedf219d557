// A group member that uses kafkajs: see ../README.md.
'use strict'
const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')

async function main([bootstrap, topic, groupId, out]) {
  const file = fs.openSync(out, 'w')
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.ERROR })
  const consumer = kafka.consumer({ groupId, sessionTimeout: 6000, heartbeatInterval: 500, maxWaitTimeInMs: 50 })
  process.on('SIGTERM', () => consumer.disconnect().then(() => process.exit(0)))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ // kafkajs commits after each batch, when the records are already in the file
    eachBatch: async ({ batch, heartbeat }) => {
      fs.writeSync(file, batch.messages.map(m => `${batch.partition} ${m.offset} ${m.value}\n`).join(''))
      await heartbeat()
    },
  })
}

main(process.argv.slice(2)).catch(error => {
  console.error(error)
  process.exit(1)
})
