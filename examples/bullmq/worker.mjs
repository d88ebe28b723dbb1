// A worker on BullMQ, with its defaults. It knows nothing of Fencepost, and has a bug: it charges a
// card again when a job is retried. See docs/engine/stores.md.
import {Worker} from 'bullmq'

async function charge({data: order}) {
  const answer = await fetch('https://api.payments.example/v1/charges', {
    method: 'POST',
    headers: {'Content-Type': 'application/json'},
    body: JSON.stringify({order: order.number, cents: order.cents}),
  })
  if (!answer.ok) throw new Error(`the charge has failed with ${answer.status}`)
}

const worker = new Worker('orders', charge, {connection: {url: process.env.REDIS_URL}})
worker.on('error', error => console.error(error.message))
process.once('SIGTERM', () => worker.close())
