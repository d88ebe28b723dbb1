// A worker on Pulse, for "simrun table --worker". See docs/engine/chaos.md.
import {connect} from '@orion-js/pulse'

const pulse = connect({
  connectionString: process.env.FENCEPOST_MONGODB_URI,
  consumerGroup: 'billing',
  lockTimeoutMs: 1000, // short, since the event of a dead worker waits that long
  pollIntervalMs: 200,
})
process.once('SIGTERM', () => pulse.close())

// Fencepost is the handler: it records the charge, and may hold the call or fail it.
async function charge(event) {
  const answer = await fetch(process.env.FENCEPOST_HANDLER_URL, {method: 'POST', body: JSON.stringify(event)})
  if (!answer.ok) throw new Error(await answer.text())
}

// The argument has further options, such as {"delivery": "at-most-once"}.
const options = JSON.parse(process.argv[2] ?? '{}')
await pulse.subscribe('order.created', charge, {retryDelayMs: 100, ...options})
