// The suite `secured` of ../README.md with kafkajs.
'use strict'
const { Kafka, logLevel } = require('kafkajs')
const { runCases } = require('./cases.js')

function kindOf(error) {
  if (error.name === 'KafkaJSSASLAuthenticationError') return 'authentication'
  return error.type === 'TOPIC_AUTHORIZATION_FAILED' && 'authorization'
}

async function go({ bootstrap, mechanism, user, secret, hasCertificate, tls, topic, value }, begin) {
  const sasl = mechanism === 'OAUTHBEARER'
    ? { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: secret }) }
    : { mechanism: mechanism.toLowerCase(), username: user, password: secret }
  const kafka = new Kafka({ brokers: [bootstrap], ssl: tls, logLevel: logLevel.NOTHING, ...(!hasCertificate && { sasl }) })
  const producer = kafka.producer()
  await producer.connect()
  const [{ baseOffset }] = await producer.send({ topic, messages: [{ partition: 0, value }] })
  await producer.disconnect()
  begin('consume')
  const consumer = kafka.consumer({ groupId: `secured-${user}-${mechanism}`, maxWaitTimeInMs: 50 })
  try {
    return await new Promise((resolve, reject) => {
      consumer.on('consumer.crash', ({ payload }) => reject(payload.error))
      const eachMessage = async ({ message }) => { if (message.offset === baseOffset) resolve(String(message.value)) }
      consumer.connect().then(() => consumer.subscribe({ topic, fromBeginning: true }))
        .then(() => consumer.run({ eachMessage })).catch(reject)
    })
  } finally {
    await consumer.disconnect()
  }
}

runCases(go, kindOf)
