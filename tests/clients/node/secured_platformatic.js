// The suite `secured` of ../README.md with @platformatic/kafka.
'use strict'
const { Consumer, Producer } = require('@platformatic/kafka')
const { runCases } = require('./cases.js')

function kindOf(error) {
  if (error.code === 'PLT_KFK_AUTHENTICATION') return 'authentication'
  return error.apiId === 'TOPIC_AUTHORIZATION_FAILED' && 'authorization'
}

async function go({ bootstrap, mechanism, user, secret, hasCertificate, tls, topic, value }, begin) {
  const sasl = mechanism === 'OAUTHBEARER' ? { mechanism, token: secret } : { mechanism, username: user, password: secret }
  const settings = { clientId: 'secured', bootstrapBrokers: [bootstrap], tls, ...(!hasCertificate && { sasl }) }
  const producer = new Producer(settings)
  const { offsets } = await producer.send({ messages: [{ topic, partition: 0, value: Buffer.from(value) }], acks: -1 })
  await producer.close()
  begin('consume')
  const consumer = new Consumer({ ...settings, groupId: 'secured', maxWaitTime: 50 })
  const stream = await consumer.consume({
    topics: [topic], mode: 'manual', autocommit: false, offsets: [{ topic, partition: 0, offset: offsets[0].offset }]
  })
  try {
    for await (const message of stream) return String(message.value)
  } finally {
    await consumer.close(true)
  }
}

runCases(go, kindOf)
