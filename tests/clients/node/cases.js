// Code shared by the Node programs of the suite `secured`: see ../README.md.
'use strict'
const fs = require('fs')

// Returns the error and all errors nested in it. Each client nests errors in a different way.
function causes(error) {
  const found = []
  for (const left = [error]; left.length > 0;) {
    const one = left.pop()
    if (!one || found.includes(one)) continue
    found.push(one)
    left.push(one.cause, one.originalError, ...(one.errors ?? []))
  }
  return found
}

// go({ bootstrap, tls, topic, value, ... }, setStep) sends a message and reads it back.
// kindOf(error) returns 'authentication', 'authorization' or false.
async function runCases(go, kindOf) {
  const caCertificate = fs.readFileSync(process.argv[2])
  for (const line of fs.readFileSync(0, 'utf8').split('\n').slice(0, -1)) {
    const [bootstrap, mechanism, user, secret, topic] = line.split('\t')
    const hasCertificate = mechanism === 'CERTIFICATE'
    const tls = { ca: [caCertificate], ...(hasCertificate && { key: fs.readFileSync(secret), cert: fs.readFileSync(secret) }) }
    let step = 'produce'
    try {
      const read = await go({ bootstrap, mechanism, user, secret, hasCertificate, tls, topic, value: `${user} ${mechanism}` },
        next => { step = next })
      console.log(read === `${user} ${mechanism}` ? 'ok' : `read ${read}`)
    } catch (error) {
      const kind = causes(error).map(kindOf).find(found => found)
      console.log(kind ? `${step} ${kind}` : causes(error).map(String).join(' < ').replace(/\s+/g, ' '))
    }
  }
  process.exit(0)
}

module.exports = { runCases }
