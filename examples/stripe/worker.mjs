// A worker that charges with Stripe's SDK, and knows nothing of Fencepost. It has a bug: the SDK
// draws a new idempotency key for each attempt, so a retry charges again. See docs/engine/chaos.md.
import {randomUUID} from 'node:crypto'
import {setTimeout as sleep} from 'node:timers/promises'
import {MongoClient} from 'mongodb'
import Stripe from 'stripe'

const lease = 5 * 60 * 1000

const stripe = new Stripe(process.env.STRIPE_KEY ?? 'sk_test_placeholder')
const client = new MongoClient(process.env.MONGODB_URI)
const orders = client.db().collection('orders')
let stopping = false
process.once('SIGTERM', () => (stopping = true))

async function charge(order) {
  const intent = {amount: order.cents, currency: 'eur', confirm: true, metadata: {order: order._id}}
  await stripe.paymentIntents.create(intent)
}

while (!stopping) {
  try {
    const holder = randomUUID()
    const order = await orders.findOneAndUpdate(
      {status: 'open', due: {$lte: new Date()}},
      {$set: {holder, due: new Date(Date.now() + lease)}},
    )
    if (order) {
      await charge(order)
      await orders.updateOne({_id: order._id, holder}, {$set: {status: 'paid'}})
      continue
    }
  } catch (error) {
    console.error(error.message)
  }
  await sleep(1000)
}
await client.close()
