// Code shared by the Node clients: the arguments and file formats of ../README.md.
'use strict'
const fs = require('fs')
const path = require('path')

const MESSAGES_A_SEND = 50
const LARGE_BYTES = 100000

const unhex = text => (text === '-' ? null : Buffer.from(text, 'hex'))
const hex = data => (data === null || data === undefined ? '-' : Buffer.from(data).toString('hex'))

function parse(line) {
  const [timestamp, key, value, pairs] = line.split('\t')
  const headers = (pairs ? pairs.split(',') : []).map(pair => pair.split('=').map(unhex))
  return { timestamp, key: unhex(key), value: unhex(value), headers }
}

// `headers` is a list of [name, value] pairs.
function format({ offset, timestamp, key, value }, headers) {
  const pairs = headers.map(([name, data]) => `${hex(name)}=${hex(data)}`)
  return `${offset}\t${timestamp}\t${hex(key)}\t${hex(value)}\t${pairs.join(',')}\n`
}

// Splits the messages into sends, because each send becomes one batch. A large message gets its own batch.
function inBatches(messages) {
  const batches = [[]]
  let isAfterLarge = false
  for (const message of messages) {
    const isLarge = message.value !== null && message.value.length > LARGE_BYTES
    if (isLarge || isAfterLarge || batches.at(-1).length === MESSAGES_A_SEND) batches.push([])
    batches.at(-1).push(message)
    isAfterLarge = isLarge
  }
  return batches
}

function exitWith(error) {
  console.error(error)
  process.exit(1)
}

// produce(bootstrap, topic, run, batches) also creates the topic. consume(bootstrap, topics, from, end) returns each
// topic's lines up to offset `end`, where `from` is { offset } or { time }.
async function roundTrip({ produce, consume }) {
  const [mode, bootstrap, file, out, fromOffset, fromTime, prefix, ...runs] = process.argv.slice(2)
  const messages = fs.readFileSync(file, 'utf8').split('\n').slice(0, -1).map(parse)
  const topics = runs.map(run => `${prefix}-${run}`)
  if (mode !== 'consume') {
    for (const [i, run] of runs.entries()) await produce(bootstrap, topics[i], run, inBatches(messages))
  }
  if (mode === 'produce') return
  for (const [what, from] of [['offset', { offset: Number(fromOffset) }], ['time', { time: Number(fromTime) }]]) {
    const read = await consume(bootstrap, topics, from, messages.length)
    for (const [i, run] of runs.entries()) fs.writeFileSync(path.join(out, `${run}.${what}`), read[topics[i]].join(''))
  }
}

module.exports = { exitWith, format, roundTrip }
